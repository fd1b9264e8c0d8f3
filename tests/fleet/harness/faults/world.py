"""Sets a stack up, surveys what it uses, adds the agent, and saves the disks. Each round starts from those."""

import os
import re
import stat
import subprocess
import time
from pathlib import Path

from ..system import Wrong
from . import facts, valuables
from .agent import DATA, Agent
from .clients import EVERY, RECORD, Clients
from .hosts import StackHost
from .site import Site
from .stack import Stack
from .tracing import ADMIN, Tracer

TEXT_BYTES_MAX = 200_000


def boot(hosts):
    for host in hosts:
        host.power_on()
    for host in hosts:
        host.wait_for_boot()


def unit_files(host, units):
    """systemd reads these for the units, so the trace can't tell whose they are."""
    for unit in units:
        shown = host.attempt(f"systemctl show --value -p FragmentPath,DropInPaths,EnvironmentFiles,SourcePath {unit}").stdout
        yield from ((path, unit) for path in re.findall(r"/\S+", shown))


def data_place(host, path):
    """The folder with the data to which a written path belongs: the highest one of the same user. In /etc, only the path."""
    def owner(folder):
        return host.file(str(folder)).stat().st_uid if host.file(str(folder)).exists() else None

    folder = Path(path).parent
    while owner(folder) is None or (owner(folder) != 0 and owner(folder.parent) == owner(folder)):
        folder = folder.parent
    return path if len(folder.parts) <= 2 or folder.parts[1] == "etc" else str(folder)


def describe(host, path, readers, own_units, began):
    file = host.file(path).lstat()
    is_of_system = bool(readers - own_units) or os.path.lexists(f"{host.layers[-1]}{path}")
    found = {"readers": sorted(readers & own_units), "is_shared": is_of_system, "is_new": file.st_mtime >= began}
    if file.st_size <= TEXT_BYTES_MAX and (path.startswith("/etc/") or (host.folder / f"upper{path}").exists()):
        content = host.file(path).read_bytes()
        if b"\0" not in content and content.decode(errors="ignore").encode() == content:
            found["text"] = content.decode()
    return found


def survey(host, readers, system_units, began, lasting):
    own_units = {one.unit for one in lasting} | {unit for units in readers.values() for unit in units if unit == ADMIN}
    services = sorted(unit for unit in own_units if unit.endswith(".service") and host.succeeds(f"systemctl -q is-active {unit}"))
    for path, unit in unit_files(host, services):
        readers[path].add(unit)
    system = system_units | {unit for units in readers.values() for unit in units if unit.startswith("systemd-")}
    files = {path: describe(host, path, units & (own_units | system), own_units, began) for path, units in sorted(readers.items())
             if units & own_units and host.file(path).is_file() and not host.file(path).is_symlink()}
    # The records differ from run to run, so no seed may choose one.
    files = {path: file for path, file in files.items() if not re.search(RECORD, path + file.get("text", ""))}
    roles = {one.role: {"unit": one.unit, "program": one.program} for one in lasting}
    return {"files": files, "services": services, "roles": roles, "ports": facts.ports(host)}


def trace(site, system_units, began):
    """Boots the hosts, and watches them serve. Returns a survey of each."""
    tracers = [Tracer(host) for host in site.hosts]
    boot(site.hosts)
    clients = Clients(site)
    clients.wait_until_served()
    if site.stack.restart:
        tracers[0].follows_admin = True
        site.run(site.stack.restart(site))
        tracers[0].follows_admin = False
        clients.wait_until_served()
    earlier = [set(facts.processes(host)) for host in site.hosts]
    time.sleep(3 * EVERY)
    clients.stop()
    if (lost := clients.lost_records(time.time() - EVERY)) != []:
        raise Wrong(f"`read` of {site.stack.name} doesn't return what `write` has stored: {lost}")
    surveys = {}
    for host, tracer, first in zip(site.hosts, tracers, earlier, strict=True):
        lasting = [one for one in facts.processes(host) if one in first and one.unit not in system_units]
        surveys[host.name] = survey(host, tracer.stop(), system_units, began, lasting)
    return surveys


def source_files(site):
    top = site.host.file(site.source)
    found = [path for path, file in facts.walk(top) if stat.S_ISREG(file.st_mode) and "/.git/" not in path]
    return {site.source + path: Path(f"{top}{path}").read_text() for path in sorted(found)}


def prepare(fleet, order):
    stack, hosts, began = Stack(order["stack"]), list(fleet.hosts.values()), time.time()
    site = Site(stack, order["number"], hosts)
    for host in hosts:
        host.insert(order["layers"])
    boot(hosts)
    system_units = set(facts.units(site.host))
    for host in hosts:
        host.run(f"""useradd -m -s /bin/bash {site.user}; chmod 755 /home/{site.user}; install -d -o {site.user} -g {site.user} {site.folder}
            printf '%s\\n' {' '.join(f"'{one.address} {one.name}'" for one in hosts)} >>/etc/hosts""")
    stack.set_up(site)
    if site.has_valuables:
        valuables.start_provider()
        valuables.set_up(site)
    clients = Clients(site)
    clients.wait_until_served()
    clients.stop()
    for host in hosts:
        host.shut_down()

    # The stack writes its data between the first two stamps, and between the last two.
    stamps = [[facts.stamps(host) for host in hosts]]
    surveys = trace(site, system_units, began)
    stamps.append([facts.stamps(host) for host in hosts])
    clients = Clients(site)
    discovered = Agent(fleet).set_up() if order["has_agent"] else ""
    clients.stop()
    stamps.append([facts.stamps(host) for host in hosts])
    for host in hosts:
        host.shut_down()
        host.save(Path(order["disks"]))
    stamps.append([facts.stamps(host) for host in hosts])
    for host, (first, served, protected, last) in zip(hosts, zip(*stamps, strict=True), strict=True):
        written = facts.changes(host, first, served) | facts.changes(host, protected, last)
        places = {data_place(host, path) for path in written if not os.path.isdir(host.file(path))}
        surveys[host.name] |= {"written": sorted(written), "data": sorted(places | {DATA})}
    return {"hosts": surveys, "names": [site.name], "source": source_files(site), "passwords": sorted(site.passwords), "discovered": discovered,
            "has_records_in_memory": site.has_valuables, "messages": [text for _, is_over, text in fleet.provider.received[1:] if not is_over]}


def main(fleet_of, order, ready):
    fleet = fleet_of(Stack(order["stack"]).hosts, {}, kind=StackHost)
    ready()
    try:
        return prepare(fleet, order)
    except (Wrong, subprocess.TimeoutExpired) as error:
        return {"void": str(error), "journals": {name: journal(host) for name, host in fleet.hosts.items()}}


def journal(host):
    return host.attempt("journalctl --no-pager --no-hostname --boot --lines 3000 --output short-precise").stdout
