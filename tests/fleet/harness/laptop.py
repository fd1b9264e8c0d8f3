"""Runs a mesh of three stock hosts from a machine without an agent, as a user other than root."""

import json
import re
import shlex

from .documents import NOTIFIER
from .play import keep_logs
from .services import MISTAKE
from .system import Wrong, wait_for

HOSTS = ["web-1", "web-2", "web-3"]
DOCUMENTS = f"""{NOTIFIER}
[[check]]
name = "shop"
http = "http://127.0.0.1:8080/health"

[[check]]
name = "nginx"
unit = "nginx"

[[runbook]]
name = "restart-nginx"
on   = {{ check = "nginx" }}
step = [{{ name = "restart", run = "systemctl restart nginx" }}]

[[runbook]]
name = "greet"
on   = {{ operator = true }}
step = [{{ name = "greet", run = "echo hello" }}]

[[runbook]]
name = "stop-shop"
on   = {{ operator = true }}
step = [{{ name = "stop", run = "echo stopping; sleep 2; systemctl stop shop; echo stopped" }}]
"""


class Laptop:
    def __init__(self, host):
        self.host = host
        host.run("rm -rf /var/lib/hearten; useradd --create-home bob")

    @staticmethod
    def as_user(script):
        return f"runuser --login bob --command {shlex.quote(script)}"

    def expect(self, script, pattern="", code=0, **options):
        """Returns the output of a script, which must match and end with this code."""
        done = self.host.attempt(self.as_user(f"set -e; {script}"), **options)
        if done.returncode != code or not re.search(pattern, done.stdout, re.M | re.S):
            raise Wrong(f"laptop$ {script}\nended with {done.returncode}, not with {code} and {pattern!r}:\n{done.stdout}")
        return done.stdout

    def rows(self, command, rows):
        return json.loads(self.expect(f"hearten {command} --json 2>/dev/null"))[rows]

    def in_background(self, script):
        """For a command that takes longer than `Host.attempt` waits. Returns its output."""
        self.expect(f"rm -f code; (set +e; {script}; echo $? >code) >log 2>&1 &")
        wait_for(script, lambda: self.host.succeeds("test -s /home/bob/code"), 600, pause=1)
        return self.expect("cat log; exit $(cat code)")


def connect(fleet, laptop):
    key = laptop.expect("hearten operator key --create 2>/dev/null").strip()
    address = fleet.admin.run(f"hearten operator add bob {key} --role admin 2>/dev/null; hearten operator remote bob 2>/dev/null")
    laptop.expect(f"hearten connect {address.split()[-1]}", "connected to mesh prod")
    laptop.expect("cat >fleet.toml; hearten apply --check fleet.toml", r"^\+step .*systemctl stop shop", 9, input=DOCUMENTS)
    laptop.expect("hearten apply fleet.toml; hearten apply --check fleet.toml", "nothing would change")
    return "connected, and applied documents"


def without_leader(fleet, laptop):
    roles = fleet.roles()
    leader, other = fleet.hosts[roles["leader"]], roles["other"]
    leader.unplug()
    laptop.expect(f"hearten host label {other} rack=7")
    laptop.expect("hearten check run shop --where rack=7", rf"^{other} +pass")
    laptop.expect("hearten check run shop --all", rf"^{leader.name} +not run.*passes on 2 of 3", 7)
    laptop.expect("hearten check show shop --period hour", rf"^{other} +·*▁")
    laptop.expect(f"hearten pause --host {other} --reason test; hearten unpause --host {other}")
    laptop.expect("hearten apply --check fleet.toml", "nothing would change")
    laptop.expect("hearten runbook run greet --where role=web --reason test", rf"^{leader.name} +skipped.*done on 2 of 3", 7)
    greeted = next(one["id"] for one in laptop.rows("incident list", "incidents") if one["runbook"] == "greet")
    laptop.expect(f"hearten incident follow {greeted}", r"\| hello")
    laptop.expect(f"hearten host rename {other} spare; hearten host rename spare {other}", f"spare is now {other}")
    leader.plug()
    wait_for("a complete mesh", fleet.is_complete)
    return f"labels, checks, charts, a runbook, a pause and a new name, while {leader.name} was unplugged"


def rolling_reboot(fleet, laptop):
    laptop.expect("hearten discover --with rolling --apply")
    fleet.wait_for_checks(HOSTS)
    wait_for("the end of all incidents", lambda: not laptop.rows("incident list --open", "incidents"))
    leader, boots = fleet.roles()["leader"], [fleet.hosts[name].boots for name in HOSTS]
    fleet.provider.notifications.clear()
    printed = laptop.in_background("hearten runbook run rolling-reboot --where role=web --reason 'a new kernel'")
    # On a busy machine, an election can come between the question above and the command.
    timeline = laptop.rows("incident show " + re.findall(r"INC-\d+", printed)[0], "timeline")
    assigner = next(line["by"] for line in timeline if line["event"] == "assigned")
    if not re.search(rf"\[3/3\] ({leader}|{assigner}): done.*done on 3 of 3 hosts", printed, re.S):
        raise Wrong(f"the leader {leader} was not the last of three:\n{printed}")
    if [fleet.hosts[name].boots - 1 for name in HOSTS] != boots:
        raise Wrong(f"not every host has rebooted once:\n{printed}")
    if problems := [line for line in fleet.provider.notifications if " problem: " in line]:
        raise Wrong(f"false alarms: {problems}")
    return f"3 hosts rebooted in turn without an alarm, the leader last"


def harmful_run(fleet, laptop):
    printed = laptop.expect("hearten runbook run stop-shop --all --reason test --recover-within 5s",
                            r'check "shop" does not pass again.*done on 0 of 3', 7)
    stopped = [name for name in HOSTS if not fleet.hosts[name].succeeds("systemctl is-active shop")]
    if len(stopped) != 1:
        raise Wrong(f"the shop is down on {stopped}:\n{printed}")
    fleet.hosts[stopped[0]].run("systemctl start shop")
    laptop.expect(f"hearten incident follow {re.search(r'INC-[0-9]+', printed)[0]}", r"\| stopping\n +\| stopped")
    return f"it stopped after {stopped[0]}"


def cause_at_night(fleet, laptop):
    fleet.hosts["web-2"].run(f"echo '{MISTAKE};' >>/etc/nginx/nginx.conf; systemctl stop nginx")
    # The check of its site can be the first to know the cause.
    pattern = rf"ops problem: ((nginx|localhost)[^:]* on web-2\b|web-2\b[^.]*nginx).*{MISTAKE}"
    return wait_for("a message with the cause", lambda: next(
        (line for line in fleet.provider.notifications if re.match(pattern, line)), None), 240, pause=1)


def removal(fleet, laptop):
    fleet.admin.run("hearten operator remove bob")
    laptop.expect("hearten host list", "revoked", 4)
    return "refused at once"


def main(fleet_of, order, ready):
    """Returns a name, whether it was right, and what happened, for each part."""
    fleet, results = fleet_of([*HOSTS, "laptop"], {}), []
    try:
        fleet.boot()
        laptop = Laptop(fleet.hosts.pop("laptop"))
        fleet.form_mesh()
        ready()
        for part in [connect, without_leader, harmful_run, rolling_reboot, cause_at_night, removal]:
            results.append([f"laptop: {part.__name__.replace('_', ' ')}", True, part(fleet, laptop)])
    except Wrong as wrong:
        results.append([order["name"], False, str(wrong)])
    keep_logs(fleet, order, order["name"], all(is_right for _, is_right, _ in results))
    return results
