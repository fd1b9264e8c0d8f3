"""Sets a site for shortages up, adds the agent, and saves the disk. Each round starts from that."""

import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ...fleet import Fleet
from ...system import Wrong
from ..agent import RECORDING, RECORDS, Agent
from ..clients import Clients
from ..site import Site
from ..stack import Stack
from ..world import boot, journal
from .host import LimitedHost
from .layout import Layout
from .outside import Outside

BUSYBOX = "/usr/bin/busybox"


def prepare(fleet: Fleet, order: dict[str, Any]) -> dict[str, Any]:
    host = fleet.admin
    site = Site(Stack(order["stack"]), order["number"], [host])
    layout = Layout(site)
    host.format(order["layers"], layout)
    Outside(host.file(BUSYBOX))
    boot([host])
    host.run(f"""useradd -m -s /bin/bash {site.user}; chmod 755 /home/{site.user}; install -d -o {site.user} -g {site.user} {site.folder}
        echo {host.address} {host.name} >>/etc/hosts""")
    site.stack.set_up(site)
    clients = Clients(site)
    clients.wait_until_served()
    discovered = Agent(fleet).set_up() if order["has_agent"] else ""
    clients.stop()
    # A recording would grow on this disk.
    host.run(f"rm -rf {RECORDING} {RECORDS}")
    found = {"room": host.room(), "disk_bytes": host.disk_bytes(), "discovered": discovered}
    host.shut_down()
    host.save(Path(order["disks"]))
    return found


def main(fleet_of: Callable[..., Fleet], order: dict[str, Any], ready: Callable[[], None]) -> dict[str, Any]:
    fleet = fleet_of(Stack(order["stack"]).hosts, {}, kind=LimitedHost)
    ready()
    try:
        return prepare(fleet, order)
    except (Wrong, subprocess.TimeoutExpired) as error:
        return {"void": str(error), "journals": {fleet.admin.name: journal(fleet.admin)}}
