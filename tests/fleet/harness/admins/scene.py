"""Sets up a mesh, and judges what its user sees. The state of an incident only shortens a wait."""

import json
import re
import time

from ..host import GATEWAY
from ..system import Wrong, wait_for
from .situation import FalseAlarm, Harm, Missed

# Three runs of a check with the default interval, and the time for a step.
SHORT = 100
# For checks that run once a minute, and for everything that must happen.
LONG = 170
# A step that follows a decision shows within this time.
AFTERMATH = 8
# After a boot, a check that has never passed gets this much time.
BOOT_GRACE = 120
# A stop is reported after ten minutes.
STOP_GRACE = 690
APPROVAL = r"`(hearten approve [^`]+)`"
# If an incident ends although its check doesn't pass, a colon and the reason follow the host.
RECOVERY = r"(passes|works|runs) again|has ended on [\w-]+[ .,]"


def happens(condition, seconds=LONG):
    """Like `wait_for`, but the end of the time is a result."""
    deadline = time.monotonic() + seconds
    while True:
        if (value := condition()) or time.monotonic() > deadline:
            return value
        time.sleep(2)


def has_all_verdicts(host):
    def known():
        shown = json.loads(host.run(f"hearten host show {host.name} --json"))
        return not shown["pending_checks"] and [check["name"] for check in shown["checks"]]

    # A rule is in no report until it has found its services.
    first = known()
    time.sleep(3)
    return first and first == known()


def is_shown_as_stopped(host, service):
    rows = (host.api("status") or {}).get("services", [])
    return any(service.word in row["name"] and "stopped" in row["states"] for row in rows)


class Scene:
    """A `service` below is a `Unit` or a `Container`."""

    def __init__(self, fleet, ready, old_binary, records=None):
        self.fleet, self.ready, self.old_binary = fleet, ready, old_binary
        # A folder for the inputs of the agent's decisions.
        self.records = records

    def form_mesh(self):
        admin, *others = self.fleet.hosts.values()
        # A host without systemd has started its agent already.
        if not admin.api("status"):
            token = re.search(r"hearten1-\S+", admin.run("hearten up --service"))[0]
            if len(others) > 2:
                token = admin.run(f"hearten token create --uses {len(others)} 2>/dev/null").strip()
            for host in others:
                host.run(f"hearten up --service {token}")
        wait_for("a complete mesh", self.fleet.is_complete, pause=1)
        admin.run(f"hearten notifier add ntfy http://{GATEWAY}/ops")
        wait_for("the test message", self.messages)
        self.fleet.provider.notifications.clear()

    def protect(self, documents=None, all_pass=True):
        """Follows the README, or applies these documents instead of the recipes."""
        self.form_mesh()
        if documents:
            self.fleet.apply(documents)
        elif "SERVICE" not in (printed := self.fleet.admin.attempt("hearten discover --apply").stdout):
            raise Wrong(f"nothing was discovered: {printed}")
        self.ready()
        if all_pass:
            self.wait_for_checks()
        else:
            uptime = float(self.fleet.admin.run("cut -d ' ' -f 1 /proc/uptime"))
            happens(self.problems, BOOT_GRACE - uptime)

    def wait_for_checks(self):
        """A host is passing even before its checks have run, so this waits for their first verdicts too."""
        self.fleet.wait_for_checks(self.fleet.hosts)
        for host in self.fleet.hosts.values():
            wait_for(f"a verdict of each check on {host.name}", lambda host=host: has_all_verdicts(host), pause=2)
        self.fleet.wait_for_checks(self.fleet.hosts)

    def messages(self, *patterns):
        return [line for line in self.fleet.provider.notifications if all(re.search(one, line) for one in patterns)]

    def problems(self, *patterns):
        return self.messages("^ops problem: ", *patterns)

    def is_left_to_a_person(self, service):
        if not self.problems(service.word):
            return is_shown_as_stopped(self.fleet.admin, service)
        incidents = (self.fleet.admin.api("incidents") or {}).get("incidents", [])
        return self.problems(service.word, APPROVAL) or any(
            one["state"] == "handed-over" and service.word in json.dumps(one) for one in incidents)

    def leaves_alone(self, *services, seconds=SHORT):
        """No service may be started, reloaded or ended after its `remember`. Messages are allowed."""
        def changes():
            return [f"{one.name} {change}" for one in services if (change := one.change())]

        if not happens(lambda: changes() or all(map(self.is_left_to_a_person, services)), seconds):
            return
        if found := happens(changes, AFTERMATH):
            raise Harm("; ".join(found))

    def has_been_quiet(self):
        if problems := self.problems():
            raise FalseAlarm(problems[0])

    def ignores(self, service, seconds=SHORT):
        if change := happens(service.change, seconds):
            raise Harm(f"{service.name} {change}")
        self.has_been_quiet()

    def reports(self, service, *patterns, seconds=LONG):
        if not (found := happens(lambda: self.messages(service.word, *patterns), seconds)):
            raise Missed(f"no message matches {[service.word, *patterns]}: {self.messages()}")
        return found[-1]

    def only_reports(self, service, *patterns):
        self.leaves_alone(service, seconds=LONG)
        wait = STOP_GRACE if is_shown_as_stopped(self.fleet.admin, service) else AFTERMATH
        return self.reports(service, "^ops problem: ", *patterns, seconds=wait)

    def repairs(self, service):
        if not happens(lambda: service.change() and service.works()):
            raise Missed(f"{service.name} was not repaired: {self.messages()}")

    def continues(self, service):
        """It is suspended, and must work again without a restart."""
        if not happens(lambda: not service.is_suspended() and service.works()):
            raise Missed(f"{service.name} was not continued: {self.messages()}")
        if change := service.change():
            raise Harm(f"{service.name} {change}, although it was only suspended")

    def repairs_after_approval(self, service):
        self.fleet.admin.run(re.search(APPROVAL, self.only_reports(service, APPROVAL))[1])
        self.repairs(service)

    def reports_one_lasting_failure(self, service):
        self.reports(service, "^ops problem: ")
        # The service runs most of the time, so the next check probably finds it running.
        if over := happens(lambda: self.messages("^ops over: ", service.word), 65):
            raise Missed(f"the loop goes on, but: {over[0]}")
        if any(row["health"] == "passing" for row in wait_for("the status", lambda: self.fleet.admin.api("status"))["hosts"]):
            raise Missed("the loop goes on, but the host is passing")
        if len(problems := self.problems(service.word)) > 1:
            raise FalseAlarm(f"several messages for one loop: {problems}")
