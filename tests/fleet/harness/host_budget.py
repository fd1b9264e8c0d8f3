"""One budget of hosts for all scripts of the fleet on this machine. Starved hosts would fail by chance.

Each place is a locked file, so the kernel frees it however a script ends.
"""

import contextlib
import fcntl
import os
import time

from .system import CACHE

HOSTS_MAX = int(os.environ.get("FLEET_HOSTS_MAX") or 9 * os.cpu_count())
FOLDER = CACHE / "host-budget"


@contextlib.contextmanager
def reserved(count, is_stopping):
    """Waits until so many hosts fit. A fleet that is larger than the budget runs alone."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as held:
        if missing := min(count, HOSTS_MAX):
            # Only the first in the queue collects places, so two fleets never wait for each other.
            with open(FOLDER / "queue", "w") as queue:
                while not is_stopping() and not lock(queue):
                    time.sleep(0.2)
                places = [held.enter_context(open(FOLDER / str(number), "w")) for number in range(HOSTS_MAX)]
                while missing and not is_stopping():
                    if free := next(filter(lock, places), None):
                        places.remove(free)
                        missing -= 1
                    else:
                        time.sleep(0.2)
        yield


def lock(file):
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
