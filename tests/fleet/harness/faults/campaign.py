"""Plays many rounds side by side, as many as the machine can take."""

import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import shutil
import sys
import tempfile
import time
from pathlib import Path

from .. import image, sandbox
from ..system import Wrong, attempt, isolate, remove_cgroup, run, wait_for
from . import judge, latent, public, rivals
from .actions import BUSY_SHARE
from .ailments import JOB_SECONDS
from .clients import EVERY
from .generator import Generator
from .hosts import PROCESSORS, memory_cgroups
from .machine import FREE_SHARE, Machine
from .plan import FIRST_STRICT_SEED, SEEDS_PER_SITE, Condition, Plan
from .rounds import Round
from .shortages.events import Events, Shortage
from .shortages.guards import rivals_for
from .site import Site
from .stack import AILING
from .visits import LAST_SECONDS, failing
from .watching import WATCHED

# The seconds between two starts, so that the load shows the first.
STARTS_EVERY = 3
# So many rounds run even on a busy machine, and so many sites are set up before they are needed.
AT_ONCE_MIN, SITES_AHEAD = 2, 3
# The loops of a busy round start late, so the load can't tell whether another one fits. Each round has two sides.
BUSY_AT_ONCE = max(1, int((os.cpu_count() or 1) * (1 - FREE_SHARE) / (2 * BUSY_SHARE) - 0.5))
# A disk fills late, and is in memory. So the free memory can't tell whether another round fits. It needs up to 7 GB.
SHORTAGES_AT_ONCE = max(1, min(os.cpu_count() or 1, os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // (10 << 30)))
# For a void round, and for a site that could not be set up.
ATTEMPTS = 2


def site_number(seed):
    return seed // SEEDS_PER_SITE


def stack_of(seed, stacks):
    """The ailing stacks join the others only for strict seeds, and then have every second site."""
    number, ailing = site_number(seed), [one for one in stacks if one.name.startswith(AILING)]
    others = [one for one in stacks if one not in ailing]
    if ailing and others and seed >= FIRST_STRICT_SEED:
        stacks, number = others if number % 2 else ailing, number // 2
    else:
        stacks = others or ailing
    return stacks[number % len(stacks)]


@contextlib.contextmanager
def workplace(binary):
    """Moves this process into its own namespaces, and yields a folder in memory. It has a layer with the binary."""
    with tempfile.TemporaryDirectory(prefix="hearten-faults-") as name:
        folder = Path(name, "image")
        folder.mkdir()
        isolate()
        run("mount", "-t", "tmpfs", "none", folder)
        try:
            run("install", "-D", binary, folder / "agent/usr/bin/hearten")
            yield folder
        finally:
            run("umount", "--recursive", folder)
            remove_cgroup(image.cgroup(folder))
            for limits in filter(Path.exists, [top / image.cgroup(folder) for top in (PROCESSORS, memory_cgroups())]):
                wait_for("the end of the hosts", lambda limits=limits: attempt("find", limits, "-type", "d", "-delete").returncode == 0)


@dataclasses.dataclass(frozen=True)
class Conditions:
    """Each holds in every round if it is set, and otherwise in some."""

    is_busy: bool = False
    is_after_work: bool = False
    condition: Condition | None = None
    has_rivals: bool = False
    is_latent: bool = False
    is_of_changes: bool = False
    is_of_shortages: bool = False
    # The name of a shortage or of a look-alike.
    event: str | None = None

    def flags(self) -> str:
        flags = " --busy" * self.is_busy + " --after-work" * self.is_after_work + " --rivals" * self.has_rivals + " --latent" * self.is_latent
        flags += " --shortages" * self.is_of_shortages + f" --event {self.event}" * bool(self.event)
        return flags + " --changes" * self.is_of_changes + f" --condition {self.condition}" * bool(self.condition)


def with_load(played: Round, machine: Machine) -> Round:
    if not played.void:
        times = [(side["began"], side["ended"]) for side in (played.side, played.twin)]
        played.load, played.idle = max(machine.load(*one) for one in times), min(machine.idle(*one) for one in times)
    return played


class Installation:
    """The saved disks of a site, from which its rounds start."""

    def __init__(self, folder, stack, layers, number, conditions=None):
        self.folder, self.stack, self.number, self.conditions = folder, stack, number, conditions or Conditions()
        self.disks = folder / f"{stack.name}-{number}"
        self.order = {"stack": str(stack.path), "number": number, "disks": str(self.disks), "layers": [str(folder / "agent"), *map(str, layers)]}
        self.world = None

    def call(self, module, **order):
        try:
            return sandbox.call(f"faults.{'shortages.' * self.conditions.is_of_shortages}{module}", self.folder, self.order | order)
        except Wrong as wrong:
            return {"void": str(wrong)}

    def prepare(self, has_agent=True):
        for _ in range(ATTEMPTS):
            if self.disks.exists():
                shutil.rmtree(self.disks)
            self.world = self.call("world", has_agent=has_agent)
            if "void" not in self.world:
                return

    def side(self, plan, guard, seconds=WATCHED, decisions=None, reboots=False):
        # An argument of a program can't be long.
        with tempfile.NamedTemporaryFile("w", dir=self.folder) as file:
            json.dump({"plan": dataclasses.asdict(plan), "surveys": self.world.get("hosts")}, file)
            file.flush()
            return self.call("side", plan=file.name, guard=guard, seconds=seconds, decisions=str(decisions), reboots=reboots,
                             passwords=self.world.get("passwords"))

    def play_latent(self, played, plan, decisions):
        """The agent only gets a change that the clients of the twin have not noticed."""
        played.plan, played.twin = dataclasses.asdict(plan), self.side(plan, None, latent.TWIN_SECONDS, reboots=True)
        if not played.void and not failing(played.twin):
            played.side = self.side(plan, "hearten", latent.WARNS_WITHIN, decisions)
        return played

    def play_sides(self, played: Round, plan: Plan, rival_names: list[str], seconds: int = WATCHED, decisions: Path | None = None) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            twin = pool.submit(self.side, plan, None, seconds)
            others = {name: pool.submit(self.side, plan, name, seconds) for name in rival_names if self.conditions.has_rivals}
            played.plan, played.side, played.twin = dataclasses.asdict(plan), self.side(plan, "hearten", seconds, decisions), twin.result()
            played.rivals = {name: side.result() for name, side in others.items()}

    def play(self, played, machine, decisions):
        played.world = self.world
        if played.void:
            return played
        site = Site(self.stack, self.number)
        if self.conditions.is_of_shortages:
            plan = Events(played.seed, site, self.world).plan(self.conditions.event)
            self.play_sides(played, plan, rivals_for(Shortage(**plan.shortage)))
            return with_load(played, machine)
        if self.conditions.is_latent:
            return self.play_latent(played, latent.LatentGenerator(played.seed, site, self.world).plan(), decisions)
        generator = Generator(played.seed, site, self.world)
        choose = generator.plan_of_change if self.conditions.is_of_changes else generator.plan
        plan = public.plan(played.seed, site) or choose(self.conditions.is_after_work)
        plan = dataclasses.replace(plan, is_busy=plan.is_busy or self.conditions.is_busy, condition=self.conditions.condition or plan.condition)
        # A job must end. So must the stop of a deadlocked server, which systemd only kills after 90 seconds.
        seconds = JOB_SECONDS + LAST_SECONDS + EVERY * 2 if self.stack.bugs else WATCHED
        self.play_sides(played, plan, list(rivals.ALL) * bool(self.stack.bugs), seconds, decisions)
        if not played.void and judge.truth_of(plan, played.twin) == "harmless" and judge.warnings_of_next_start(plan, played.side):
            rebooted = self.side(dataclasses.replace(plan, condition=Condition.NONE), None, seconds=1, reboots=True)
            played.twin |= {key: rebooted[key] for key in ("survives_reboot", "void") if key in rebooted}
        return with_load(played, machine)


def play_all(binary, wanted, results, conditions):
    """`wanted` has the seed, the stack and the command of each round. Yields each round when it is over."""
    if os.geteuid() != 0:
        raise Wrong("the hosts need root")
    if missing := [name for name in ("systemd-nspawn", "debootstrap", "ip", "pgrep", "zstd") if not shutil.which(name)]:
        raise Wrong(f"{', '.join(missing)} can't be found; install systemd-container, debootstrap, iproute2, procps and zstd")
    layers = {stack.name: stack.layers() for _, stack, _ in wanted}
    with workplace(binary) as folder:
        waiting = {Installation(folder, stack, layers[stack.name], number, conditions): collections.deque(group)
                   for (number, stack), group in itertools.groupby(wanted, lambda one: (site_number(one[0]), one[1]))}
        pool = concurrent.futures.ThreadPoolExecutor(len(wanted) + len(waiting) or 1)
        try:
            at_once_max = SHORTAGES_AT_ONCE if conditions.is_of_shortages else BUSY_AT_ONCE if conditions.is_busy else len(wanted)
            yield from schedule(waiting, pool, results, at_once_max)
        finally:
            sandbox.stop(pool)


def schedule(waiting, pool, results, at_once_max):
    machine, preparing, running, attempts = Machine(), {}, {}, collections.Counter()
    while waiting or running:
        for future in [future for future in running if future.done()]:
            site, played = running.pop(future), future.result()
            attempts[played.seed] += 1
            if played.void and played.plan and attempts[played.seed] < ATTEMPTS:
                print(f"Round {played.seed} is played again: {played.void}", file=sys.stderr, flush=True)
                waiting = {site: collections.deque()} | waiting
                waiting[site].append((played.seed, site.stack, played.command))
                continue
            if site not in waiting and site not in running.values() and site.disks.exists():
                shutil.rmtree(site.disks)
            yield played
        if machine.has_room() or len(running) + sum(not one.done() for one in preparing.values()) < AT_ONCE_MIN:
            if site := next((site for site in itertools.islice(waiting, SITES_AHEAD) if site not in preparing), None):
                print(f"Setting up {site.stack.name} ...", file=sys.stderr, flush=True)
                preparing[site] = pool.submit(site.prepare)
            elif len(running) < at_once_max and (site := next((site for site in waiting if site in preparing and preparing[site].done()), None)):
                preparing[site].result()
                seed, stack, command = waiting[site].popleft()
                if not waiting[site]:
                    del waiting[site]
                running[pool.submit(site.play, Round(seed, stack.name, command), machine, results.file(seed, stack.name, "decisions"))] = site
        time.sleep(STARTS_EVERY)
