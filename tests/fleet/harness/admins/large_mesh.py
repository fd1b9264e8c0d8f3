"""The README's setup in a mesh with uplinks and slices. Most of its hosts have joined, but never start."""

import re

from ..host import GATEWAY
from ..system import wait_for
from .safe_undo import is_recorded
from .scene import APPROVAL, happens, has_all_verdicts
from .situation import Missed, Topic
from .units import SITE, Unit, nginx, wait_until

situation = Topic()

JOIN = """for number in $(seq {first} {last}); do
    hearten --data-dir /tmp/absent join {token} --name absent-$number --listen 10.0.0.1:$((5000 + number)) --http off >/dev/null 2>&1
    rm -r /tmp/absent
done"""
HAS_SLICE = "curl -fs 127.0.0.1:4328/metrics >/run/metrics; ! grep -q ^hearten_hosts /run/metrics"


@situation(hosts=["web-1", "web-2", "web-3"], seconds=200, ci=True)
def member_with_a_slice(scene, voter, gossiping, host):
    """A crash is repaired, a stop is left alone, and a change is undone. The address of the notifier is a secret."""
    web, shop = nginx(host), Unit(host, "shop")
    voter.run("hearten up --service --label zone=a")
    token = re.search(r"hearten1-\S+", voter.run("hearten token create --member --uses 200"))[0]
    for member in gossiping, host:
        member.run(f"hearten up --service --label zone=a {token}")
    # On a busy machine, all of them would exceed the time limit of one command.
    for first in range(1, 127, 21):
        voter.run(JOIN.format(first=first, last=first + 20, token=token))
    voter.run("hearten secret set address", input=f"http://{GATEWAY}/ops")
    scene.fleet.apply("[[notifier]]\nname = 'ops'\nkind = 'ntfy'\nurl = 'secret:address'\n")
    voter.run("hearten discover --apply")
    scene.ready()
    wait_until(host, HAS_SLICE)
    wait_for("a test message of the member", lambda: host.succeeds("hearten notifier test ops") and scene.messages())
    # A request to the HTTP API of the member would fetch the whole state.
    wait_for("a verdict of each check", lambda: has_all_verdicts(host), pause=2)
    wait_until(host, "hearten host show web-3 | grep -w passing")
    is_recorded(host, "nginx")

    shop.stop()
    web.crash()
    scene.repairs(web)
    scene.leaves_alone(shop)

    host.run(f"echo ';' >>{SITE}; ! systemctl restart nginx")
    voter.run(re.search(APPROVAL, scene.reports(web, SITE, APPROVAL))[1])
    if not happens(web.works):
        raise Missed(f"the change was not undone: {scene.messages()}")
    wait_until(host, HAS_SLICE)
