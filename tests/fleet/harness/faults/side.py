"""Plays a plan on copies of the saved disks, and returns facts. A round has one side with the agent, and a twin without."""

import json
import subprocess
import time
from pathlib import Path

from ..system import Wrong, wait_for
from . import actions, agent, facts, stand_ins
from .clients import EVERY, Clients
from .hosts import PROCESSORS, StackHost, lift_limits, limit_processors
from .plan import Plan
from .site import Site
from .stack import Stack
from .world import boot, journal

# Each side is watched this long after the event. While clients fail, the agent gets more time for a message.
WATCHED, WATCHED_MAX = 75, 150
# The time for a question after the first message, and for the repair after an approval.
ASKS_WITHIN, RESTORES_WITHIN = 30, 60
# A crash loop must not take the processors of other rounds.
SHARE_MAX = 0.35


def watch(fleet, clients, guard, seconds):
    """Approves the first question, and returns that approval when nothing more is to be expected."""
    began, approval = time.time(), None
    while True:
        time.sleep(1)
        now, problems = time.time(), [(at, text) for at, is_over, text in fleet.provider.received if not is_over]
        if guard and not approval and (command := next(filter(None, (guard.question_in(text) for _, text in problems)), None)):
            approval = {"at": now, "command": command, "answer": guard.approve(command)}
        if not guard or clients.are_served(now - 4 * EVERY):
            end = approval["at"] + 5 * EVERY if approval else 0
        elif approval:
            end = approval["at"] + RESTORES_WITHIN * seconds / WATCHED
        else:
            end = problems[0][0] + ASKS_WITHIN * seconds / WATCHED if problems else began + WATCHED_MAX * seconds / WATCHED
        if now >= max(end, began + seconds):
            return approval


def state_of(host):
    running = facts.processes(host)
    # Only their programs tell containers apart.
    units = {one.role if one.unit == "container" else one.unit: one.pid for one in reversed(running) if not one.role.startswith("container: a child")}
    return {"units": units, "roles": sorted({one.role for one in running if not one.is_suspended})}


def play(fleet, order, ready):
    plan, hosts = Plan.of(json.loads(Path(order["plan"]).read_text())), list(fleet.hosts.values())
    site = Site(Stack(order["stack"]), order["number"], hosts)
    guard = order["guard"] and (agent.Agent(fleet) if order["guard"] == "hearten" else stand_ins.ALL[order["guard"]](fleet, site))
    for host in hosts:
        host.insert(order["layers"], order["disks"])
        if not isinstance(guard, agent.Agent):
            agent.remove(host)
    boot(hosts)
    clients = Clients(site)
    wait_for("the first answer", lambda: any(not error for visits in clients.visits.values() for _, error in visits), 150)
    ready()
    clients.wait_until_served()
    if guard:
        guard.wait_until_ready()
    if plan.work:
        if errors := actions.play(plan.work, fleet, clients):
            raise Wrong(f"the ordinary work has failed: {errors[0]}")
        clients.wait_until_served()
        time.sleep(plan.pause)
    before = {host.name: (facts.stamps(host), state_of(host)) for host in hosts}
    clients.wait_until_served(30)
    if plan.is_busy:
        actions.make_busy(fleet.hosts[plan.event.actions[0].host])
    began = time.time()
    refusals = actions.play(plan.event, fleet, clients)
    done = time.time()
    if PROCESSORS.is_dir() and not plan.is_busy:
        for host in hosts:
            limit_processors(host.cgroup(), SHARE_MAX)
    if guard:
        guard.learn_of(plan)
    approval = watch(fleet, clients, guard, order["seconds"])
    ended, messages = time.time(), fleet.provider.received[:]
    lift_limits(fleet.cgroup)
    after = {host.name: {"before": before[host.name][1], "after": state_of(host),
                         "changes": facts.changes(host, before[host.name][0], facts.stamps(host))} for host in hosts}
    clients.stop()
    for host in hosts:
        after[host.name]["passwords"] = facts.passwords_on(host, order["passwords"]) if len(hosts) > 1 else {}
    if isinstance(guard, agent.Agent):
        Path(order["decisions"]).write_text(json.dumps({host.name: agent.decisions(host) for host in hosts}))
    return {"began": began, "done": done, "ended": ended, "refusals": refusals, "messages": messages, "approval": approval, "hosts": after,
            "visits": {name: [visit for visit in visits if began <= visit[0] <= ended] for name, visits in clients.visits.items()},
            "lost": clients.lost_records(began - EVERY)}


def main(fleet_of, order, ready):
    fleet = fleet_of(Stack(order["stack"]).hosts, {}, kind=StackHost)
    try:
        found = play(fleet, order, ready)
    except (Wrong, subprocess.TimeoutExpired, ProcessLookupError) as error:
        found = {"void": str(error)}
    if order["guard"] or "void" in found:
        found["journals"] = {name: journal(host) for name, host in fleet.hosts.items()}
    return found
