"""Rolls generated changes out to ten hosts, and counts what they cost."""

import collections
import os
import random
import re
import sys
import time

from ..faults import mistakes
from ..system import attempt, wait_for
from .approval import UNDO
from .bad_changes import PROXY, deploy, serves
from .bad_packages import UPDATER, holds, prepare, publish, update
from .scene import happens
from .situation import Topic

situation = Topic()

# The way of each change, and whether it breaks the shop.
CHANGES = [("edit", True)] * 7 + [("package", True)] * 3 + [("edit", False)] * 18 + [("package", False)] * 2
BETWEEN_HOSTS = 2
TRY = r"""for folder in /run /srv /var/log /var/lib/nginx; do mount -t tmpfs none $folder; done
    ip link set lo up; mkdir /srv/shop /var/log/nginx; echo shop >/srv/shop/index.html
    printf %s "$1" >/run/site; printf %s "$2" >/run/shop.conf
    echo 'events {} http { include /run/site; }' >/run/front.conf
    nginx -c /run/front.conf; nginx -c /run/shop.conf & sleep 2; kill -0 $!; test "$(curl -fs -m 2 127.0.0.1)" = shop"""


def works(texts):
    """Asks a real nginx outside the fleet."""
    site = texts["edit"].replace("NAME", "web-1 10.0.0.1")
    return attempt("unshare", "--net", "--mount", "--pid", "--kill-child", "sh", "-ec", TRY, "-", site, texts["package"]).returncode == 0


def draw(dice, texts, way, is_bad):
    while True:
        text, description, _ = mistakes.make(dice, texts[way])
        # Without that line, both servers share a file. The shop would work until the next restart of nginx.
        if "drop `pid" not in description and works(texts | {way: text}) != is_bad:
            return text, description


@situation(hosts=[f"web-{number}" for number in range(1, 11)], seconds=3000, downloads=UPDATER, on_request=True)
def ten_hosts(scene, *hosts):
    """Ten bad changes and twenty harmless ones. $SEED chooses them. With $THIRD set to 0, 1 or 2, three fleets share the work."""
    changes = CHANGES[int(os.environ["THIRD"])::3] if "THIRD" in os.environ else CHANGES
    seed = int(os.environ.get("SEED") or random.randrange(10**6))
    dice, numbers, bad_versions = random.Random(seed), iter(range(2, 99)), set()
    texts = {"edit": PROXY, "package": prepare(scene, hosts)}
    totals, held = collections.defaultdict(collections.Counter), set()

    def broken():
        return [host for host in hosts if not serves(host)]

    def is_calm():
        status = hosts[0].api("status")
        incidents = (hosts[0].api("incidents") or {}).get("incidents", [])
        return status and all(row["health"] == "passing" for row in status["hosts"]) and all(one["state"] in ("resolved", "closed") for one in incidents)

    def roll_out(way, text, is_bad):
        if way == "package":
            publish(hosts, version := next(numbers), text)
            bad_versions.update([("shop", str(version))] * is_bad)
            return update(hosts)
        for host in hosts:
            deploy(host, text, "restart")
            time.sleep(BETWEEN_HOSTS)

    for way, is_bad in dice.sample(changes, len(changes)):
        text, description = draw(dice, texts, way, is_bad)
        scene.fleet.provider.notifications.clear()
        roll_out(way, text, is_bad)
        if is_bad:
            happens(scene.problems, 240)
        else:
            texts[way] = text
            hosts[-1].attempt("hearten status --wait 10s")
        row, approved = collections.Counter(changes=1, broken_hosts=len(broken())), set()
        while broken() and (offers := [one for one in re.findall(UNDO, " ".join(scene.problems())) if one not in approved]):
            approved.update(offers)
            row["approvals"] += hosts[0].succeeds(offers[-1])
            while (left := len(broken())) and happens(lambda left=left: len(broken()) < left, 70):
                pass
        for host in broken():
            row["hosts_repaired_by_hand"] += 1
            host.attempt("cat >/usr/share/shop/nginx.conf; systemctl restart shop", input=texts["package"])
            deploy(host, texts["edit"], "restart")
        wait_for("the end of all incidents", is_calm, 600, 3)
        row.update(messages=len(scene.problems()), needless_holds=len((now := set(holds(hosts[0]))) - held - bad_versions))
        held |= now
        totals[kind := f"{'bad' if is_bad else 'harmless'} {way}"].update(row)
        print(f"{kind}, {description}: {dict(row)}", *scene.problems(), sep="\n    ", file=sys.stderr, flush=True)
    return f"seed {seed}: " + "; ".join(f"{kind}: {dict(row)}" for kind, row in sorted(totals.items()))
