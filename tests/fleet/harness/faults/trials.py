"""Carries out a whole event as one command of `hearten try`, and reads how that has ended."""

import shlex
import time
from pathlib import Path

from ..host import Host
from .actions import PATIENCE
from .plan import Event

# In memory, so that the judge finds none of these files.
FOLDER = "/run/trial"
# The seconds that a trial gets, and those in which its side is watched afterward, at least.
ENDS_WITHIN, AFTERMATH = 240, 45


def begin(event: Event, host: Host) -> None:
    """The trial goes on in the background. As without one, a failed action doesn't stop the next one."""
    host.run(f"mkdir -p {FOLDER}")
    lines = []
    for number, action in enumerate(event.actions):
        host.run(f"cat >{FOLDER}/{number}", input=action.input)
        lines.append(f"timeout {PATIENCE} sh -ec {shlex.quote(action.script)} <{FOLDER}/{number} || code=$?")
    host.run(f"cat >{FOLDER}/command", input="\n".join([*lines, f"date +%s.%N >{FOLDER}/done", "exit ${code:-0}"]))
    trial = f"hearten try -- sh {FOLDER}/command >{FOLDER}/output 2>&1; echo $? $(cat {FOLDER}/done) $(date +%s.%N) >{FOLDER}/end"
    host.run(f"setsid -f sh -c {shlex.quote(trial)} </dev/null >/dev/null 2>&1")


def wait(host: Host) -> float:
    """Returns how long it has waited for the end."""
    began = time.time()
    while time.time() < began + ENDS_WITHIN and not Path(f"/proc/{host.init}/root{FOLDER}/end").exists():
        time.sleep(1)
    return time.time() - began


def result(host: Host) -> dict:
    """`seconds` is the time from the end of the command to that of the trial. Both it and `code` are missing until then."""
    found: dict = {"output": host.attempt(f"cat {FOLDER}/output").stdout}
    if (end := host.attempt(f"cat {FOLDER}/end")).returncode == 0:
        code, *times = end.stdout.split()
        found |= {"code": int(code), "seconds": round(float(times[-1]) - float(times[0]))}
    return found
