"""Django with gunicorn and Celery behind nginx and a release link. PostgreSQL has its own host."""

DEBIAN = "nginx postgresql redis-server"
PYPI = "django gunicorn celery[redis] psycopg[binary]"
HOSTS = ["web-1", "db-1"]


def set_up(site):
    database, code = site.hosts[1], f"{site.source}/project"
    site.run(f"""cd /etc/postgresql/*/main; echo "listen_addresses = '*'" >conf.d/network.conf
        echo host {site.name} {site.name} {site.host.address}/32 scram-sha-256 >>pg_hba.conf
        systemctl -q enable --now postgresql; until pg_isready -q; do sleep 1; done
        runuser -u postgres -- psql -qc "create user {site.name} password '{site.password('database')}'" -c "create database {site.name} owner {site.name}" """, database)
    site.put(f"/etc/{site.name}.env", f"""
        DJANGO_SETTINGS_MODULE=project.settings
        SECRET_KEY={site.password('django')}
        DATABASE_HOST=db-1
        DATABASE_PASSWORD={site.password('database')}
        BROKER_URL=redis://127.0.0.1:6379/0""", "640", f"root:{site.user}")
    site.put(f"{code}/settings.py", f"""
        from os import environ
        SECRET_KEY = environ["SECRET_KEY"]
        DEBUG = False
        ALLOWED_HOSTS = ["{site.domain}"]
        ROOT_URLCONF = "project.urls"
        INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth"]
        MIDDLEWARE = ["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"]
        DATABASES = {{"default": {{
            "ENGINE": "django.db.backends.postgresql", "CONN_MAX_AGE": 600, "CONN_HEALTH_CHECKS": True,
            "NAME": "{site.name}",
            "USER": "{site.name}",
            "PASSWORD": environ["DATABASE_PASSWORD"],
            "HOST": environ["DATABASE_HOST"],
        }}}}
        LOGGING = {{"version": 1, "handlers": {{"console": {{"class": "logging.StreamHandler"}}}}, "root": {{"handlers": ["console"]}}}}""")
    site.put(f"{code}/urls.py", """
        from django.contrib.auth.models import Group
        from django.http import HttpResponse
        from django.urls import path
        from .celery import total

        def orders(request):
            if request.method == "POST":
                return HttpResponse(Group.objects.create(name=request.body.decode()))
            return HttpResponse(" ".join(Group.objects.values_list("name", flat=True)))

        urlpatterns = [
            path("", lambda request: HttpResponse(f"Welcome to {Group.objects.count()} orders")),
            path("orders", orders),
            path("total", lambda request: HttpResponse(total.delay(20, 22).get(timeout=2))),
        ]""")
    site.put(f"{code}/wsgi.py", "from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()")
    site.put(f"{code}/celery.py", """
        from os import environ
        from celery import Celery
        app = Celery("project", broker=environ["BROKER_URL"], backend=environ["BROKER_URL"])

        @app.task
        def total(first, second):
            return first + second""")
    common = f"User={site.user}\nWorkingDirectory={site.folder}/current\nEnvironmentFile=/etc/{site.name}.env"
    site.put("/etc/systemd/system/gunicorn.socket", "[Socket]\nListenStream=/run/gunicorn.sock\nSocketUser=www-data\n[Install]\nWantedBy=sockets.target")
    site.unit("gunicorn", f"Type=notify\n{common}\nExecStart={site.venv}/bin/gunicorn --workers 2 --preload project.wsgi\n"
              "ExecReload=/bin/kill -s HUP $MAINPID\nKillMode=mixed\nTimeoutStopSec=5\nPrivateTmp=true")
    site.unit("celery", f"{common}\nExecStart={site.venv}/bin/celery -A project worker --concurrency 1 --loglevel WARNING\nRestart=always")
    site.enable("redis-server gunicorn.socket")
    site.deploy()
    site.run(f"set -a; . /etc/{site.name}.env; cd {site.folder}/current; {site.venv}/bin/python -B -m django migrate")
    site.enable("gunicorn celery")
    site.nginx("location / {\n    include proxy_params;\n    proxy_pass http://unix:/run/gunicorn.sock;\n}", tls=True)


def deploy(site, version):
    return f"{site.release_by_link(version)}; systemctl restart gunicorn celery"


def visit(site):
    return site.http(tls=True).strip()


def visit_worker(site):
    return site.http("/total") == "42"


def write(site, text):
    site.http("/orders", text)


def read(site):
    return site.http("/orders")
