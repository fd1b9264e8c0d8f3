"""Two hosts as 0.4.0 has left them: with a held package, an ignored service, and one undo for both that waits.

`pin-guards` writes them with the binary of that release, and `pinned-guards` boots them with the current one.
"""

import json
import re

from .approval import UNDO, answer_to, differences, disk
from .bad_changes import PROXY, SITE, THREE, deploy, expect, serves
from .bad_packages import break_first
from .broken_servers import keep_visiting
from .pinned_hosts import Pin
from .situation import Harm, Missed, Topic
from .units import Unit, put

situation = Topic()

SPARE = "/etc/systemd/system/spare.service"
ON_BOTH = ["var/lib/hearten", SITE[1:], "srv/shop/index.html", SPARE[1:]]
PIN = Pin("6b6bbdd3", {"web-1": [*ON_BOTH, "root/.config/hearten"], "web-2": ON_BOTH})


def guards(host, clock=""):
    rows = json.loads(host.run(f"{clock} hearten hold list --here --json"))["holds"]
    return {"holds": [[one[key] for key in ("name", "package", "version", "service", "host", "incident", "until")] for one in rows],
            "labels": json.loads(host.run(f"hearten host show {host.name} --json"))["labels"]}


@situation(hosts=THREE[:2], on_request=True)
def pin_guards(scene, *hosts):
    """Writes the data of the hosts for `pinned-guards`. Give it the binary of the release."""
    for host in hosts:
        put(host, SPARE, "[Install]", "WantedBy=multi-user.target", "[Service]", "ExecStart=/bin/sleep infinity")
        Unit(host, "spare").start()
        keep_visiting(host, "curl -s 127.0.0.1")
    break_first(scene, hosts)
    hosts[0].run("dpkg -i /var/cache/shop-1.deb; hearten ignore spare")
    expect(lambda: not json.loads(hosts[0].run("hearten incident list --open --json"))["incidents"], scene.messages, 300)
    hosts[0].run("hearten status --wait 30s")
    for host in hosts:
        deploy(host, PROXY.replace("8080", "8081"))
    question = expect(lambda: scene.problems(UNDO, "on web-1, web-2[?]"), scene.messages, 300)[0]
    PIN.write(hosts, {"approval": re.search(UNDO, question)[1], "guards": guards(hosts[1])})


@situation(hosts=THREE[:2], seconds=150, ci=True)
def pinned_guards(scene, *hosts):
    """The hold, the ignored service and the record are still there, and the old question restores both hosts."""
    answers, past = PIN.boot(scene, hosts, "systemctl -q enable --now spare; systemctl reload nginx")
    expect(lambda: guards(hosts[1], past) == answers["guards"], lambda: f"{guards(hosts[1], past)} instead of {answers['guards']}")
    for host in hosts:
        expect(lambda host=host: host.succeeds(f"hearten host show {host.name} | grep ' fail .*502'"), scene.messages)
        host.run("systemctl kill -s KILL spare")
    before = list(map(disk, hosts))
    if (answer := answer_to(hosts[0], f"{past} {answers['approval']}")).returncode:
        raise Missed(answer.stdout)
    expect(lambda: all(map(serves, hosts)), scene.messages)
    if (changed := [differences(one, disk(host)) for one, host in zip(before, hosts)]) != [{SITE}, {SITE}]:
        raise Harm(f"the old approval has changed {changed}")
    # Only the first host ignores it.
    expect(lambda: hosts[1].succeeds("systemctl is-active spare"), scene.messages)
    if hosts[0].succeeds("systemctl is-active spare") or scene.messages("spare", "web-1"):
        raise Harm(f"the ignored service is watched again: {scene.messages()}")
