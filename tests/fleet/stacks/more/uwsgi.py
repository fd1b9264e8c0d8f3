"""Flask under uWSGI behind lighttpd, with SQLite. A worker takes jobs from beanstalkd. A deploy moves a release link."""

DEBIAN = "lighttpd uwsgi-core uwsgi-plugin-python3 python3-flask beanstalkd"


def set_up(site):
    site.run(f"install -d -o {site.user} /var/lib/{site.name}")
    site.put("/etc/default/beanstalkd", f"""
        BEANSTALKD_LISTEN_ADDR=127.0.0.1
        BEANSTALKD_LISTEN_PORT={site.port}
        BEANSTALKD_EXTRA="-b /var/lib/beanstalkd" """)
    site.put(f"/etc/{site.name}.env", f"""
        SECRET_KEY={site.password('flask')}
        DATABASE=/var/lib/{site.name}/orders.db
        QUEUE_PORT={site.port}""", "640", f"root:{site.user}")
    site.put(f"{site.source}/jobs.py", r"""
        import json
        import socket
        from os import environ

        class Queue:
            def __init__(self, timeout=None):
                self.connection = socket.create_connection(("127.0.0.1", int(environ["QUEUE_PORT"])), timeout)
                self.answers = self.connection.makefile("rb")

            def ask(self, command, expected):
                self.connection.sendall(command.encode() + b"\r\n")
                words = self.answers.readline().decode().split()
                if words[:1] != [expected]:
                    raise ConnectionError(f"expected {expected}, got {words}")
                return words[1:]

            def watch(self, tube):
                self.ask(f"watch {tube}", "WATCHING")

            def put(self, tube, job):
                body = json.dumps(job)
                self.ask(f"use {tube}", "USING")
                self.ask(f"put 100 0 30 {len(body)}\r\n{body}", "INSERTED")

            def take(self):
                number, size = self.ask("reserve", "RESERVED")
                body = self.answers.read(int(size) + 2)
                self.ask(f"delete {number}", "DELETED")
                return json.loads(body)

            def close(self):
                self.answers.close()
                self.connection.close()""")
    site.put(f"{site.source}/worker.py", """
        from jobs import Queue

        queue = Queue()
        queue.watch("totals")
        while True:
            job = queue.take()
            queue.put(job["reply"], sum(job["prices"]))""")
    site.put(f"{site.source}/app.py", """
        import sqlite3
        from contextlib import closing
        from os import environ
        from uuid import uuid4
        from flask import Flask, request
        from jobs import Queue

        app = Flask(__name__)
        app.secret_key = environ["SECRET_KEY"]

        @app.get("/")
        def home():
            return "Welcome"

        @app.route("/orders", methods=["GET", "POST"])
        def orders():
            with closing(sqlite3.connect(environ["DATABASE"])) as database, database:
                database.execute("create table if not exists orders (text)")
                if request.data:
                    database.execute("insert into orders values (?)", [request.data.decode()])
                return " ".join(text for text, in database.execute("select text from orders"))

        @app.get("/total")
        def total():
            with closing(Queue(timeout=2)) as queue:
                reply = uuid4().hex
                queue.watch(reply)
                queue.put("totals", {"prices": [20, 22], "reply": reply})
                return str(queue.take())""")
    settings, socket = f"/etc/uwsgi/{site.name}.ini", f"/run/{site.name}/uwsgi.sock"
    site.put(settings, f"""
        [uwsgi]
        plugins = python3
        chdir = {site.folder}/current
        module = app:app
        master = true
        processes = 3
        socket = {socket}
        chmod-socket = 660
        vacuum = true
        need-app = true
        die-on-term = true
        disable-logging = true""")
    site.unit(site.name, f"""
        Type=notify
        NotifyAccess=all
        User={site.user}
        Group=www-data
        EnvironmentFile=/etc/{site.name}.env
        RuntimeDirectory={site.name}
        ExecStart=/usr/bin/uwsgi --ini {settings}
        Restart=always""")
    site.put(f"/etc/systemd/system/{site.name}-worker.service", f"""
        [Unit]
        After=beanstalkd.service

        [Service]
        User={site.user}
        EnvironmentFile=/etc/{site.name}.env
        WorkingDirectory={site.folder}/current
        ExecStart=/usr/bin/python3 worker.py
        Restart=always
        RestartSec=2

        [Install]
        WantedBy=multi-user.target""")
    # Without `fix-root-scriptname`, Flask gets the wrong path.
    site.put(f"/etc/lighttpd/conf-available/50-{site.name}.conf", f"""
        server.modules += ( "mod_scgi" )
        scgi.protocol = "uwsgi"
        scgi.server = ( "/" => ((
            "socket" => "{socket}",
            "check-local" => "disable",
            "fix-root-scriptname" => "enable"
        )) )""")
    site.run(f"cd /etc/lighttpd/conf-enabled; rm -f 99-unconfigured.conf; ln -s ../conf-available/50-{site.name}.conf .")
    site.enable("beanstalkd.service")
    site.run(site.release_by_link("3.1.0"))
    site.enable(f"{site.name} {site.name}-worker lighttpd")


def deploy(site, version):
    return f"{site.release_by_link(version)}; systemctl restart {site.name} {site.name}-worker"


def visit(site):
    return site.http().strip()


def visit_worker(site):
    return site.http("/total") == "42"


def write(site, text):
    site.http("/orders", text, headers={"Content-Type": "text/plain"})


def read(site):
    return site.http("/orders")
