"""The end of a run: the times of the steps, the slowest tests, and last the failures."""

import re
import time
from collections.abc import Iterator
from pathlib import Path

from .execution import Attempt, Run
from .steps import FILE

SLOWEST = 20
OUTPUT_LINES, LOG_LINES, FOLDERS_MAX = 60, 12, 3
TIMES = [
    re.compile(r"(?m)^test (?P<name>\S+).* \.\.\. \w+ <(?P<seconds>[\d.]+)s>$"),
    # A situation of the fleet.
    re.compile(r"(?m)^(?:[ \d]+ s [ \d/]+)?(?:right|WRONG|harm|missed|false alarm|setup) +(?P<name>[^\s:]+).* \((?P<seconds>\d+) s\)$"),
]
COUNTS = re.compile(r"(?m)^test result: \w+\. (\d+) passed; (\d+) failed")
FAILED_TEST = re.compile(r"(?ms)^---- .*? ----$.*?(?=^---- |^failures:$)")
STACK_FRAME = re.compile(r"(?m)^ +(\d+: [<\w]\S*(::.*| as .*)?|at \S+:\d+(:\d+)?)\n")
KEPT_LOGS = re.compile(r"The logs are in (/.+)\.$", re.MULTILINE)


def times(run: Run) -> Iterator[str]:
    yield f"\n{'STEP':<22}{'SECONDS':>8}{'BUDGET':>8}  RESULT"
    over = []
    for step in run.plan.steps:
        if attempt := run.attempts.get(step.name):
            yield f"{step.name:<22}{attempt.seconds:8.0f}{step.budget_seconds:8}  {'passed' if attempt.passed else 'FAILED'}"
            over += [step.name] * (attempt.seconds > step.budget_seconds)
        else:
            reason = run.plan.left_out.get(step.name, "an earlier step has failed")
            yield f"{step.name:<22}{'-':>8}{step.budget_seconds:8}  not run: {reason}"
    total = time.monotonic() - run.began
    yield f"{'the whole run':<22}{total:8.0f}{run.plan.budget_seconds:8}"
    over += ["the whole run"] * (total > run.plan.budget_seconds)
    if over:
        yield f"\nOver the budget in {FILE}: {', '.join(over)}. That is no failure."


def tests(run: Run) -> Iterator[str]:
    outputs = {name: attempt.output() for name, attempt in run.attempts.items()}
    timed = [(float(found["seconds"]), step, found["name"])
             for step, output in outputs.items() for pattern in TIMES for found in pattern.finditer(output)]
    if timed:
        yield "\nThe slowest tests:"
        yield from (f"{seconds:5.0f} s  {step:<18}{name}" for seconds, step, name in sorted(timed, reverse=True)[:SLOWEST])
    if counts := COUNTS.findall("\n".join(outputs.values())):
        yield f"\nRust: {sum(int(one[0]) for one in counts)} passed, {sum(int(one[1]) for one in counts)} failed"


def tail(text: str, count: int) -> list[str]:
    return [line[:1000] for line in text.splitlines()[-count:]]


def failure(attempt: Attempt) -> Iterator[str]:
    output = STACK_FRAME.sub("", attempt.output())
    for folder in KEPT_LOGS.findall(output)[:FOLDERS_MAX]:
        for log in sorted(filter(Path.is_file, Path(folder).glob("*"))):
            yield f"\n-- the end of {log}"
            yield from tail(log.read_text(errors="replace"), LOG_LINES)
    yield f"\n== {attempt.step.name} FAILED. Repeat it with `.ci/run {attempt.step.name}`. From {attempt.log}:"
    failed_tests = FAILED_TEST.findall(output)
    yield from tail(output, LOG_LINES if failed_tests else OUTPUT_LINES)
    for test in failed_tests:
        # The name and the error come first, and the cause of the error last.
        start = test.splitlines()[:LOG_LINES]
        yield from start + tail(test.removeprefix("\n".join(start)), OUTPUT_LINES)


def lines(run: Run) -> Iterator[str]:
    yield from times(run)
    yield from tests(run)
    yield f"The output of each step is in {run.logs}."
    for attempt in run.attempts.values():
        if not attempt.passed:
            yield from failure(attempt)
