"""Gives an ailing application something to lose: orders in memory, uploads, and a start that migrates and needs a provider."""

import http.server
import random
import socketserver
import threading

from ..host import GATEWAY
from .site import FIRST_VERSION

PROVIDER_PORT = 9000
PROVIDER = f"{GATEWAY}:{PROVIDER_PORT}"
# The provider answers with 503 while this is set. Each side has its own process.
PROVIDER_IS_DOWN = threading.Event()

# A file that fails is tried again at the next start.
MIGRATE = """
    for file in migrations/*.sql; do
        grep -qsx $file $STATE_DIRECTORY/migrated && continue
        sqlite3 -bail $STATE_DIRECTORY/data.db <$file || exit
        echo $file >>$STATE_DIRECTORY/migrated
    done"""
FIRST_MIGRATION = "create table invoices (price, address); insert into invoices values (12, 'Main Street 1');"


class Rates(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if PROVIDER_IS_DOWN.is_set() else 200)
        self.send_header("Content-Length", 0)
        self.end_headers()

    def log_message(self, *_):
        """No one reads them."""


def start_provider():
    # `HTTPServer` would ask a name server.
    server = socketserver.ThreadingTCPServer((GATEWAY, PROVIDER_PORT), Rates)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()


def state_folder(site):
    return f"/var/lib/{site.name}"


def restarts_by_itself(site):
    """Half of the units have systemd's default, which is no `Restart=`."""
    return random.Random(f"restart {site.number}").random() < 0.5


def set_up(site):
    """Call it after the stack has set its application up."""
    unit = f"/etc/systemd/system/{site.name}.service"
    site.run(f"systemctl stop {site.name}; rm -rf {site.folder}/__pycache__; mkdir {site.source}; mv {site.folder}/* {site.source}")
    site.put(f"{site.source}/.gitignore", "__pycache__")
    site.put(f"{site.source}/migrate.sh", MIGRATE)
    site.put(f"{site.source}/migrations/1.sql", FIRST_MIGRATION)
    site.run(site.release_by_git(FIRST_VERSION))
    # Without the longer timeout, chance decides whether gunicorn replaces a worker that was suspended.
    start = [f'Environment=PROVIDER=http://{PROVIDER}/rates "GUNICORN_CMD_ARGS=--timeout 300"', "ExecStartPre=/bin/sh migrate.sh",
             f"ExecStartPre=/usr/bin/curl -fsSi -o {state_folder(site)}/rates ${{PROVIDER}}"]
    site.run(f"sed -i '/^StateDirectory=/r /dev/stdin' {unit} <<'END'\n" + "\n".join(start) + "\nEND")
    if not restarts_by_itself(site):
        site.run(f"sed -i /^Restart/d {unit}")
    uploads = f"location /upload {{ client_max_body_size 1g; proxy_request_buffering off; proxy_pass http://127.0.0.1:{site.port}; }}"
    site.run(f"sed -i '/server_name/a\\    {uploads}' /etc/nginx/sites-available/{site.name}")
    site.put("/etc/docker/daemon.json", '{\n  "bridge": "none",\n  "iptables": false,\n  "ip6tables": false\n}')
    site.enable(f"{site.name} nginx docker")
    site.run(f"{site.image_of('sleep')} | docker import - tools")


def write(site, text):
    site.http("/orders", text, headers={"Content-Type": "text/plain"})


def read(site):
    return site.http("/orders")
