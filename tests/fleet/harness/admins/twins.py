"""Each host of a small mesh is lost, cut off or full in turn. Monit has the same work on a twin."""

import concurrent.futures
import time

from .. import monit
from ..system import wait_for
from .lone_hosts import logs_starts
from .scene import LONG, happens
from .situation import Harm, Missed, Topic
from .units import Unit, nginx

situation = Topic()

FILL = "systemd-run --quiet --unit filler sh -c 'while sleep 0.2; do cat /dev/zero >>/var/filler 2>/dev/null; done'"
# The fault, and its end.
FAULTS = {
    "lost": (lambda host: host.power_off(), lambda host: host.power_on()),
    "cut_off": (lambda host: host.unplug(), lambda host: host.plug()),
    "full": (lambda host: host.run(FILL), lambda host: host.run("systemctl stop filler; rm /var/filler")),
}
CRASHES = 3


def slowest_repair(host):
    """Crashes nginx repeatedly, and returns the seconds of the longest outage."""
    web, outages = nginx(host), []
    for _ in range(CRASHES):
        time.sleep(5)
        crashed = time.monotonic()
        host.run("systemctl kill --signal KILL nginx")
        while not (web.properties()["InvocationID"] != web.left_as["InvocationID"] and web.works()):
            if time.monotonic() > crashed + LONG:
                return float("inf")
            time.sleep(0.3)
        outages.append(time.monotonic() - crashed)
        web.remember()
    return max(outages)


def add(size, number, fault):
    def play(scene, *hosts):
        *mesh, twin = hosts
        victim, (begin, end) = mesh[number - 1], FAULTS[fault]
        del scene.fleet.hosts[twin.name]
        monit.start(twin, "set daemon 5", monit.NGINX,
                    'check process shop matching "shop/nginx.conf" start program = "/usr/bin/systemctl start shop"')
        scene.protect()
        running = [host for host in hosts if fault != "lost" or host is not victim]
        for host in [victim] if fault == "lost" else [victim, twin]:
            begin(host)
        *shops, shop_of_twin = [Unit(host, "shop") for host in running]
        for shop in shops:
            shop.stop()
        twin.run("systemctl stop shop")
        with concurrent.futures.ThreadPoolExecutor(len(running)) as pool:
            *ours, theirs = pool.map(slowest_repair, running)
        if max(ours) == float("inf"):
            raise Missed(f"nginx stayed down; seconds on each host: {ours}, with monit: {theirs}")
        # No message leaves a single host that is cut off.
        words = "disk|full" if fault == "full" else victim.name
        if (size, fault) != (1, "cut_off") and not happens(lambda: scene.problems(victim.name, words)):
            raise Missed(f"no message names the problem of {victim.name}: {scene.messages()}")
        end(victim)
        wait_for("a complete mesh", scene.fleet.is_complete, 150, pause=1)
        logs_starts(mesh[0], CRASHES * len(ours))
        if started := [shop.host.name for shop in shops if shop.change()]:
            raise Harm(f"the stopped shop was started on {started}")
        verdict = "MONIT IS FASTER" if theirs < max(ours) else "monit is slower"
        undone = ", and undoes the stop" if shop_of_twin.works() else ""
        return f"{verdict}{undone}: {theirs:.1f} s against {max(ours):.1f} s"

    play.__name__ = f"twin_{number}_of_{size}_{fault}"
    play.__doc__ = f"Host {number} of {size} is {fault.replace('_', ' ')}. On all running hosts, nginx crashes, and the shop is stopped."
    situation(hosts=[f"web-{one}" for one in range(1, size + 2)], downloads=["monit"], seconds=150)(play)


for size in (1, 2, 3):
    for number in range(1, size + 1):
        for fault in FAULTS:
            if (size, fault) != (1, "lost"):
                add(size, number, fault)
