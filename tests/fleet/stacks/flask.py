"""A Flask API in Waitress behind Caddy, with PgBouncer before PostgreSQL. Its front page needs no database. rsync deploys it."""

import json

DEBIAN = "caddy pgbouncer postgresql rsync"
PYPI = "flask waitress pg8000"
ORDERS = "/api/v2/orders"


def set_up_database(site):
    name, password = site.name, site.password("database")
    site.enable("postgresql")
    site.run(f"""until pg_isready -q; do sleep 1; done; cd /; runuser -u postgres -- psql -q <<END
        create role {name} login password '{password}';
        create table orders (item text);
        grant select, insert on orders to {name};\nEND
        echo '"{name}" "{password}"' >/etc/pgbouncer/userlist.txt
        sed -i -e '/^;/d; /^$/d' -e '/^.databases/a {name} = host=127.0.0.1 dbname=postgres' /etc/pgbouncer/pgbouncer.ini""")
    site.enable("pgbouncer")


def set_up(site):
    set_up_database(site)
    site.put(f"/etc/{site.name}/api.toml", f"""
        GREETING = "Welcome"

        [DATABASE]
        host = "127.0.0.1"
        port = 6432
        user = "{site.name}"
        password = "{site.password('database')}"
        timeout = 3""", "640", f"root:{site.user}")
    site.put(f"{site.source}/api.py", f"""
        import tomllib
        from flask import Flask, request
        from pg8000.native import Connection

        app = Flask(__name__)
        app.config.from_file("/etc/{site.name}/api.toml", tomllib.load, text=False)

        @app.get("/")
        def front_page():
            return app.config["GREETING"]

        @app.route("{ORDERS}", methods=["GET", "POST"])
        def orders():
            with Connection(**app.config["DATABASE"]) as database:
                if request.method == "POST":
                    database.run("insert into orders values (:item)", item=request.json["item"])
                return database.run("select item from orders")""")
    site.unit(site.name, f"""
        User={site.user}
        WorkingDirectory={site.folder}
        ExecStart={site.venv}/bin/waitress-serve --listen=127.0.0.1:{site.port} api:app
        Restart=always
        RestartSec=10""")
    site.put("/etc/caddy/Caddyfile", f"{site.domain}:80\n\nreverse_proxy localhost:{site.port}")
    site.deploy()
    site.enable(f"caddy {site.name}")


def deploy(site, _version):
    return f"rsync -a --chown {site.user}: {site.source}/ {site.folder}; systemctl restart {site.name}"


def visit(site):
    return site.http()


def write(site, text):
    if text not in site.http(ORDERS, json.dumps({"item": text}), headers={"Content-Type": "application/json"}):
        raise ValueError("the answer lacks the order")


def read(site):
    return site.http(ORDERS)
