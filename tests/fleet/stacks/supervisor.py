"""Flask and a worker of RQ under supervisord, with Redis and SQLite. A deploy pulls with Git."""

DEBIAN = "nginx supervisor redis-server"
PYPI = "flask gunicorn rq"


def set_up(site):
    site.run(f"install -d -o {site.user} /var/lib/{site.name}; echo requirepass {site.password('redis')} >>/etc/redis/redis.conf")
    site.put(f"/etc/{site.name}/settings.cfg", f"""
        SECRET_KEY = "{site.password('flask')}"
        REDIS_URL = "redis://:{site.password('redis')}@localhost:6379/0"
        DATABASE = "/var/lib/{site.name}/orders.db"
        """, "640", f"root:{site.user}")
    site.put(f"{site.source}/app.py", f"""
        import sqlite3
        from flask import Flask, request
        from redis import Redis
        from rq import Queue

        app = Flask(__name__)
        app.config.from_pyfile("/etc/{site.name}/settings.cfg")
        queue = Queue(connection=Redis.from_url(app.config["REDIS_URL"]))

        @app.get("/")
        def home():
            return "Welcome"

        @app.route("/orders", methods=["GET", "POST"])
        def orders():
            with sqlite3.connect(app.config["DATABASE"]) as database:
                database.execute("create table if not exists orders (text)")
                if request.data:
                    database.execute("insert into orders values (?)", [request.data.decode()])
                return " ".join(text for text, in database.execute("select text from orders"))

        @app.get("/total")
        def total():
            return str(queue.enqueue("tasks.total", 20, 22, ttl=5).latest_result(timeout=2).return_value)""")
    site.put(f"{site.source}/tasks.py", "def total(first, second):\n    return first + second")
    site.put(f"/etc/supervisor/conf.d/{site.name}.conf", f"""
        [program:web]
        command={site.venv}/bin/gunicorn --threads 4 --bind 127.0.0.1:{site.port} app:app
        directory={site.folder}
        user={site.user}
        autorestart=true
        stopasgroup=true

        [program:worker]
        command={site.venv}/bin/rq worker --quiet --worker-class rq.worker.SimpleWorker
        environment=RQ_REDIS_URL="redis://:{site.password('redis')}@localhost:6379/0"
        directory={site.folder}
        user={site.user}
        autorestart=true""", "600")
    site.run(site.release_by_git("3.1.0"))
    site.enable("redis-server supervisor")
    site.nginx(f"location / {{\n    include proxy_params;\n    proxy_pass http://127.0.0.1:{site.port};\n}}")


def deploy(site, version):
    return f"{site.release_by_git(version)}; supervisorctl restart all"


def visit(site):
    return site.http().strip()


def visit_worker(site):
    return site.http("/total") == "42"


def write(site, text):
    site.http("/orders", text, headers={"Content-Type": "text/plain"})


def read(site):
    return site.http("/orders")
