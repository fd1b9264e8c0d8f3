"""Plays a shortage on a copy of the saved disk, and returns facts."""

import concurrent.futures
import contextlib
import json
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from ...fleet import Fleet
from ...system import Wrong
from .. import actions, agent, facts
from ..clients import Clients
from ..plan import Plan
from ..site import Site
from ..stack import Stack
from ..world import boot, journal
from . import guards
from .events import Shortage
from .host import LimitedHost
from .inventory import Inventory
from .layout import FINISHED, Layout
from .outside import FIRST_BYTES, Outside
from .traffic import Traffic
from .world import BUSYBOX

# The inventory looks this often. On a disk with many files, it takes at most a tenth of the time.
LOOKS_EVERY, LOOKING_SHARE = 2, 0.1
# A person answers so many questions. The last repair gets this long, even if the round would be over.
APPROVALS_MAX, RESTORES_WITHIN = 3, 45


@contextlib.contextmanager
def taking_inventory(host: LimitedHost, data: list[str]) -> Iterator[Inventory]:
    def look(is_whole: bool = False) -> None:
        inventory.look([one.pid for one in facts.processes(host)], is_whole)

    def keep_looking() -> None:
        pause: float = LOOKS_EVERY
        while not over.wait(pause):
            began = time.thread_time()
            look()
            pause = max(LOOKS_EVERY, (time.thread_time() - began) / LOOKING_SHARE)

    inventory, over = Inventory(host.file("/"), data), threading.Event()
    look(is_whole=True)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        looking = pool.submit(keep_looking)
        try:
            yield inventory
        finally:
            over.set()
        looking.result()
    look(is_whole=True)


def watch(fleet: Fleet, guard: guards.NoGuard, began: float, seconds: int) -> dict[str, Any]:
    """A person also answers a question that has woken no one."""
    host, end = fleet.admin, began + seconds
    approvals: list[dict[str, Any]] = []
    least = host.room()
    while time.time() < end:
        time.sleep(1)
        guard.tick(time.time() - began)
        least = {name: min(least[name], left) for name, left in host.room().items()}
        for at, *_, text in fleet.provider.received + fleet.provider.risks:
            if at >= began and len(approvals) < APPROVALS_MAX and (approval := guard.answer(text, [one["command"] for one in approvals])):
                approvals.append(approval)
                end = max(end, min(time.time(), began + seconds) + RESTORES_WITHIN)
    return {"approval": approvals[0] | {"further": approvals[1:]} if approvals else None, "least_room": least, "room": host.room()}


def services(host: LimitedHost) -> dict[str, int]:
    """The oldest process of each service."""
    return {unit: pid for unit, pid in facts.units(host).items() if unit.endswith(".service") and not unit.startswith(("systemd-", "hearten"))}


def play(fleet: Fleet, order: dict[str, Any], ready: Callable[[], None]) -> dict[str, Any]:
    plan, host = Plan.of(json.loads(Path(order["plan"]).read_text())["plan"]), fleet.admin
    shortage, site = Shortage(**plan.shortage), Site(Stack(order["stack"]), order["number"], [host])
    layout, guard = Layout(site), guards.ALL[order["guard"]](fleet, shortage)
    host.restore(order["layers"], layout, order["disks"])
    if not isinstance(guard, guards.Hearten):
        # The files of the agent stay, so that both disks are equally full.
        host.file(agent.ENABLED).unlink(missing_ok=True)
    outside = Outside(host.file(BUSYBOX), shortage.image_bytes or FIRST_BYTES)
    boot([host])
    ready()
    clients = Clients(site)
    clients.wait_until_served()
    host.run(shortage.preparation)
    standing = guard.begin()
    clients.wait_until_served(30)
    with taking_inventory(host, [*shortage.data, layout.receipts, layout.archive]) as inventory:
        before, began = services(host), time.time()
        outside.takes_wal = not shortage.refuses_wal
        traffic = shortage.traffic and Traffic(site, shortage.traffic)
        if errors := actions.play(plan.event, fleet, clients):
            raise Wrong(f"the event has failed: {errors[0]}")
        found = watch(fleet, guard, began, shortage.seconds)
        found |= {"ended": time.time(), "before": before, "after": services(host), "kills": host.kills(), "is_finished": host.succeeds(f"test -e {FINISHED}"),
                  "messages": fleet.provider.received[:], "risks": fleet.provider.risks[:]}
        visits = clients.visits | ({"crowd": traffic.visits()} if traffic and traffic.order["is_crowd"] else {})
        found["visits"] = {name: [visit for visit in some if began <= visit[0]] for name, some in visits.items()}
    if traffic:
        traffic.over.set()
    clients.stop()
    return found | {"began": began, "done": began, "refusals": [], "standing": standing, "losses": inventory.losses,
                    "lost": clients.lost_records(found["ended"]), "explanations": guard.explanations()}


def main(fleet_of: Callable[..., Fleet], order: dict[str, Any], ready: Callable[[], None]) -> dict[str, Any]:
    fleet = fleet_of(Stack(order["stack"]).hosts, {}, kind=LimitedHost)
    try:
        found = play(fleet, order, ready)
    except (Wrong, subprocess.TimeoutExpired) as error:
        found = {"void": str(error)}
    # A runaway service writes very long lines.
    return found | {"journals": {fleet.admin.name: "".join(f"{line[:600]}\n" for line in journal(fleet.admin).splitlines())}}
