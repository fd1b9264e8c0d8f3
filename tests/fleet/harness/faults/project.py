"""A Compose project on Docker's own network: an application in Python, Redis, and a proxy that the stack adds."""

import textwrap

DEBIAN = "docker.io docker-cli docker-compose docker-registry iptables busybox-static nginx caddy redis-server python3 python3-redis"
REGISTRY = "localhost:5000"

APPLICATION = """
    import http.server
    import os
    import signal
    import sys
    import time

    import redis

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    time.sleep(int(os.environ["WARM_UP"]))
    store = redis.Redis(host=os.environ["REDIS_HOST"], password=os.environ["REDIS_PASSWORD"], socket_timeout=3)


    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self, text):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(text)

        def do_GET(self):
            if self.path == "/orders":
                return self.answer(b" ".join(store.lrange("orders", 0, -1)))
            return self.answer(b"<h1>Welcome</h1><p>%d orders</p>" % store.llen("orders"))

        def do_POST(self):
            store.rpush("orders", self.rfile.read(int(self.headers["Content-Length"])))
            self.answer(b"<h1>Thank you</h1>")


    http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()"""

STORE = """
    store:
      image: redis
      restart: unless-stopped
      command: redis-server --dir /data --appendonly yes --requirepass ${REDIS_PASSWORD}
      volumes:
        - orders:/data"""

PYTHON = r"""top=$(mktemp -d -p /var/tmp); chmod 755 $top; mkdir -m 1777 $top/tmp
    set -- /usr/bin/python3 /usr/lib/python3.13 /usr/lib/python3/dist-packages
    libraries=$(ldd /usr/bin/python3 /usr/lib/python3.13/lib-dynload/*.so | grep '(0x' | grep -o '/[^ ]*' | sort -u)
    cp -rL --preserve=timestamps --parents "$@" $libraries /etc/passwd /etc/group $top; install -D /bin/busybox $top/bin/busybox
    ln -s busybox $top/bin/sh; ln -s busybox $top/bin/wget; tar -C $top -c . | docker import - python; rm -r $top"""


def set_up(site, services, warm_up=0):
    """`services` has `app` and the proxy. The stack still has to deploy."""
    # Without a server of its own, Docker would ask a public one for names.
    site.put("/etc/docker/daemon.json", '{\n  "dns": ["10.0.0.254"],\n  "log-driver": "json-file"\n}')
    site.enable("docker")
    site.run(f"{site.image_of('redis-server')} | docker import - redis; {site.new_certificate()}; {PYTHON}")
    site.put(f"{site.source}/app.py", APPLICATION)
    site.put(f"{site.source}/Dockerfile", 'FROM python\nCOPY app.py /app/\nCMD ["python3", "-u", "/app/app.py"]')
    site.put(f"{site.folder}/.env", f"PORT={site.port}\nWARM_UP={warm_up}\nREDIS_HOST=store\nREDIS_PASSWORD={site.password('redis')}", "600")
    services = textwrap.indent(textwrap.dedent(services).strip("\n") + textwrap.dedent(STORE), "  ")
    site.put(f"{site.folder}/compose.yaml", f"services:\n{services}\nvolumes:\n  orders:")


def add_registry(site):
    settings = f"version: 0.1\nlog: {{level: error}}\nstorage: {{filesystem: {{rootdirectory: /var/lib/docker-registry}}}}\nhttp: {{addr: '{REGISTRY}'}}"
    site.put("/etc/docker/registry/config.yml", settings)
    site.enable("docker-registry")


def publish(site, tag):
    """Returns a script that does what CI does: the image then exists only in the registry."""
    built = f"127.0.0.1:5000/{site.name}:{tag}"
    return f"docker build -q -t {built} {site.source}; docker push -q {built}; docker rmi {built}"


def restart(site):
    return f"cd {site.folder}; docker compose up -d --force-recreate"


def visit(site):
    return "Welcome" in site.http(tls=True)


def write(site, text):
    site.http("/orders", text, tls=True)


def read(site):
    return site.http("/orders", tls=True)
