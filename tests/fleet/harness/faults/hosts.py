"""A host with Debian 13 and cgroup v2 that can run containers. Its disk can be saved, and used again."""

import os
import signal
from pathlib import Path

from ..host import Host
from ..system import Wrong, cgroup_hierarchies, run

# The engines need a file system of their own for their layers.
ENGINES = {"docker": "/var/lib/docker", "podman": "/var/lib/containers"}
FREE_MEGABYTES, FREE_INODES = 400, 20_000
# Shares of processors are set in the hierarchy of cgroup v1, if this machine has one.
PROCESSORS = Path("/sys/fs/cgroup/cpu")
POWER_OFF = signal.SIGRTMIN + 4


def memory_cgroups() -> Path:
    """The folder of this process in the hierarchy `memory` of cgroup v1. Hosts stay below it, so its own limit holds for them."""
    rows = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return Path("/sys/fs/cgroup/memory" + next((path for _, names, path in rows if names == "memory"), ""))


def limit_processors(cgroup, share):
    """`share` is a part of one processor. Returns the folder of the cgroup."""
    if not PROCESSORS.is_dir():
        raise Wrong(f"this round limits processors, which needs {PROCESSORS}")
    folder = PROCESSORS / cgroup
    folder.mkdir(parents=True, exist_ok=True)
    period = max(100_000, int(1000 / share))
    (folder / "cpu.cfs_period_us").write_text(str(period))
    (folder / "cpu.cfs_quota_us").write_text(str(max(1000, int(share * period))))
    return folder


def lift_limits(cgroup):
    """A starved process would take minutes to end."""
    for file in (PROCESSORS / cgroup).glob("**/cpu.cfs_quota_us"):
        file.write_text("-1")


class StackHost(Host):
    layers = ()

    def insert(self, layers, saved=None):
        self.layers = [Path(layer) for layer in layers]
        run("mount", "-t", "tmpfs", "-o", "size=4G", "none", self.folder)
        if saved:
            run("cp", "--archive", f"{saved}/{self.name}/.", self.folder)
            disk = os.statvfs(self.folder)
            size = (disk.f_blocks - disk.f_bfree) * disk.f_bsize + (FREE_MEGABYTES << 20)
            run("mount", "-o", f"remount,size={size},nr_inodes={disk.f_files - disk.f_ffree + FREE_INODES}", self.folder)
        for name in ("upper", "work", "root", *ENGINES):
            (self.folder / name).mkdir(exist_ok=True)
        options = f"lowerdir={':'.join(layers)},upperdir={self.folder}/upper,workdir={self.folder}/work,redirect_dir=on"
        run("mount", "-t", "overlay", "-o", options, "none", self.folder / "root")

    def save(self, folder):
        (folder / self.name).mkdir(parents=True)
        run("cp", "--archive", *(self.folder / name for name in ("upper", *ENGINES)), folder / self.name)

    def file(self, path):
        """The path on its disk, as this process sees it."""
        return self.folder / "root" / path.lstrip("/")

    def launcher(self):
        # Docker's bridges need /proc/sys/net, which belongs to the network namespace of this host.
        command = [*super().launcher(), "env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1", "SYSTEMD_NSPAWN_API_VFS_WRITABLE=network"]
        if not PROCESSORS.is_dir():
            return command
        # A host with many processes must not get more than its neighbors.
        (folder := PROCESSORS / self.cgroup()).mkdir(parents=True)
        return ["sh", "-ec", f'echo 0 >{folder}/cgroup.procs; exec "$@"', "-", *command]

    def options(self):
        used = {name: path for name, path in ENGINES.items() if self.file(f"/usr/bin/{name}").exists()}
        rights = ["--capability=CAP_BPF", "--system-call-filter=bpf @keyring"] if used else []
        return rights + [f"--bind={self.folder / name}:{path}" for name, path in used.items()]

    def units_folder(self):
        """The top of its tree in cgroup v2."""
        unified = next(one for one in cgroup_hierarchies() if (one / "cgroup.controllers").exists())
        return unified / self.cgroup() / "payload"

    def shut_down(self):
        os.kill(self.init, POWER_OFF)
        self.watcher.join(200)
        if self.is_on:
            raise Wrong(f"{self.name} has not shut down")
