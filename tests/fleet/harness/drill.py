"""Lets `hearten drill` predict surprises of a real fleet, and then causes their faults."""

import json
import time

from .host import GATEWAY
from .play import keep_logs
from .system import Wrong, wait_for

ZONES = {"web-1": "a", "web-2": "a", "web-3": "b", "db-1": "c"}
DOCUMENTS = f"""
[[notifier]]
name = "ops"
kind = "ntfy"
url  = "http://{GATEWAY}/ops"

[[check]]
name  = "redis"
where = {{ role = "db" }}
unit  = "redis-server"

[[runbook]]
name = "restart-redis"
on   = {{ check = "redis" }}
step = [{{ name = "restart", run = "systemctl restart redis-server", by = "neighbor", where = {{ role = "db" }} }}]

[[check]]
name  = "nginx"
where = {{ role = "web" }}
unit  = "nginx"

[[runbook]]
name = "restart-nginx"
on   = {{ check = "nginx" }}
step = [{{ name = "restart", run = "systemctl restart nginx" }}]

[[runbook]]
name = "drain"
on   = {{ operator = true }}
step = [{{ name = "stop", run = "systemctl stop nginx" }}]
"""


def incident_of(host, runbook):
    return next((one for one in host.api("incidents")["incidents"] if one["runbook"] == runbook), {})


def fight(fleet):
    fleet.admin.run("hearten runbook run drain --host web-1 --reason test")
    wait_for("the restart of nginx", lambda: incident_of(fleet.admin, "restart-nginx").get("state") == "resolved", 150)
    fleet.admin.run("systemctl is-active nginx")


def held_back(fleet):
    fleet.hosts["db-1"].run("systemctl stop redis-server")
    explain = "hearten explain --check redis --host db-1; hearten incident list --json"
    wait_for("a step without a worker", lambda: "no-worker" in fleet.admin.attempt(explain).stdout
             or incident_of(fleet.admin, "restart-redis").get("state") == "handed-over", 150, pause=1)
    if incident_of(fleet.admin, "restart-redis")["attempts"] or fleet.hosts["db-1"].succeeds("redis-cli ping"):
        raise Wrong("redis was repaired")


def lost_quorum(fleet):
    for name in [name for name, zone in ZONES.items() if zone == "a"]:
        fleet.hosts[name].unplug()
    survivor = fleet.hosts["web-3"]
    wait_for("the end of the quorum", lambda: not survivor.api("status")["quorum"])
    survivor.run("systemctl stop nginx")
    wait_for("the failed check", lambda: any(
        row["name"] == "web-3" and row["health"] == "failing" for row in survivor.api("status")["hosts"]), 150)
    time.sleep(10)
    if survivor.succeeds("systemctl is-active nginx"):
        raise Wrong("nginx was repaired")


def main(fleet_of, order, ready):
    """Returns a name, whether it was right, and what happened, for each prediction."""
    fleet, results = fleet_of(list(ZONES), {name: {"zone": zone} for name, zone in ZONES.items()}), []
    try:
        fleet.boot()
        fleet.form_mesh()
        fleet.apply(DOCUMENTS)
        fleet.wait_for_checks(ZONES)
        ready()
        surprises = json.loads(fleet.admin.attempt("hearten drill --json 2>/dev/null").stdout)["surprises"]
        for cause, fault in [(fight, "stops nginx on web-1"), (held_back, '"redis" fails on db-1'), (lost_quorum, "zone a is lost")]:
            kind = cause.__name__.replace("_", "-")
            predicted = next((one for one in surprises if one["kind"] == kind and fault in one["fault"]), None)
            if not predicted:
                raise Wrong(f"the drill did not predict {kind}: {[one['fault'] for one in surprises]}")
            cause(fleet)
            results.append([f"drill: {predicted['fault']}", True, f"as predicted, {predicted['effect']}"])
    except Wrong as wrong:
        results.append([order["name"], False, str(wrong)])
    keep_logs(fleet, order, order["name"], all(is_right for _, is_right, _ in results))
    return results
