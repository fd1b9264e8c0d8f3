"""Measures how soon nginx answers again after `kill -9`, on equal hosts with different watchers."""

import random
import sys
import time

from . import monit
from .admins.scene import Scene
from .admins.units import put

# Runs on the host. It prints the milliseconds until systemd begins the start, and until nginx answers.
KILL = """
import os, socket, subprocess, time
output = lambda *words: subprocess.check_output(words, text=True)
main = open("/run/nginx.pid").read().strip()
pids = [main, *output("pgrep", "--parent", main).split()]
killed = time.monotonic()
for pid in pids:
    os.kill(int(pid), 9)
while True:
    time.sleep(0.002)
    try:
        with socket.create_connection(("127.0.0.1", 80)) as client:
            client.sendall(b"GET /health HTTP/1.0\\r\\n\\r\\n")
            if b" 200 " in client.recv(100):
                break
    except ConnectionError:
        continue
answered = time.monotonic()
began = int(output("systemctl", "show", "--value", "-p", "InactiveExitTimestampMonotonic", "nginx")) / 1e6
print((began - killed) * 1000, (answered - killed) * 1000)
"""


def main(fleet_of, order, ready):
    """Returns both times of each run, for each watcher."""
    fleet = fleet_of([f"web-{number}" for number in range(1, 6)], {})
    fleet.boot()
    with_systemd, with_monit = fleet.hosts.pop("web-4"), fleet.hosts.pop("web-5")
    put(with_systemd, "/etc/systemd/system/nginx.service.d/restart.conf", "[Service]", "Restart=on-failure")
    with_systemd.run("systemctl daemon-reload")
    monit.unpack(with_monit, order["shared"])
    monit.start(with_monit, "set daemon 1", monit.NGINX)
    Scene(fleet, ready, None).protect()
    results = {"hearten": [], "systemd": [], "monit": []}
    for number in range(order["runs"]):
        # The hosts of the mesh take turns, because the waits between the starts of one service grow.
        in_mesh = fleet.hosts[f"web-{number % 3 + 1}"]
        for name, host in zip(results, [in_mesh, with_systemd, with_monit]):
            # A fixed pause would always meet the same phase of a timer.
            time.sleep(1 + random.random())
            results[name].append([float(word) for word in host.run("python3", input=KILL).split()])
        print(f"{number + 1} of {order['runs']}:", *(f"{name} {runs[-1][1]:.0f} ms" for name, runs in results.items()), file=sys.stderr)
    return results
