"""A mesh that has signed the recipes of release 0.2.0, which start stopped services."""

from ..system import Wrong, wait_for
from .databases import Postgres
from .scene import happens
from .situation import Harm, Missed, Topic

situation = Topic()
ADVICE = "discover --apply"
EDIT = "logger edited-by-the-admin"


@situation(hosts=["db-1"], needs_old=True, seconds=170)
def old_recipes(scene, host):
    """After an upgrade, one command replaces the old recipes. It keeps an edited one, and shows the difference."""
    def runbook(name):
        return host.run(f"hearten runbook show {name}")

    host.run(f"mount --bind {scene.old_binary} /usr/bin/hearten")
    scene.protect()
    scene.fleet.apply(runbook("nginx").replace("systemctl restart", f"{EDIT}; systemctl restart"))
    if EDIT not in runbook("nginx"):
        raise Wrong("the edit was not applied; --old must be release 0.2.0")
    host.run("umount --lazy /usr/bin/hearten; systemctl restart hearten")
    wait_for("the upgraded agent", scene.fleet.is_complete)

    server = Postgres(host)
    edited = runbook("nginx")
    unedited = {name: runbook(name) for name in [server.name.replace("@", "-"), "failed-units"]}
    for command in ["hearten status", "hearten doctor"]:
        if not happens(lambda command=command: ADVICE in host.attempt(command).stdout, 30):
            raise Missed(f"`{command}` doesn't advise `{ADVICE}`")
    printed = host.run(f"hearten {ADVICE}")
    if runbook("nginx") != edited:
        raise Harm("the edited runbook was changed")
    if EDIT not in printed:
        raise Missed(f"the difference of the edited runbook is not shown: {printed}")
    if kept := [name for name, text in unedited.items() if host.attempt(f"hearten runbook show {name}").stdout == text]:
        raise Missed(f"these runbooks were not replaced: {kept}")
    scene.wait_for_checks()
    server.stop()
    scene.leaves_alone(server)
