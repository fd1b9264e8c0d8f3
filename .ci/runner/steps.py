"""Reads `.ci/steps.toml`, and chooses the steps of a run."""

import hashlib
import sys
import tomllib
from dataclasses import dataclass, field

from .sources import CACHE, REPOSITORY, digests

FILE = ".ci/steps.toml"
# It has one empty file for each fingerprint with which a step has passed.
PASSED = CACHE / "passed"


@dataclass(frozen=True)
class Step:
    """The top of the file explains each key."""

    name: str
    run: str
    budget_seconds: int
    part: str = ""
    lane: str = "main"
    needs: list[str] = field(default_factory=list)
    after: list[str] = field(default_factory=list)
    inputs: list[str] = field(default_factory=list)
    on_request: bool = False
    tests: list[str] = field(default_factory=list)

    def fingerprint(self) -> str:
        files = {pattern: digests(REPOSITORY, pattern) for pattern in self.inputs}
        for pattern in (pattern for pattern, found in files.items() if not found):
            sys.exit(f"{FILE}: the input {pattern} of {self.name} matches no file. Name the place where that code is now.")
        return hashlib.sha256(repr((self.name, self.run, self.tests, files)).encode()).hexdigest()


@dataclass(frozen=True)
class Plan:
    budget_seconds: int
    steps: list[Step]
    # Why a step doesn't run, by its name.
    left_out: dict[str, str]


def read() -> tuple[int, list[Step]]:
    try:
        table = tomllib.loads((REPOSITORY / FILE).read_text(encoding="utf-8-sig"))
        budget, steps = table["budget_seconds"], [Step(name, **keys) for name, keys in table["step"].items()]
    except (ValueError, TypeError, KeyError) as error:
        sys.exit(f"{FILE}: {error!r}. The top of that file explains its keys.")
    for place, step in enumerate(steps):
        if unknown := {*step.needs, *step.after} - {earlier.name for earlier in steps[:place]}:
            sys.exit(f"{FILE}: {step.name} waits for {min(unknown)}. Name a step that stands above it.")
    return budget, steps


def reason_to_leave_out(step: Step, names: set[str]) -> str | None:
    if names:
        return None if names & {"all", step.name, step.part} else "not named"
    if step.on_request:
        return "only on request"
    if step.inputs and (PASSED / step.fingerprint()).exists():
        return "has passed with these inputs"
    return None


def plan(names: set[str]) -> Plan:
    budget, steps = read()
    known = {"all", *(step.name for step in steps), *(step.part for step in steps if step.part)}
    if unknown := names - known:
        print(f"There is no part or step {min(unknown)}. Choose from: {', '.join(sorted(known))}.", file=sys.stderr)
        sys.exit(2)
    left_out = {step.name: reason for step in steps if (reason := reason_to_leave_out(step, names))}
    for step in reversed(steps):
        if step.name not in left_out:
            for needed in step.needs:
                left_out.pop(needed, None)
    return Plan(budget, steps, left_out)
