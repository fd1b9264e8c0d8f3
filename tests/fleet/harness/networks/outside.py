"""A receiver for ntfy, and mocks of Proxmox VE, EC2, Hetzner Cloud and DigitalOcean, after their API references."""

import fnmatch
import http.server
import json
import re
import socket
import socketserver
import ssl
import threading
import urllib.parse

from ..system import run
from .layouts import NAMES, V4

SECRET = "correct-horse"
IDS = {name: 101 + place for place, name in enumerate(NAMES)}


def page_of(form):
    """The names on a page of a listing, and the number of the next one."""
    page = int(form["page"])
    return list(IDS)[2 * page - 2:2 * page], page + 1 if 2 * page < len(IDS) else None


class Server(socketserver.ThreadingTCPServer):
    address_family, daemon_threads = socket.AF_INET6, True


class Outside:
    def __init__(self, hosts, folder):
        self.hosts, self.messages = hosts, []
        # Such as `off two`.
        self.switched = []
        # The machines without power. One that has only crashed is not among them.
        self.off = set()
        self.refuses_on = False
        self.has_refused = False
        self.addresses = {name: f"{V4}{number}" for number, name in enumerate(NAMES, 1)}
        # The names of the VMs in Proxmox.
        self.names = {name: name for name in NAMES}
        # The machines whose public address belongs to Amazon.
        self.without_elastic_ip = set()
        pem = folder / "proxmox.pem"
        run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=pve", "-keyout", pem, "-out", pem)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(pem)
        plain, secure = Server(("::", 80), Handler), Server(("::", 8006), Handler)
        secure.socket = tls.wrap_socket(secure.socket, server_side=True)
        for server in plain, secure:
            server.outside = self
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def switch(self, name, *states):
        for state in states:
            self.switched.append(f"{state} {name}")
            if state == "off":
                self.hosts[name].power_off()
                self.off.add(name)
            elif name in self.off and not self.refuses_on:
                self.hosts[name].power_on()
                self.off.remove(name)

    def answer(self, method, url, headers, body):
        path, form = url.path.strip("/").split("/"), dict(urllib.parse.parse_qsl(url.query or body))
        name = next((name for name, number in IDS.items() if str(number) in path), None)
        has_token = headers["Authorization"] == f"Bearer {SECRET}"
        match path:
            case ["messages"]:
                self.messages.append(" ".join(body.split()))
                return 200, {}
            case ["power"]:
                # The controller of `ipmi_sim`.
                self.switch(form["host"], *{"0": ["off"], "1": ["on"]}.get(form.get("set"), []))
                return 200, f"power:{int(form['host'] not in self.off)}\n"
            case ["ec2"] if form["Action"] == "DescribeInstances" and re.search("AKIA1/.*/eu-west-1/", headers["Authorization"]):
                return self.ec2(form["Filter.1.Name"], form["Filter.1.Value.1"])
            case ["api2", "json", *rest]:
                return self.proxmox([method, *rest], name, headers, form)
            case ["v1", "servers", *rest] if has_token:
                return self.hetzner([method, *rest], name, form)
            case ["v2", "droplets", *rest] if has_token:
                is_json = headers["Content-Type"] == "application/json"
                return self.digitalocean([method, *rest, *([json.loads(body)["type"]] if is_json else [])], name, form)
            case ["v1", *_]:
                return 401, {"error": {"code": "unauthorized", "message": "unable to authenticate"}}
        return 401, {"id": "unauthorized", "message": "Unable to authenticate you."}

    def ec2(self, key, pattern):
        def values(name):
            return {
                "instance-id": [f"i-{IDS[name]}"],
                "block-device-mapping.device-name": ["/dev/sda1", "/dev/xvdf"],
                "network-interface.addresses.private-ip-address": [self.addresses[name]],
                "network-interface.ipv6-addresses.ipv6-address": [],
                "network-interface.association.ip-owner-id": ["amazon" if name in self.without_elastic_ip else "123456789012"],
            }[key]

        items = "".join(f"<item><instanceId>i-{IDS[name]}</instanceId><instanceState><name>running</name></instanceState></item>"
                        for name in IDS if fnmatch.filter(values(name), pattern))
        found = f"<reservationSet><item><instancesSet>{items}</instancesSet></item></reservationSet>"
        return 200, f"<DescribeInstancesResponse>{found}</DescribeInstancesResponse>"

    def proxmox(self, request, name, headers, form):
        def machine(name):
            return {"vmid": IDS[name], "name": self.names[name], "status": "stopped" if name in self.off else "running"}

        match request:
            case ["POST", "access", "ticket"] if form == {"username": "fence@pve", "password": SECRET}:
                return 200, {"data": {"ticket": "PVE:1", "CSRFPreventionToken": "2"}}
            case _ if "PVEAuthCookie=PVE:1" not in headers.get("Cookie", ""):
                return 401, {"data": None}
            case ["GET", "nodes"]:
                return 200, {"data": [{"node": "pve"}]}
            case ["GET", "nodes", "pve", "qemu"]:
                return 200, {"data": [machine(name) for name in IDS]}
            case ["GET", "nodes", "pve", "qemu", _, "status", "current"] if name:
                return 200, {"data": machine(name)}
            case ["POST", "nodes", "pve", "qemu", _, "status", "stop" | "start" as action] if name and headers["CSRFPreventionToken"] == "2":
                self.switch(name, "off" if action == "stop" else "on")
                return 200, {"data": "UPID:pve:1"}
        return 500, {"data": None}

    def hetzner(self, request, name, form):
        def machine(name):
            return {"id": IDS[name], "name": name, "status": "off" if name in self.off else "running",
                    "public_net": {"ipv4": {"ip": self.addresses[name]}, "ipv6": None}, "private_net": []}

        match request:
            case ["GET"]:
                listed, further = page_of(form)
                return 200, {"servers": [machine(name) for name in listed], "meta": {"pagination": {"next_page": further}}}
            case ["GET", _] if name:
                return 200, {"server": machine(name)}
            case ["POST", _, "actions", "reset"] if not self.has_refused:
                self.has_refused = True
                return 409, {"error": {"code": "conflict", "message": "the resource has changed, please retry"}}
            case ["POST", _, "actions", "reset" | "poweron" as action] if name:
                self.switch(name, *["off"] * (action == "reset"), "on")
                return 201, {"action": {"id": 1, "status": "running", "error": None}}
        return 404, {"error": {"code": "not_found", "message": "server not found"}}

    def digitalocean(self, request, name, form):
        def machine(name):
            return {"id": IDS[name], "name": name, "status": "off" if name in self.off else "active",
                    "networks": {"v4": [{"ip_address": self.addresses[name], "type": "public"}], "v6": []}}

        match request:
            case ["GET"]:
                listed, further = page_of(form)
                return 200, {"droplets": [machine(name) for name in listed], "links": {"pages": {"next": further}}}
            case ["GET", _] if name:
                return 200, {"droplet": machine(name)}
            # The reference doesn't say what happens then, so this mock refuses, and the other one accepts.
            case ["POST", _, "actions", "power_cycle"] if name in self.off:
                return 422, {"id": "unprocessable_entity", "message": "Droplet is already powered off."}
            case ["POST", _, "actions", "power_cycle" | "power_on" as action] if name:
                self.switch(name, *["off"] * (action == "power_cycle"), "on")
                return 201, {"action": {"id": 1, "type": action, "status": "in-progress"}}
        return 404, {"id": "not_found", "message": "The resource you requested could not be found."}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(max(0, int(self.headers.get("Content-Length", 0)))).decode()
        status, answer = self.server.outside.answer(self.command, urllib.parse.urlsplit(self.path), self.headers, body)
        answer = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        self.send_response(status)
        self.send_header("Content-Length", len(answer))
        self.end_headers()
        self.wfile.write(answer)

    do_POST = do_GET

    def log_message(self, *_):
        """Requests appear in `messages` and `switched` instead."""
