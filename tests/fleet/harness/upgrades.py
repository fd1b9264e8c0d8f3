"""Upgrades one fleet while jobs check in on all hosts, and nginx is killed again and again."""

import json
import shutil
import sys
import threading
import time

from .system import Wrong, wait_for

DOCUMENTS = """
[[check]]
name = "nginx"
http = "http://127.0.0.1/health"
every = "1s"
flapping = false
where = { role = "db" }

[[runbook]]
name = "restart-nginx"
on = { check = "nginx" }
cooldown = "0s"
repeat = { within = "0s" }
step = [{ name = "restart", run = "systemctl reset-failed nginx; systemctl restart nginx", settle = "30s" }]
"""
ANSWERS = "curl -fs 127.0.0.1/health"
PING = "curl -fsS --max-time 20 -X POST '127.0.0.1:4328/ping/key/%s?create=1'"


class Load:
    def __init__(self, fleet):
        self.fleet, self.stopping = fleet, threading.Event()
        self.sent, self.accepted = dict.fromkeys(fleet.hosts, 0), dict.fromkeys(fleet.hosts, 0)
        self.kills, self.may_kill = 0, threading.Lock()
        self.threads = [threading.Thread(target=self.check_in, args=(host,), daemon=True) for host in fleet.hosts.values()]
        self.threads.append(threading.Thread(target=self.kill_nginx, daemon=True))
        for thread in self.threads:
            thread.start()

    def check_in(self, host):
        while not self.stopping.wait(0.3):
            self.sent[host.name] += 1
            self.accepted[host.name] += host.succeeds(PING % host.name)

    def kill_nginx(self):
        host = self.fleet.hosts["db-1"]
        while not self.stopping.wait(5):
            with self.may_kill:
                is_calm = (host.api("incidents?open=true") or {}).get("incidents") == []
                self.kills += is_calm and host.succeeds(f"{ANSWERS}; systemctl kill --signal KILL nginx")

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


def main(fleet_of, order, ready):
    fleet = fleet_of(["web-1", "web-2", "web-3", "db-1"], {})
    fleet.boot()
    fleet.form_mesh()
    fleet.apply(DOCUMENTS)
    # 0.1.0 has no recipes.
    if fleet.admin.succeeds("hearten discover --help"):
        fleet.admin.run("hearten discover --apply")
    ready()
    admin, load = fleet.admin, Load(fleet)
    before = admin.api("status")
    wait_for("a repair by the old release", lambda: any(one["closed_at"] for one in incidents(admin)))
    began = time.monotonic()
    for host in [admin] if order["way"] == "command" else fleet.hosts.values():
        shutil.copy(order["package"], host.folder / "root/root/new.deb")
        print(f"{order['way']}: upgrading from {host.name}", file=sys.stderr)
        if order["way"] == "command":
            # The command rolls back if a check begins to fail.
            with load.may_kill:
                wait_for("a running nginx", lambda: is_repaired(fleet))
                upgrade_by_command(host)
        else:
            host.run("dpkg --install new.deb")
        wait_for("a complete mesh", fleet.is_complete)
    took, kills = time.monotonic() - began, load.kills
    wait_for("a crash under the new release", lambda: load.kills > kills)
    load.stop()
    new = json.loads(admin.run("dpkg-deb --extract new.deb new; new/usr/bin/hearten debug release"))
    for host in fleet.hosts.values():
        wait_for(f"the new format on {host.name}", lambda: host.api("status")["format"] == new["newest_format"])
    wait_for("the last repair", lambda: is_repaired(fleet))
    check(admin, load, new["version"])
    renew_recipes(fleet)
    return (f"format {before['format']} to {new['newest_format']} in {took:.0f} s; all {sum(load.accepted.values())} accepted "
            f"pings of {sum(load.sent.values())} are stored; {load.kills} crashes of nginx are repaired")


def renew_recipes(fleet) -> None:
    """Follows the changelog. Afterward, the discovered services are still repaired."""
    admin, database = fleet.admin, fleet.hosts["db-1"]
    admin.run("new/usr/bin/hearten discover --apply")
    if "DANGER" in (printed := admin.run("new/usr/bin/hearten discover")):
        raise Wrong(f"old recipes are left: {printed}")
    wait_for("the new check", lambda: admin.succeeds("hearten host show db-1 | grep 'postgresql:postgresql@.* pass'"), pause=2)
    database.run("systemctl kill --signal KILL 'postgresql@*'")
    wait_for("its repair", lambda: any(one["runbook"] == "postgresql" and one["state"] == "resolved" for one in incidents(admin)))
    database.run("pg_isready")


def upgrade_by_command(host):
    """The old release runs the command. A unit has no time limit."""
    host.run("""dpkg-deb --extract new.deb new
        systemd-run --unit upgrade --remain-after-exit --uid root hearten upgrade /root/new/usr/bin/hearten""")
    is_running = "systemctl show --value --property SubState upgrade | grep -qx running"
    wait_for("the end of the upgrade", lambda: not host.succeeds(is_running), seconds=900, pause=1)
    host.run("journalctl --unit upgrade --output cat; systemctl is-active upgrade")


def is_repaired(fleet):
    return fleet.hosts["db-1"].succeeds(ANSWERS) and all(one["closed_at"] for one in incidents(fleet.admin))


def incidents(host):
    return host.api("incidents")["incidents"]


def check(admin, load, version):
    if versions := {row["version"] for row in admin.api("status")["hosts"]} - {version}:
        raise Wrong(f"some hosts still run {versions}")
    stored = {job["name"]: job["checkins"] for job in admin.api("jobs")["jobs"]}
    for name, accepted in load.accepted.items():
        if not 0 < accepted <= stored[name] <= load.sent[name]:
            raise Wrong(f"{name}: {load.sent[name]} pings were sent, {accepted} accepted and {stored[name]} stored")
    if others := [one for one in incidents(admin) if (one["runbook"], one["state"]) != ("restart-nginx", "resolved")]:
        raise Wrong(f"the upgrade has caused or left these incidents: {others}")
    admin.run("hearten audit verify")
