"""What the watcher of a host has stored about its services."""

import functools
import json

from ..system import wait_for

STATE = "/var/lib/hearten/services.json.gz"


def recorded_services(host):
    """The names of those whose files are in the history."""
    def read(command, *keys):
        return functools.reduce(lambda found, key: found.get(key, {}), keys, json.loads(host.attempt(command).stdout or "{}"))

    services, roots = read(f"zcat {STATE}", "watch", "services"), list(read("cat /var/lib/hearten/changes/history.json", "value", "roots"))
    scanned = (name for name, one in services.items() if "files" in one and all(root in roots for root in one["files"]["roots"]))
    return [name.rpartition(":")[2] if name.startswith("/") else name for name in scanned]


def wait_until_recorded(host, part):
    wait_for(f"the files of {part}", lambda: any(part in name for name in recorded_services(host)), pause=1)
