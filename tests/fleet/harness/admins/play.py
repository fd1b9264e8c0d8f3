"""Plays one situation on a new fleet, inside its sandbox."""

import os
import subprocess
import time
from pathlib import Path

from ..faults import agent, watch_corpus
from ..play import keep_logs
from ..system import Wrong, require
from . import (
    bad_changes,
    bad_day,
    bad_packages,
    broken_servers,
    containers,
    crashes,
    daily_use,
    databases,
    day,
    deploys,
    healing,
    idle_services,
    jobs,
    kept_data,
    large_mesh,
    lockouts,
    lone_hosts,
    looking,
    managers,
    mistaken_hosts,
    old_recipes,
    one_outage,
    other_tools,
    outages,
    passwords,
    pinned_guards,
    pinned_hosts,
    pinned_services,
    quiet_outages,
    risks,
    rollouts,
    safe_undo,
    service_pages,
    shortages,
    stops,
    trials,
    twins,
    way_back,
    whole_changes,
    working,
)
from .engine_host import EngineHost
from .scene import Scene
from .situation import Finding, Skipped

TOPICS = [stops, databases, working, crashes, jobs, containers, outages, broken_servers, way_back, deploys, safe_undo, passwords, looking, mistaken_hosts,
          managers, idle_services, quiet_outages, pinned_hosts, lone_hosts, large_mesh, twins, other_tools, old_recipes, day,
          bad_changes, bad_packages, lockouts, rollouts, daily_use, pinned_guards, kept_data, one_outage, healing, whole_changes, risks,
          service_pages, pinned_services, bad_day, trials, shortages]
SITUATIONS = {one.name: one for topic in TOPICS for one in topic.situation}


def boot(fleet, situation, order):
    if situation.needs_old and not order["old"]:
        raise Skipped("it needs --old BINARY")
    for package in situation.packages:
        require(package)
    if situation.needs_cgroup2:
        os.environ["SYSTEMD_NSPAWN_UNIFIED_HIERARCHY"] = "1"
    if situation.engine:
        EngineHost(fleet, situation.engine).boot()
    else:
        fleet.boot()
    for host in fleet.hosts.values():
        for package in situation.downloads:
            host.run(f"dpkg-deb --fsys-tarfile {order['shared']}/{package}_*.deb | tar -x --keep-directory-symlink -C /")


def main(fleet_of, order, ready):
    """Returns the result and its details."""
    situation, start = SITUATIONS[order["name"]], time.monotonic()
    fleet = fleet_of(situation.hosts, {})
    scene = Scene(fleet, ready, order["old"], order["records"])
    try:
        boot(fleet, situation, order)
        recorded = list(fleet.hosts.values()) if scene.records and not situation.engine else []
        for host in recorded:
            agent.record_decisions(host)
        remark = situation.play(scene, *fleet.hosts.values())
        if recorded:
            line = watch_corpus.entry_of_situation(situation.name, {host.name: agent.decisions(host) for host in recorded})
            Path(scene.records, f"{situation.name}.watch").write_text(line or "")
        result, details = "right", f"messages: {len(scene.messages())} {remark or ''}"
    except Finding as finding:
        result, details = finding.result, str(finding)
    except (Wrong, subprocess.TimeoutExpired) as error:
        result, details = "setup", str(error)
    keep_logs(fleet, order, situation.name, result in ("right", "skipped"))
    return result, f"{' '.join(details.split())} ({time.monotonic() - start:.0f} s)"
