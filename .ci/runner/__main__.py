"""Runs the checks that must pass before a change is merged. As root, it also installs Debian's packages for them."""

import argparse
import json
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

from . import report, steps
from .execution import Run
from .sources import CACHE

RUNS_KEPT = 10


def folder_for_logs() -> Path:
    """It is outside the clone, which may be gone when someone wants to read them."""
    parent = CACHE / "logs"
    parent.mkdir(parents=True, exist_ok=True)
    for old in sorted(parent.glob("run-*"), reverse=True)[RUNS_KEPT - 1:]:
        shutil.rmtree(old)
    return Path(tempfile.mkdtemp(prefix=time.strftime("run-%Y%m%d-%H%M%S-"), dir=parent))


def main() -> int:
    parser = argparse.ArgumentParser(prog=".ci/run", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME",
                        help="a step, a part or `all`; these run even if their inputs have not changed")
    parser.add_argument("--list", action="store_true", help="print which steps would run, and run none")
    parser.add_argument("--json", action="store_true", help="like --list, as JSON")
    options = parser.parse_args()
    plan = steps.plan(set(options.names))
    if options.json:
        print(json.dumps([vars(step) | {"left_out": plan.left_out.get(step.name)} for step in plan.steps], indent=2))
        return 0
    if options.list:
        for step in plan.steps:
            print(f"{step.name:<22}{step.part:<11}{plan.left_out.get(step.name, 'runs')}")
        return 0
    run = Run(plan, folder_for_logs())
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, run.interrupt)
    try:
        run.complete()
    finally:
        run.stop()
    print(*report.lines(run), sep="\n")
    return 0 if all(run.has_passed(step.name) or step.name in plan.left_out for step in plan.steps) else 1


sys.exit(main())
