"""Carries out the actions of a plan. Each returns an error if the host has refused it."""

import os
import resource
import shlex
from pathlib import Path

from ..system import Wrong, run
from . import facts, valuables
from .hosts import limit_processors

# An admin waits this long for a command.
PATIENCE = 45
BUSY_SHARE, STARVED_SHARE = 0.3, 0.001
# With that share, they are ten loops for each core.
BUSY_LOOPS = 3


def pid_of(host, action):
    found = [one.pid for one in facts.processes(host) if one.role == action.role]
    if not found:
        raise Wrong(f"{host.name} has no process `{action.role}`")
    return found[0]


def script(host, action, _clients):
    done = host.attempt(f"timeout {PATIENCE} sh -ec {shlex.quote(action.script)}", input=action.input)
    return done.returncode and f"exit code {done.returncode}: {' '.join(done.stdout.split())[-300:]}"


def signal(host, action, _clients):
    os.kill(pid_of(host, action), action.number)


def starve(host, action, _clients):
    (limit_processors(f"{host.cgroup()}/starved", STARVED_SHARE) / "cgroup.procs").write_text(str(pid_of(host, action)))


def lower_limit(pid, limit):
    """The owner of a process needs no capability for that."""
    status = dict(line.partition(":")[::2] for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    run("prlimit", f"--pid={pid}", limit, user=int(status["Uid"].split()[0]), group=int(status["Gid"].split()[0]))


def limit_descriptors(host, action, _clients):
    pid = pid_of(host, action)
    used = set(map(int, os.listdir(f"/proc/{pid}/fd")))
    first_free = min(set(range(len(used) + 1)) - used)
    lower_limit(pid, f"--nofile={first_free}")


def limit_memory(host, action, _clients):
    pid = pid_of(host, action)
    size = int(Path(f"/proc/{pid}/statm").read_text().split()[0]) * resource.getpagesize()
    lower_limit(pid, f"--as={size}")


def power_off(host, _action, _clients):
    host.power_off()


def unplug(host, _action, _clients):
    host.unplug()


def reboot(host, _action, _clients):
    host.shut_down()
    host.power_on()
    host.wait_for_boot()


def rush(_host, action, clients):
    clients.rush(action.number)


def upload(_host, _action, clients):
    clients.begin_upload()


def fail_provider(_host, _action, _clients):
    valuables.PROVIDER_IS_DOWN.set()


def make_busy(host):
    """The host gets a small share of a processor, and a job takes what it can. So other rounds don't suffer."""
    limit_processors(host.cgroup(), BUSY_SHARE)
    host.run(f"systemd-run -q -u monthly-report sh -c '{'while :; do :; done & ' * BUSY_LOOPS}wait'")


ALL = {one.__name__: one for one in [script, signal, starve, limit_descriptors, limit_memory, power_off, unplug, reboot, rush, upload, fail_provider]}


def play(event, fleet, clients):
    """Returns the errors."""
    return [error for action in event.actions if (error := ALL[action.do](fleet.hosts[action.host], action, clients))]
