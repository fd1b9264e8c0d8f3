"""Plays one situation on a new fleet."""

import json
import re
import time
import tomllib
from pathlib import Path

from . import documents, situations
from .outcome import Judge, listing
from .system import Wrong, folder_for_logs, run, wait_for

# After the right outcome, nothing more may happen for this many seconds.
STAYS = 6


def checked_hosts(text, fleet):
    """The hosts that run a check of the documents."""
    checks = [check for check in tomllib.loads(text).get("check", []) if not check.keys() & {"job", "alert"}]
    return [
        name for name in fleet.hosts
        if any(check.get("where", {}).items() <= fleet.labels_of(name).items() for check in checks)
    ]


def set_up(fleet, situation):
    fleet.boot()
    fleet.form_mesh()
    if situation["controllers"]:
        fleet.start_controllers()
    if "unreachable" in documents.assemble(situation, fleet):
        fleet.wait_for_pings()
    for action in situations.fill(situation["before"], fleet.roles()):
        act(fleet, action, situation["within"])
    text = documents.assemble(situation, fleet)
    fleet.apply(text)
    fleet.wait_for_checks(checked_hosts(text, fleet))


def play(fleet, situation):
    situation = situations.fill(situation, fleet.roles())
    for action in situation["do"]:
        act(fleet, action, situation["within"])
    Judge(fleet).expect({"stays": STAYS, **situation["right"]}, situation["within"])


def act(fleet, action, within):
    hosts = fleet.hosts
    match action:
        case {"on": names, "run": script}:
            for host in several(hosts, names):
                host.run(script)
        case {"on": name, "disk": script}:
            run("sh", "-ec", script, cwd=hosts[name].folder / "root")
        case {"on": name, "until": script}:
            wait_for(f"`{script}` on {name}", lambda: hosts[name].succeeds(script), within, pause=1)
        case {"expect": outcome}:
            Judge(fleet).expect(outcome, within)
        case {"notified": pattern}:
            lines = fleet.provider.notifications
            wait_for(f"the notification `{pattern}`", lambda: any(re.match(pattern, line) for line in lines), within)
        case {"unplug": name}:
            hosts[name].unplug()
        case {"plug": name}:
            hosts[name].plug()
        case {"power_off": names}:
            # Otherwise, the last hosts would see the first ones fail.
            for host in several(hosts, names):
                host.unplug()
            for host in several(hosts, names):
                host.power_off()
        case {"power_on": names}:
            for host in several(hosts, names):
                host.power_on()
            for host in several(hosts, names):
                host.wait_for_boot()
        case {"reboot": name}:
            reboot(hosts[name])
        case {"copy": name}:
            fleet.copy(hosts[name])
        case {"fail": command}:
            fleet.provider.failing.add(command)
        case _:
            raise Wrong(f"unknown action: {action}")


def several(hosts, names):
    return [hosts[name] for name in ([names] if isinstance(names, str) else names)]


def reboot(host):
    boots = host.boots
    host.run("systemd-run --quiet --no-block systemctl reboot")
    wait_for(f"the reboot of {host.name}", lambda: host.boots > boots)
    host.wait_for_boot()


def keep_logs(fleet, order, name, is_right):
    """Saves the logs of a failure, and all logs if the order has a folder for them."""
    if order["logs"] or not is_right:
        save_logs(fleet, Path(order["logs"], name) if order["logs"] else folder_for_logs(name))


def save_logs(fleet, folder):
    folder.mkdir(parents=True, exist_ok=True)
    for name, host in fleet.hosts.items():
        (folder / f"{name}.log").write_text(host.journal())
    (folder / "story").write_text(story(fleet))


def story(fleet):
    """What an operator can find out afterwards."""
    text = f"notified:{listing(fleet.provider.notifications)}\ncalls:{listing(fleet.provider.calls)}\n"
    if observer := fleet.observer():
        incidents = (observer.api("incidents?limit=20") or {"incidents": []})["incidents"]
        for command in ["status", *(f"incident explain {one['id']}" for one in reversed(incidents))]:
            text += f"\n{observer.name}# hearten {command}\n{observer.attempt(f'hearten {command}').stdout}"
    return text


def rehearse(fleet):
    """Replays the incidents with unchanged documents. Returns None if no host has a quorum."""
    if host := fleet.observer():
        empty = "[[host]]\nname = 'not-in-the-fleet'"
        return json.loads(host.run("cat >same.toml; hearten apply --rehearse 1d same.toml --json 2>error || { cat error; false; }", input=empty))
    return None


def main(fleet_of, order, ready):
    """Returns why the situation went wrong, if it did, and its rehearsal."""
    situation, start = order["situation"], time.monotonic()
    fleet = fleet_of(situation["hosts"], situation["labels"])
    stage = "while the fleet was set up: "
    try:
        set_up(fleet, situation)
        ready()
        stage = ""
        play(fleet, situation)
        stage = "in the rehearsal: "
        result = {"why": None, "rehearsal": rehearse(fleet) if order["rehearse"] else None}
    except Wrong as wrong:
        result = {"why": f"{stage}{wrong}"}
    keep_logs(fleet, order, situation["name"].replace("/", "."), result["why"] is None)
    return {**result, "seconds": round(time.monotonic() - start)}
