"""Two hosts as a release has left them: one waits for the approval of two undos, and one has not logged a start yet.

`pin-hosts` writes them with the binary of that release, and `pinned-hosts` boots them with the current one.
"""

import json
import lzma
import re
import time

from ..system import REPOSITORY, Wrong, run, wait_for
from .approval import UNDO, answer_to, differences, disk
from .lone_hosts import crashes_and_is_started, logs_starts, loses_quorum
from .safe_undo import is_recorded, program, protect, store, take_orders, typo
from .scene import RECOVERY, happens
from .situation import Harm, Missed, Topic
from .units import Unit, nginx, put

situation = Topic()

CHANGES = "hearten changes --json --since 1d"
STORED = {
    "web-1": ["var/lib/hearten", "root/.config/hearten", "srv/store", "etc/blog", "opt/store", "opt/blog",
              "etc/systemd/system/store.service", "etc/systemd/system/blog.service"],
    "web-2": ["var/lib/hearten"],
}


def start_in_the_past(host, at):
    """Returns the beginning of a command with the clock of the agent. With the real one, the questions have expired."""
    clock = f"LD_PRELOAD={host.run('echo /usr/lib/*/faketime/libfaketimeMT.so.1').strip()}"
    clock += f" FAKETIME={at - int(time.time()):+d} FAKETIME_DONT_FAKE_MONOTONIC=1"
    put(host, "/run/systemd/system/hearten.service.d/clock.conf", "[Service]", f"Environment={clock}")
    host.run("systemctl daemon-reload; systemctl start hearten")
    return f"env {clock}"


def is_same_change(pinned, row):
    """A later release may hide more of a line."""
    pattern = ".*".join(map(re.escape, "\n".join(row["lines"]).split("[redacted]")))
    return all(pinned[key] == row[key] for key in ("at", "subject", "kind")) and re.fullmatch(pattern, "\n".join(pinned["lines"]))


class Pin:
    """The paths that each host of a release has stored, and the answers of the first one."""

    def __init__(self, commit, stored):
        self.folder, self.stored = REPOSITORY / "tests/release" / commit, stored
        self.answers = self.folder / "hosts-answers.json.xz"

    def archive(self, host):
        return self.folder / f"hosts-{host.name}.tar.xz"

    def write(self, hosts, answers):
        if self.answers.exists():
            raise Wrong(f"{self.answers} exists, and must never be written again")
        # The agents write their files after the next scan.
        hosts[0].run("sleep 25")
        answers = {"at": int(time.time()), **answers, "changes": json.loads(hosts[0].run(CHANGES))["changes"]}
        for host in reversed(hosts):
            host.power_off()
            run("tar", "--create", "--xz", "--sparse", "--file", self.archive(host), "--directory", host.folder / "upper",
                *self.stored[host.name])
        self.answers.write_bytes(lzma.compress(json.dumps(answers, indent=1).encode()))

    def boot(self, scene, hosts, start_services):
        """Compares the record of changes. Returns the answers, and the beginning of a command with their clock."""
        answers = json.loads(lzma.decompress(self.answers.read_bytes()))
        for host in hosts:
            run("tar", "--extract", "--file", self.archive(host), "--directory", host.folder / "root")
            host.attempt(f"systemctl daemon-reload; {start_services}")
        past, *_ = [start_in_the_past(host, answers["at"] + 10) for host in hosts]
        wait_for("a complete mesh", scene.fleet.is_complete, pause=1)
        scene.ready()
        listed = json.loads(hosts[0].run(f"{past} {CHANGES}"))["changes"]
        if lost := [one for one in answers["changes"] if not any(is_same_change(one, row) for row in listed)]:
            raise Harm(f"these changes are gone: {lost}")
        return answers, past


PIN = Pin("cab2cb80", STORED)


@situation(hosts=["web-1", "web-2"], on_request=True)
def pin_hosts(scene, first, second):
    """Writes the data of the hosts for `pinned-hosts`. Give it the binary of the release."""
    store(first, "/srv/store/app.conf")
    program(first, "blog", "/etc/blog/main.conf", error="error: cannot use /etc/blog/main.conf")
    protect(scene, first, "store")
    is_recorded(first, "blog")
    take_orders(first)
    approvals = {}
    for name, settings in [("store", "/srv/store/app.conf"), ("blog", "/etc/blog/main.conf")]:
        typo(first, name, settings)
        approvals[name] = re.search(UNDO, scene.reports(Unit(first, name), UNDO))[1]
    web = nginx(second)
    second.unplug()
    loses_quorum(second)
    crashes_and_is_started(scene, web)
    PIN.write([first, second], {"approvals": approvals})


@situation(hosts=["web-1", "web-2"], seconds=200, ci=True)
def pinned_hosts(scene, first, second):
    """The record of changes and the start are still there, and the old approvals obey today's rules."""
    answers, past = PIN.boot(scene, [first, second], "systemctl -q enable --now store blog")
    logs_starts(first, 1)
    for name in answers["approvals"]:
        wait_for(f"the failed check of {name}", lambda name=name: first.succeeds(f"hearten host show web-1 | grep ':{name}.service *fail '"), 150, pause=2)
    before = disk(first)
    refusal = answer_to(first, f"{past} {answers['approvals']['store']}").stdout
    if (answer := answer_to(first, f"{past} {answers['approvals']['blog']}")).returncode:
        raise Missed(answer.stdout)
    if not happens(lambda: scene.messages("^ops over: ", "blog", RECOVERY)):
        raise Missed(f"the typo is not undone: {scene.messages()}")
    if (changed := differences(before, disk(first))) != {"/etc/blog/main.conf"}:
        raise Harm(f"the old approvals have changed {sorted(changed)}")
    return refusal
