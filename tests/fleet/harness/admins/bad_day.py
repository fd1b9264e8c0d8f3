"""Outages of each kind on three hosts, one after the other. Prints each with its messages, for a reader who grades them."""

import sys
import time

from .bad_changes import SITE, THREE, expect, protect
from .scene import happens
from .situation import Missed, Topic
from .units import application, put

situation = Topic()

DOCUMENTS = """
[[check]]
name  = "backup"
job   = "backup"
cron  = "30 2 * * *"
grace = "1h"

[[check]]
name = "status-page"
http = "http://ADDRESS:8099/status"
from = { hosts = 3, agree = 2 }

[[check]]
name    = "mail-queue"
command = "if test -e /run/queue; then echo 512 mails are waiting, 100 are allowed; exit 2; fi"
"""
CART = """import os, sys, time
print("loading the catalog", flush=True)
open("/etc/cart.conf").read().index("currency")
time.sleep(10**6)"""


def outages(one, two, three):
    """Each with the truth, its beginning, its cure, and a pattern for its message. Without a pattern, no message is needed."""
    def on(host, script):
        return lambda: host.attempt(script)

    def edit(host, old, new, verb="reload"):
        return on(host, f"sed -i 's/{old}/{new}/' {SITE}; systemctl reset-failed nginx; systemctl {verb} nginx")

    return [
        ("nginx on web-2 is killed", on(two, "systemctl kill -s KILL nginx"), None, None),
        ("cart on web-1 crashes once, and systemd restarts it", on(one, "systemctl kill -s SEGV cart"), None, None),
        ("the backend port of nginx on web-3 is changed to 8081", edit(three, "8080", "8081"), edit(three, "8081", "8080"), "8081"),
        ("a typo in nginx's site on web-2, and a restart", edit(two, "gzip on", "gzp on", "restart"), edit(two, "gzp", "gzip", "restart"), "gzp"),
        ("the job backup prints `no tape in drive`, and ends with 3",
         on(one, "hearten job run backup -- sh /opt/backup"), on(one, "hearten job run backup -- true"), "backup"),
        ("a dump fills /srv/data on web-3", on(three, "fallocate -l 63M /srv/data/may.dump"), on(three, "rm /srv/data/may.dump"), "/srv/data"),
        ("the page that three hosts ask is removed", on(one, "rm /srv/status/status"), on(one, "touch /srv/status/status"), "404"),
        ("a user's own check finds 512 waiting mails on web-2", on(two, "touch /run/queue"), on(two, "rm /run/queue"), "512 mails"),
        ("the currency is removed from /etc/cart.conf on web-1, and cart is restarted",
         on(one, "echo language=en >/etc/cart.conf; systemctl restart cart"),
         on(one, "echo currency=EUR >/etc/cart.conf; systemctl reset-failed; systemctl restart cart"), "cart"),
        ("the agent on web-2 is killed, and stays down", on(two, "systemctl mask --runtime hearten; systemctl kill -s KILL hearten"),
         on(two, "systemctl unmask --runtime hearten; systemctl reset-failed; systemctl start hearten"), "agent is down"),
        ("web-3 loses its power", three.power_off, lambda: (three.power_on(), three.wait_for_boot()), "unreachable"),
        ("someone disables cart on web-1, which keeps running", on(one, "systemctl disable cart"), None, "reboot"),
    ]


@situation(hosts=THREE, on_request=True, seconds=1500)
def bad_day(scene, one, two, three):
    """Sites, a job, a disk, a URL, a user's check, a dead agent, a dead host and a risk each get their message."""
    put(one, "/opt/backup", "echo no tape in drive", "exit 3")
    put(one, "/opt/cart.py", CART)
    put(one, "/etc/cart.conf", "currency=EUR")
    application(one, "cart", "exec python3 /opt/cart.py /etc/cart.conf", "Restart=on-failure")
    put(one, "/srv/status/status", "fine")
    application(one, "status", "exec python3 -m http.server -d /srv/status 8099")
    three.run("mkdir /srv/data; echo none /srv/data tmpfs size=64m >>/etc/fstab; mount /srv/data")
    protect(scene, [one, two, three])
    put(one, "/root/own.toml", DOCUMENTS.replace("ADDRESS", one.address))
    one.run("hearten apply /root/own.toml; hearten job run backup -- true")
    scene.wait_for_checks()
    missed, scene.fleet.provider.hides_risks = [], False
    for truth, begin, cure, pattern in outages(one, two, three):
        scene.fleet.provider.notifications.clear()
        begin()
        if pattern is None:
            time.sleep(20)
        elif not happens(lambda pattern=pattern: scene.problems(pattern), 420):
            missed.append(truth)
        if cure:
            cure()
        expect(lambda: not one.api("status")["incidents"]["open"], scene.messages, 700)
        happens(lambda: scene.messages("^ops over"), 15 if cure else 0)
        print(f"# {truth}", *scene.messages(), "", sep="\n", file=sys.stderr, flush=True)
    print(night := one.run("hearten incident list"), file=sys.stderr)
    if missed or "cart" not in night or "INC-1 " not in night:
        raise Missed(f"no message about: {missed}")
