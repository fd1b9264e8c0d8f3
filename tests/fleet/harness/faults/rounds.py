"""A round that was played, and the folder that keeps the rounds of a run."""

import dataclasses
import functools
import hashlib
import json
import shlex
import time
from pathlib import Path

from ..system import Wrong
from . import judge, latent, stack
from .machine import IDLE_MIN, WAITING_MAX
from .plan import SEEDS_PER_SITE, Plan
from .shortages import judge as shortage_judge
from .shortages.layout import Layout
from .site import Site

# The story of a side has so many of its losses. The file of the round has all.
LOSSES_MAX = 30


@dataclasses.dataclass
class Round:
    seed: int
    stack: str
    # The command that plays it again.
    command: str
    plan: dict | None = None
    world: dict = dataclasses.field(default_factory=dict)
    side: dict = dataclasses.field(default_factory=dict)
    twin: dict = dataclasses.field(default_factory=dict)
    load: float = 0
    idle: float = 0
    # The sides of other systems, by their names.
    rivals: dict = dataclasses.field(default_factory=dict)

    @property
    def void(self):
        """Why it doesn't count."""
        is_overloaded = self.idle < IDLE_MIN and self.load > WAITING_MAX
        overload = is_overloaded and f"the machine was overloaded, with {self.load} processes for each processor"
        parts = [self.world, self.side, self.twin, *self.rivals.values()]
        return next((part["void"] for part in parts if part.get("void")), overload or None)

    @functools.cached_property
    def verdict(self):
        return self.verdict_of(self.side)

    def verdict_of(self, side: dict) -> judge.Verdict:
        plan = Plan.of(self.plan)
        if plan.shortage:
            return shortage_judge.judge(plan, Layout(Site(stack.of_shortages(), self.seed // SEEDS_PER_SITE)), side, self.twin)
        return (latent if plan.is_latent else judge).judge(plan, self.world, side, self.twin)

    def verdicts(self):
        """Those of all systems."""
        return {"Hearten": self.verdict} | {name: self.verdict_of(side) for name, side in self.rivals.items()}

    def result(self):
        return "void" if self.void else ", ".join(self.verdict.faults()) or "right"

    def line(self):
        text = f"{self.seed:<6} {self.stack:<11} {'' if self.void else self.verdict.outcome or self.verdict.truth:<10}{self.result():<23} "
        text += " ".join((self.void or str(Plan.of(self.plan))).split())[:400]
        return text if self.result() == "right" else f"{text}\n{'':7}{self.command}"

    def summary(self):
        found = {"void": self.void} if self.void else {"event": str(Plan.of(self.plan)), **dataclasses.asdict(self.verdict)}
        return {"seed": self.seed, "stack": self.stack, "result": self.result(), **found, "command": self.command}

    def story(self):
        """What each side has seen, in the order of time."""
        lines = [self.line()]
        for title, side in [("With Hearten", self.side), ("Without", self.twin), *self.rivals.items()] * (not self.void):
            if not side:
                continue
            entries = [(at, f"{'over' if is_over else 'message'}: {text}") for at, is_over, text in side["messages"]]
            entries += [(at, f"risk: {text}") for at, text in side.get("risks", [])]
            entries += [(side["done"], f"the event has an error: {error}") for error in side["refusals"]]
            entries += [(one["at"], f"lost: {one['bytes']} bytes of {one['name']} ({one['kind']})") for one in side.get("losses", [])[:LOSSES_MAX]]
            again = side.get("again", {})
            approvals = [one for first in [side["approval"], again.get("approval")] if first for one in [first, *first.get("further", [])]]
            entries += [(one["at"], f"{one['command']}: {one['answer']}") for one in approvals]
            entries += [(at, text) for at, text in [(again.get("began"), "the event comes again"), (side.get("rebooted_at"), "reboot")] if at]
            for name, visits in side["visits"].items():
                entries += [(at, f"{name}: {error or 'works'}") for (at, error), (_, earlier) in zip(visits, [(0, ""), *visits], strict=False)
                            if bool(error) != bool(earlier)]
            entries.append((side["ended"], "end"))
            lines += [f"{title}:", *(f"{at - side['began']:6.0f} s  {text}" for at, text in sorted(entries))]
        if trial := self.side.get("trial"):
            lines += [f"Trial: exit code {trial.get('code')} after {trial.get('seconds')} s", *(f"    {line}" for line in trial["output"].splitlines()[-20:])]
        if "cure" in self.twin:
            lines += [f"Cure: {self.twin['cure']}", *(f"    {error}" for error in self.twin["errors_of_cures"])]
        if not self.void and getattr(self.verdict, "untrue", None):
            lines.append(f"Untrue: {self.verdict.untrue}")
        return "\n".join(lines + [f"Harm: {harm}" for harm in ([] if self.void else self.verdict.harm)]) + "\n"


def command(script, binary, seed, stack, folder):
    return shlex.join(map(str, [script, binary, "--seeds", seed, "--stack", stack, *(["--stacks", folder] if folder else [])]))


class Results:
    def __init__(self, folder):
        self.folder = Path(folder).resolve()

    def begin(self, binary):
        """A score must come from one program."""
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(binary, "rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        if (known := self.folder / "binary.sha256").exists() and known.read_text() != digest:
            raise Wrong(f"{self.folder} has rounds of another binary; name a new folder with --results")
        known.write_text(digest)

    def binary(self) -> str:
        """The digest of the program that has played its rounds."""
        return (self.folder / "binary.sha256").read_text()

    def file(self, seed, stack, ending):
        return self.folder / f"{seed}-{stack}.{ending}"

    def add(self, played):
        journals = played.side.pop("journals", {}) | {f"twin-{name}": text for name, text in played.twin.pop("journals", {}).items()}
        for rival, side in played.rivals.items():
            journals |= {f"{rival}-{name}": text for name, text in side.pop("journals", {}).items()}
        for name, text in (journals | played.world.get("journals", {})).items():
            self.file(played.seed, played.stack, f"{name}.journal").write_text(text)
        self.file(played.seed, played.stack, "txt").write_text(played.story())
        # The run may be killed at any time.
        (new := self.file(played.seed, played.stack, "new")).write_text(json.dumps(dataclasses.asdict(played)))
        new.rename(self.file(played.seed, played.stack, "round"))

    def add_time(self, began):
        with open(self.folder / "seconds", "a") as file:
            print(round(time.time() - began), file=file)

    def seconds(self):
        return sum(map(int, file.read_text().split())) if (file := self.folder / "seconds").exists() else 0

    def rounds(self):
        return sorted((Round(**json.loads(file.read_text())) for file in self.folder.glob("*.round")), key=lambda one: one.seed)
