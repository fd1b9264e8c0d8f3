"""The world outside the hosts: receivers of notifications, the power, and the programs of the examples."""

import http.server
import json
import shlex
import threading
import time
import urllib.parse

from .host import GATEWAY
from .system import Wrong, wait_for


class Provider:
    def __init__(self, fleet):
        self.fleet = fleet
        # One line for each notification, such as `hook problem: TEXT`.
        self.notifications = []
        # The same with their times, such as `(1767225600.0, True, TEXT)` for the end of a problem.
        self.received = []
        # The time and the text of each risk and letter.
        self.risks = []
        # They wake no one. So a judge that counts pages keeps them out of the first two lists.
        self.hides_risks = False
        # One line for each call of a program or a power switch, such as `balancer drain web-2`.
        self.calls = []
        # The calls that fail.
        self.failing = set()
        server = http.server.ThreadingHTTPServer((GATEWAY, 80), Handler, bind_and_activate=False)
        # `HTTPServer.server_bind` would ask a name server.
        server.socket.bind(server.server_address)
        server.server_activate()
        server.provider = self
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def notify(self, topic, headers, body):
        if "tags" in headers:
            is_over, is_quiet = headers["tags"] == "white_check_mark", headers["priority"] == "1"
            text = f"{body} [silent]" if headers["priority"] == "2" and headers["tags"] == "rotating_light" else body
        else:
            message = json.loads(body)
            is_over, text = message["event"] in ("resolved", "repaired", "closed"), message["text"]
            is_quiet = message["incident"] == "INC-0" and message.get("severity") == "info"
        if is_quiet:
            self.risks.append((time.time(), " ".join(text.split())))
            if self.hides_risks:
                return
        self.received.append((time.time(), is_over, " ".join(text.split())))
        self.notifications.append(f"{topic} {'over' if is_over else 'problem'}: {' '.join(text.split())}")

    def power(self, host, wanted):
        if wanted == "0" and host.is_on:
            self.calls.append(f"power off {host.name}")
            host.power_off()
        elif wanted == "1" and not host.is_on:
            self.calls.append(f"power on {host.name}")
            # A controller answers before its host has booted.
            threading.Thread(target=host.power_on).start()
            wait_for(f"the power of {host.name}", lambda: host.is_on, pause=0.01)
        return f"power:{int(host.is_on)}\n"

    def program(self, command, token):
        self.calls.append(command)
        if command in self.failing:
            raise Wrong(f"{command}: out of order")
        hosts = self.fleet.hosts
        match command.split():
            case ["reinstall", "--verify", name]:
                hosts[name].run("test ! -e /etc/disk-fails; systemctl is-active hearten")
            case ["reinstall", name]:
                self.reinstall(hosts[name], token)
            case ["machine", "ensure", name] if not hosts[name].is_on:
                self.reinstall(hosts[name], token)
            case ["converge", name]:
                hosts[name].run("touch /etc/converged")
            case ["deploy", release]:
                for host in hosts.values():
                    host.run(f"echo {release} >/srv/shop/smoke")
                    wait_for(f"the shop on {host.name}", lambda: host.succeeds("curl -fs 127.0.0.1:8080/smoke"))
        return "done\n"

    def reinstall(self, host, token):
        host.wipe()
        host.run("test ! -e /var/lib/hearten; dpkg --install /var/cache/hearten.deb")
        host.run(f"hearten join {shlex.quote(token)}; systemctl start hearten")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200 if self.path.startswith("/cloud/") else 404, "")

    def do_POST(self):
        provider = self.server.provider
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        form = dict(urllib.parse.parse_qsl(body, keep_blank_values=True))
        try:
            if self.path == "/power":
                self.answer(200, provider.power(provider.fleet.hosts[form["host"]], form["set"]))
            elif self.path == "/program":
                self.answer(200, provider.program(form["command"], form["token"]))
            else:
                provider.notify(self.path.lstrip("/"), self.headers, body)
                self.answer(200, "{}")
        except Wrong as wrong:
            self.answer(500, f"{wrong}\n")

    def answer(self, status, text):
        self.send_response(status)
        self.send_header("Content-Length", len(text.encode()))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        """Requests appear in `notifications` and `calls` instead."""
