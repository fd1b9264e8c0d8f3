"""Measures idle hosts with the same ten services, each with another watcher."""

import os
import sys
import time

from . import monit
from .admins.units import Unit, application
from .host import GATEWAY
from .system import wait_for

PORTS = {"nginx": 80, "ssh": 22, "shop": 8080, "redis-server": 6379, "postgres": 5432, "memcached": 11211,
         "app-1": 8001, "app-2": 8002, "app-3": 8003}
PROTOCOLS = {"nginx": "protocol http request /health", "redis-server": "protocol redis", "postgres": "protocol pgsql", "memcached": "protocol memcache"}
# Five minutes after its start, the agent fetches the packages of the services once.
WARM_UP = 360
# A process that has ended counts for the parent that has waited for it.
TIMES = "cat /proc/[0-9]*/stat 2>/dev/null | sed 's/.*) //' | awk '{ sum += $12 + $13 + $14 + $15 } END { print sum }'"
MEMORY = "for pid in $(pgrep -x 'monit|hearten|journalctl'); do cat /proc/$pid/status; done | awk '/^%s:/ { sum += $2 } END { print sum }'"
# Opens so many connections to a port and leaves them open, or accepts them. Each process stays below a usual limit of open files.
HOLDER = """
import os, signal, socket, sys, time
role, count, share = sys.argv[1], int(sys.argv[2]), 1000
server = socket.create_server(("127.0.0.1", 8004), backlog=4096) if role == "server" else None
for number in range(count // share):
    if os.fork() == 0:
        source = (f"127.0.1.{number + 1}", 0)
        held = [server.accept() if server else socket.create_connection(("127.0.0.1", 8004), source_address=source) for _ in range(share)]
        signal.pause()
while not os.path.exists("/run/connected"):
    time.sleep(1)
while server:
    server.accept()[0].close()
signal.pause()
"""
CONNECTIONS = 50_000


def hold_connections(host):
    """Both ends are services of the host, so it has twice as many sockets."""
    host.run("cat >/opt/holder.py", input=HOLDER)
    application(host, "chat", f"exec python3 /opt/holder.py server {CONNECTIONS}")
    wait_for("the port of the chat", lambda: host.run("ss -Hltn sport 8004"))
    application(host, "chatters", f"exec python3 /opt/holder.py client {CONNECTIONS}")
    wait_for("all connections", lambda: int(host.run("ss -Htn state established sport 8004 | wc -l")) == CONNECTIONS, pause=3)
    host.run("touch /run/connected")


def start_services(host):
    Unit(host, "memcached").start()
    for name in (one for one in PORTS if one.startswith("app-")):
        listen = f"import socket; one = socket.create_server(('127.0.0.1', {PORTS[name]}))"
        application(host, name, f'exec python3 -c "{listen}\nwhile True: one.accept()[0].close()"')


def start_hearten(host, binary, last="hearten discover --apply"):
    host.run(f"""install {binary} /usr/bin/hearten
        hearten up --service
        hearten notifier add ntfy http://{GATEWAY}/ops
        {last}""")


def start_monit(host, folder):
    """It watches what the recipes watch: each process and port, the disk and the memory."""
    ports = [f"check host {name} address 127.0.0.1 if failed port {port} {PROTOCOLS.get(name, '')} then alert" for name, port in PORTS.items()]
    units = [*(name for name in PORTS if name != "postgres"), "postgresql@*", "cron"]
    for number, unit in enumerate(units):
        host.run(f"systemctl show -P MainPID '{unit}' >/run/{number}.pid")
    monit.unpack(host, folder)
    monit.start(host, "set daemon 30", *ports, *(f"check process p{number} pidfile /run/{number}.pid" for number in range(len(units))),
                "check filesystem root path / if space usage > 95% then alert", "check system all if memory usage > 95% then alert")


def main(fleet_of, order, ready):
    """Returns the share of a core, and the private and resident KiB of each watcher."""
    watchers = ["none", "monit", "no checks", "without work", *order["binaries"]]
    fleet = fleet_of([f"db-{number}" for number, _ in enumerate(watchers, 1)], {})
    fleet.boot()
    hosts = dict(zip(watchers, fleet.hosts.values()))
    for host in hosts.values():
        start_services(host)
    if order["connections"]:
        hold_connections(hosts["hearten"])
    start_monit(hosts["monit"], order["shared"])
    start_hearten(hosts["no checks"], order["binaries"]["hearten"], "true")
    lean = hosts["without work"]
    start_hearten(lean, order["binaries"]["hearten"], f"hearten discover --apply; hearten host label {lean.name} runs_work=no runs_programs=no")
    for name, binary in order["binaries"].items():
        start_hearten(hosts[name], binary)
    ready()
    print(f"waiting {WARM_UP} s, and measuring for {order['seconds']} s", file=sys.stderr)
    time.sleep(WARM_UP)
    for name in order["binaries"]:
        wait_for(f"passing checks of {name}", lambda name=name: hosts[name].api("status")["hosts"][0]["health"] == "passing")
    before = {name: int(host.run(TIMES)) for name, host in hosts.items()}
    time.sleep(order["seconds"])
    ticks = {name: int(host.run(TIMES)) - before[name] for name, host in hosts.items()}
    shares = {name: (ticks[name] - ticks["none"]) / os.sysconf("SC_CLK_TCK") / order["seconds"] for name in watchers[1:]}
    return {name: [share, *(int(hosts[name].run(MEMORY % kind)) for kind in ("RssAnon", "VmRSS"))]
            for name, share in shares.items()}
