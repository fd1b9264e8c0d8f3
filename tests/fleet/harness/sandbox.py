"""Runs the `main` of a module in its own mount, network and process namespaces.

When this process ends, the kernel removes all hosts, links and mounts of its fleet.
"""

import importlib
import itertools
import json
import os
import subprocess
import sys
import threading
from pathlib import Path

from . import host_budget
from .fleet import Fleet
from .play import save_logs
from .system import FLEET, Wrong, folder_for_logs

# A boot takes most of a fleet's processor time. More boots at once would starve the running fleets.
BOOTING = threading.Semaphore(2 * os.cpu_count())
NUMBERS = itertools.count(1)
READY = "ready\n"
STOPPING = threading.Event()
CHILDREN = []


def call(module, image, order, hosts=0):
    """Returns the result of `main(fleet_of, order, ready)`. It calls `ready` when its fleet has booted.

    It first waits until `hosts` more hosts fit on this machine.
    """
    with host_budget.reserved(hosts, STOPPING.is_set):
        return call_now(module, image, order)


def call_now(module, image, order):
    command = ["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid", "--kill-child",
               "--mount-proc", sys.executable, "-B", "-m", "harness.sandbox", module, image,
               f"fleet-{next(NUMBERS)}", json.dumps(order)]
    with BOOTING:
        if STOPPING.is_set():
            raise Wrong("interrupted")
        child = subprocess.Popen(command, cwd=FLEET, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        CHILDREN.append(child)
        line = child.stdout.readline()
    with child:
        result = child.stdout.readline() if line == READY else line
    CHILDREN.remove(child)
    if child.returncode != 0:
        raise Wrong(f"the harness ended with {child.returncode}; see its message above")
    return json.loads(result)


def stop(pool):
    """Ends the fleets that the threads of a pool still run, for example after Ctrl-C."""
    STOPPING.set()
    for child in CHILDREN[:]:
        child.kill()
    pool.shutdown(cancel_futures=True)


def main(module, image, name, order):
    fleets = []

    def fleet_of(hosts, labels, **options):
        fleets.append(Fleet(Path(image), name, hosts, labels, **options))
        fleets[-1].provider.hides_risks = True
        return fleets[-1]

    def ready():
        print(READY, end="", flush=True)

    try:
        result = importlib.import_module(f"harness.{module}").main(fleet_of, json.loads(order), ready)
    except Exception:
        for fleet in fleets:
            save_logs(fleet, folder_for_logs(module))
        raise
    print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
