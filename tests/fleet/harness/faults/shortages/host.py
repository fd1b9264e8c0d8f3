"""A host whose whole system is on one ext4 image, and whose memory has a real limit."""

import os
import threading
import time
from collections.abc import Callable
from pathlib import Path

from ...system import Wrong, run
from ..hosts import StackHost, memory_cgroups
from .layout import Layout

# The set-up of a site takes about so much, beside its large file.
SET_UP_BYTES = 60 << 20
# systemd-nspawn mounts into /proc from inside the host. So these files have the same path in the fleet and on the host.
REPORTS, REPORTS_EVERY = Path("/run/reports"), 0.5


def counters(file: Path) -> dict[str, int]:
    return {name: int(value) for name, value in map(str.split, file.read_text().splitlines())}


def meminfo(total: int, used: int, stat: dict[str, int]) -> dict[str, int]:
    """The lines of /proc/meminfo in bytes, from the counters of a cgroup. lxcfs calculates them in the same way."""
    free, active, inactive = max(0, total - used), stat["active_file"], stat["inactive_file"]
    return {"MemTotal": total, "MemFree": free, "MemAvailable": min(total, free + active + inactive), "Buffers": 0, "Cached": stat["cache"],
            "SwapCached": 0, "Active": stat["active_anon"] + active, "Inactive": stat["inactive_anon"] + inactive,
            "Active(anon)": stat["active_anon"], "Inactive(anon)": stat["inactive_anon"], "Active(file)": active, "Inactive(file)": inactive,
            "Unevictable": stat["unevictable"], "SwapTotal": 0, "SwapFree": 0, "Dirty": stat["dirty"], "Writeback": stat["writeback"],
            "AnonPages": stat["rss"], "Mapped": stat["mapped_file"], "Shmem": stat["shmem"], "Slab": 0, "SReclaimable": 0, "SUnreclaim": 0}


class LimitedHost(StackHost):
    """An overlay would write as root for all users, and so give them the reserve of ext4."""

    def format(self, layers: list[str], layout: Layout) -> None:
        """Installs the layers on a new disk."""
        (source := self.folder / "source").mkdir()
        run("mount", "-t", "overlay", "-o", f"lowerdir={':'.join(layers)}", "none", source)
        # The tables, the journal and the reserve of ext4 take about an eighth.
        size = (int(run("du", "-sB1", source).split()[0]) + SET_UP_BYTES + layout.archive_bytes + layout.free_bytes) * 9 // 8
        run("mkfs.ext4", "-q", "-N", layout.inodes, "-d", source, self.folder / "disk", f"{size >> 20}M", timeout=900)
        run("umount", source)
        self.mount(layers, layout)

    def restore(self, layers: list[str], layout: Layout, saved: str) -> None:
        run("cp", "--sparse=always", f"{saved}/{self.name}", self.folder / "disk")
        self.mount(layers, layout)

    def mount(self, layers: list[str], layout: Layout) -> None:
        self.layers, self.memory_bytes = [Path(layer) for layer in layers], layout.memory_bytes
        (self.folder / "root").mkdir()
        # The kernel frees the loop device when the namespace of the fleet ends.
        run("mount", "-o", "loop", self.folder / "disk", self.folder / "root")
        self.memory = memory_cgroups() / self.fleet.cgroup / self.name
        if not memory_cgroups().is_dir():
            raise Wrong("these rounds limit memory, which needs the controller `memory` of cgroup v1")
        self.memory.mkdir(parents=True)
        (self.memory / "memory.limit_in_bytes").write_text(str(self.memory_bytes))
        (self.memory / "memory.swappiness").write_text("0")
        self.reports: dict[str, Callable[[], str]] = {"meminfo": self.meminfo_text, "vmstat": self.vmstat_text}
        REPORTS.mkdir()
        for name, text in self.reports.items():
            (REPORTS / name).write_text(text())
        threading.Thread(target=self.report, daemon=True).start()

    def save(self, folder: Path) -> None:
        run("umount", self.folder / "root")
        folder.mkdir(parents=True)
        run("cp", "--sparse=always", self.folder / "disk", folder / self.name)

    def launcher(self) -> list[str]:
        return ["sh", "-ec", f'echo 0 >{self.memory}/cgroup.procs; exec "$@"', "-", *super().launcher()]

    def options(self) -> list[str]:
        mounts = [REPORTS, *(f"{REPORTS / name}:/proc/{name}" for name in self.reports)]
        return ["--capability=CAP_BPF", "--system-call-filter=bpf @keyring", *(f"--bind-ro={mount}" for mount in mounts)]

    def meminfo(self) -> dict[str, int]:
        return meminfo(self.memory_bytes, int((self.memory / "memory.usage_in_bytes").read_text()), counters(self.memory / "memory.stat"))

    def kills(self) -> int:
        """The processes that the kernel has killed for a lack of memory."""
        return counters(self.memory / "memory.oom_control")["oom_kill"]

    def meminfo_text(self) -> str:
        return "".join(f"{name + ':':<16}{value >> 10:>8} kB\n" for name, value in self.meminfo().items())

    def vmstat_text(self) -> str:
        stat = counters(self.memory / "memory.stat")
        return f"pswpin 0\npswpout 0\npgfault {stat['pgfault']}\npgmajfault {stat['pgmajfault']}\noom_kill {self.kills()}\n"

    def report(self) -> None:
        """A text never gets shorter. So one write replaces it, and no reader sees an empty file."""
        files = {os.open(REPORTS / name, os.O_WRONLY): text for name, text in self.reports.items()}
        while True:
            for file, text in files.items():
                os.pwrite(file, text().encode(), 0)
            time.sleep(REPORTS_EVERY)

    def room(self) -> dict[str, int]:
        """All that an ordinary user can still get, and the bytes that are left for root."""
        disk = os.statvfs(self.file("/"))
        return {"bytes": disk.f_bavail * disk.f_frsize, "root_bytes": disk.f_bfree * disk.f_frsize, "inodes": disk.f_favail,
                "memory": self.meminfo()["MemAvailable"]}

    def disk_bytes(self) -> int:
        """The size by which `df` calculates its percentage."""
        disk = os.statvfs(self.file("/"))
        return (disk.f_blocks - disk.f_bfree + disk.f_bavail) * disk.f_frsize
