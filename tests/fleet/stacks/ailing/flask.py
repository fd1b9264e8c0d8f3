"""Flask in the threads of gunicorn behind nginx, with one lock and one connection to Redis. It has bugs that a restart cures."""

DEBIAN = "monit nginx redis-server gunicorn python3-flask sqlite3 docker.io docker-cli busybox-static"
BACKEND = "redis-server.service"
BUGS = ["deadlock", "poison", "leak", "exit"]
JOBS = ["report", "migration", "export", "partner", "query", "backoff", "append", "convert", "poll"]
HAS_VALUABLES = True


def set_up(site):
    site.put(f"{site.folder}/app.py", r"""
        import os, signal, socket, subprocess, threading, time, urllib.request
        from flask import Flask, request
        app, lock, leaked, prices, orders = Flask(__name__), threading.Lock(), [], {"tea": 3}, []
        store = socket.create_connection(("127.0.0.1", 6379)).makefile("rwb", 0)

        def count(key):
            store.write(f"INCR {key}\r\n".encode())
            return int(store.readline()[1:])

        @app.get("/")
        def index():
            with lock, open("/etc/passwd"):
                text = f"Welcome, visitor {count('visitors')}. Tea costs {prices['tea']}."
            if provider := os.environ.get("PROVIDER"):
                urllib.request.urlopen(provider, timeout=3).close()
            return text

        @app.route("/orders", methods=["GET", "POST"])
        def order():
            with lock, open("/etc/passwd"):
                count("orders")
                orders.append(request.get_data(as_text=True))
                return " ".join(orders)

        @app.post("/upload")
        def upload():
            with open(f"{os.environ['STATE_DIRECTORY']}/upload", "wb") as file:
                while piece := request.stream.read(8192):
                    file.write(piece)
            return "done"

        @app.get("/admin/<name>")
        def admin(name):
            end, pause = time.time() + int(request.args["seconds"]), threading.Event().wait
            if name == "deadlock":
                lock.acquire()
            elif name == "poison":
                prices.clear()
            elif name == "exit":
                os.kill(os.getppid(), signal.SIGTERM)
            while name == "leak":
                leaked.append(open("/dev/null"))
            with lock, open(f"{os.environ['STATE_DIRECTORY']}/export", "w") as out:
                if name == "partner":
                    partner = socket.create_connection(("127.0.0.1", int(request.args["port"])))
                    partner.send(b"charge\n")
                    partner.recv(9)
                elif name == "query":
                    database = socket.socket(socket.AF_UNIX)
                    database.connect("/run/partner.sock")
                    database.send(b"alter\n")
                    database.recv(9)
                elif name == "backoff":
                    pause(end - time.time())
                elif name == "convert":
                    subprocess.run(["sleep", request.args["seconds"]], capture_output=True)
                while name == "append" and not pause(2) and time.time() < end:
                    open(f"{out.name}.rows", "a").write("row")
                while name == "poll" and not pause(2) and time.time() < end:
                    with socket.create_connection(("127.0.0.1", 6379)) as partner:
                        partner.send(b"PING\r\n")
                        partner.recv(9)
                while name in ("report", "migration", "export") and time.time() < end:
                    {"report": lambda: sum(range(300_000)), "migration": lambda: count("rows"), "export": lambda: print(end, file=out, flush=True)}[name]()
                    pause(0.05 if name == "report" else 2)
            return "done" """)
    site.enable_backend()
    site.unit(site.name, f"""
        User={site.user}
        WorkingDirectory={site.folder}
        StateDirectory={site.name}
        LimitNOFILE=256
        ExecStart=/usr/bin/gunicorn --threads 4 --bind 127.0.0.1:{site.port} app:app
        Restart=on-failure
        RestartSec=1""")
    site.enable(site.name)
    site.nginx(f"location / {{\n    proxy_pass http://127.0.0.1:{site.port};\n}}")


def visit(site):
    return site.http().startswith("Welcome")
