"""Commands, waiting and namespaces on the machine that runs the fleets."""

import ctypes
import os
import socket
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "python"))

from real_agent import Failure as Wrong, exchange, folder_for_logs, wait

FLEET = Path(__file__).resolve().parent.parent
REPOSITORY = FLEET.parent.parent
CACHE = Path(os.environ.get("HEARTEN_CACHE") or Path.home() / ".cache/hearten")
# The system that the hosts run.
ROOT = Path(os.environ.get("FLEET_ROOT", "/"))

CLONE_NEWNS = 0x00020000
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def run(*command, **options):
    """Returns the output of a command that must succeed."""
    done = attempt(*command, **options)
    if done.returncode != 0:
        words = " ".join(map(str, command))
        raise Wrong(f"`{words}` ended with {done.returncode}: {done.stdout.strip()}")
    return done.stdout


def attempt(*command, input="", timeout=180, **options):
    return subprocess.run(
        list(map(str, command)), input=input, timeout=timeout, text=True, errors="replace",
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options,
    )


def require(package: str) -> None:
    status = attempt("dpkg-query", f"--admindir={ROOT}/var/lib/dpkg", "--show", "--showformat=${db:Status-Status}", package)
    if status.stdout != "installed":
        raise Wrong(f"install the Debian package {package} first")


def wait_for(what, condition, seconds=90, pause=0.3):
    """Returns the first value of the condition that is true."""
    return wait(condition, seconds, pause, f"waited {seconds} s for {what}")


def check_call(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def isolate():
    """Gives this process its own mounts and an empty network. Call it before any thread starts."""
    check_call(LIBC.unshare(CLONE_NEWNS | CLONE_NEWNET))
    run("mount", "--make-rprivate", "/")
    run("mount", "-t", "tmpfs", "none", "/run")


def socket_in(namespace):
    """Returns a TCP socket in a named network namespace."""
    with open("/proc/thread-self/ns/net") as own, open(f"/run/netns/{namespace}") as other:
        check_call(LIBC.setns(other.fileno(), CLONE_NEWNET))
        try:
            return socket.socket()
        finally:
            check_call(LIBC.setns(own.fileno(), CLONE_NEWNET))


def cgroup_hierarchies():
    """The hierarchies that systemd uses."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    return [Path(one[1]) for one in mounts if one[2] == "cgroup2" or "name=systemd" in one[3]]


def remove_cgroup(name):
    for hierarchy in cgroup_hierarchies():
        if (hierarchy / name).exists():
            # The kernel refuses while a killed process is still leaving.
            remove = ["find", hierarchy / name, "-type", "d", "-delete"]
            wait_for(f"the end of the cgroup {name}", lambda: attempt(*remove).returncode == 0)
