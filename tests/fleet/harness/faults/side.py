"""Plays a plan on copies of the saved disks, and returns facts. A round has one side with the agent, and a twin without."""

import json
import shlex
import subprocess
import time
from pathlib import Path

from ..system import Wrong, wait_for
from . import actions, agent, facts, rivals, stand_ins, trials, valuables
from .clients import EVERY, RARELY, Clients
from .cures import Cures
from .hosts import StackHost, lift_limits
from .plan import Condition, Plan
from .site import Site
from .stack import Stack
from .visits import LAST_SECONDS, failing
from .watching import (
    RESTORES_WITHIN,
    await_warning,
    disturb,
    limit,
    looks_at_page,
    reboot,
    watch,
)
from .world import boot, journal


def state_of(host):
    running = facts.processes(host)
    # Only their programs tell containers apart.
    units = {one.role if one.unit == "container" else one.unit: one.pid for one in reversed(running) if not one.role.startswith("container: a child")}
    young = sorted(unit for unit, pid in units.items() if facts.age(pid) < LAST_SECONDS)
    return {"units": units, "young": young, "roles": sorted({one.role for one in running if not one.is_suspended})}


def spoiled(stakes, clients):
    """The losses that have happened."""
    return [loss for loss, is_whole in stakes.items() if not clients.site.host.succeeds(is_whole)] + ["an upload was cut"] * clients.is_upload_cut


def prepare(fleet, order, ready, plan):
    """Boots the hosts, and does the ordinary work. Returns the clients, the guard, and the paths on each saved disk."""
    hosts = list(fleet.hosts.values())
    site = Site(Stack(order["stack"]), order["number"], hosts)
    guard = order["guard"] and (agent.Agent(fleet) if order["guard"] == "hearten" else (stand_ins.ALL | rivals.ALL)[order["guard"]](fleet, site))
    for host in hosts:
        host.insert(order["layers"], order["disks"])
        if not isinstance(guard, agent.Agent):
            agent.remove(host)
    saved = {host.name: facts.stamps(host).keys() for host in hosts}
    if site.has_valuables:
        valuables.start_provider()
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
        if early := spoiled(plan.work.stakes, clients):
            raise Wrong(f"before the event, {early[0]}")
    return clients, guard, saved


def play_event(plan, fleet, clients, guard, seconds):
    """Returns what has happened until nothing more was to be expected."""
    host, began = fleet.hosts[plan.event.actions[0].host], time.time()
    if is_tried := plan.is_tried and isinstance(guard, agent.Agent):
        trials.begin(plan.event, host)
    found = {"began": began, "refusals": [] if is_tried else actions.play(plan.event, fleet, clients), "done": time.time()}
    if not plan.is_busy:
        limit(fleet.hosts.values())
    if guard:
        guard.learn_of(plan)
    if plan.condition in (Condition.RESTART, Condition.REBOOT):
        found["rebooted_at"] = disturb(plan, host, guard)
    if plan.is_latent:
        await_warning(fleet, clients, guard, seconds)
        return found | {"approval": None, "risks": fleet.provider.risks[:]}
    if is_tried:
        # A message only comes after the trial.
        seconds = max(trials.AFTERMATH, seconds - trials.wait(host))
    found["approval"] = watch(plan, fleet, clients, guard, began, seconds)
    return found | {"trial": trials.result(host)} if is_tried else found


def can_repeat(plan, fleet, clients):
    has_process = all(action.role in ("", *state_of(fleet.hosts[action.host])["roles"]) for action in plan.event.actions)
    return has_process and clients.are_steady()


def observe(plan, fleet, clients, guard, seconds):
    if plan.is_busy:
        actions.make_busy(fleet.hosts[plan.event.actions[0].host])
    if plan.condition == Condition.QUIET:
        clients.every = RARELY
        # So the event comes between two visits.
        time.sleep(RARELY / 2)
    found = play_event(plan, fleet, clients, guard, seconds)
    if plan.condition == Condition.AGAIN and can_repeat(plan, fleet, clients):
        found["again"] = play_event(plan, fleet, clients, guard, seconds)
    is_rare, clients.every = clients.every != EVERY, EVERY
    messages = fleet.provider.received[:]
    # The judge needs some visits in a row. They must not help the agent to notice.
    if is_rare:
        time.sleep(LAST_SECONDS + EVERY)
    elif clients.are_served() and not clients.are_steady():
        clients.become_steady(0)
    ended = time.time()
    visits = {name: [visit for visit in visits if found["began"] <= visit[0]] for name, visits in clients.visits.items()}
    return found | {"ended": ended, "visits": visits, "messages": messages if is_rare else fleet.provider.received[:]}


def losses(clients, found):
    """The lost records from before and after the event."""
    if (lost := clients.lost_records(found["ended"])) is None:
        return {"lost": None, "lost_later": None}
    earlier = [record for record in lost if clients.records[record] < found["began"] - EVERY]
    return {"lost": earlier, "lost_later": [record for record in lost if record not in earlier]}


def returned_passwords(plan, host):
    """The paths that have their revoked password again."""
    return [path for path, password in plan.event.revoked.items() if password in host.attempt(f"cat {shlex.quote(path)}").stdout]


def play(fleet, order, ready):
    given, hosts = json.loads(Path(order["plan"]).read_text()), list(fleet.hosts.values())
    plan = Plan.of(given["plan"])
    clients, guard, saved = prepare(fleet, order, ready, plan)
    stamps, states = ({host.name: read(host) for host in hosts} for read in (facts.stamps, state_of))
    cures = None if guard or plan.is_latent else Cures(plan, clients.site, clients, given["surveys"])
    clients.wait_until_served(30)
    with looks_at_page(plan, guard) as green:
        found = observe(plan, fleet, clients, guard, order["seconds"])
    lift_limits(fleet.cgroup)
    found |= {"green": green[:], "spoiled": spoiled(plan.event.stakes | (plan.work.stakes if plan.work else {}), clients)}

    def changes(host):
        return facts.changes(host, stamps[host.name], facts.stamps(host))

    found["hosts"] = {host.name: {"before": states[host.name], "after": state_of(host), "changes": changes(host),
                                  "new_in_this_boot": sorted(stamps[host.name].keys() - saved[host.name])} for host in hosts}
    for host in hosts:
        found["hosts"][host.name]["passwords"] = facts.passwords_on(host, order["passwords"]) if len(hosts) > 1 else {}
    found["returned"] = returned_passwords(plan, fleet.hosts[plan.event.actions[0].host])
    if isinstance(guard, agent.Agent):
        Path(order["decisions"]).write_text(json.dumps({host.name: agent.decisions(host) for host in hosts}))
    found |= losses(clients, found)
    if cures and failing(found):
        found |= {"cure": cures.find(), "errors_of_cures": cures.errors}
        found |= losses(clients, found) if found["lost"] is None else {}
        for host in hosts:
            found["hosts"][host.name]["changes_with_cure"] = changes(host)
    if order["reboots"] and not failing(found):
        reboot(host := fleet.hosts[plan.event.actions[0].host])
        found["survives_reboot"] = clients.become_steady(RESTORES_WITHIN)
        found["lost_by_reboot"] = sorted(states[host.name]["units"].keys() - state_of(host)["units"].keys())
    clients.stop()
    return found


def main(fleet_of, order, ready):
    fleet = fleet_of(Stack(order["stack"]).hosts, {}, kind=StackHost)
    try:
        found = play(fleet, order, ready)
    except (Wrong, subprocess.TimeoutExpired, ProcessLookupError) as error:
        found = {"void": str(error)}
    if order["guard"] or "void" in found:
        found["journals"] = {name: journal(host) for name, host in fleet.hosts.items()}
    return found
