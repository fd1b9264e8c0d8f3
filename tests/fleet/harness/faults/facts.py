"""Reads the state of a host from the kernel and from its disk. It asks no program on that host."""

import contextlib
import os
import re
import stat
import subprocess
from dataclasses import dataclass
from pathlib import Path

ZSTD = b"\x28\xb5\x2f\xfd"
LISTENING = "0A"
# The kernel chooses higher ones anew in each boot.
FIXED_PORTS = range(32768)


@dataclass(frozen=True)
class Process:
    pid: int
    unit: str
    # The same in each boot, such as `nginx.service: nginx: worker process`.
    role: str
    program: str
    is_suspended: bool


def unit_in(cgroup):
    """The innermost service or container. All containers get the same name, because their IDs differ."""
    names = [name for name in cgroup.split("/") if name.endswith((".service", ".scope")) and name != "init.scope"]
    return re.sub(r"^(docker|libpod)-\w+\.scope$", "container", names[-1]) if names else ""


def process(pid, unit):
    status = dict(line.partition(":\t")[::2] for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    words = Path(f"/proc/{pid}/cmdline").read_text(errors="replace").replace("\0", " ").split()[:3]
    title = re.sub(r"\d+", "N", " ".join(map(os.path.basename, words)))[:60]
    is_child = status["PPid"] != "0" and Path(f"/proc/{status['PPid']}/cgroup").read_text() == Path(f"/proc/{pid}/cgroup").read_text()
    return Process(pid, unit, f"{unit}: {'a child, ' * is_child}{title}", status["Name"], status["State"].startswith("T"))


def age(pid: int) -> float:
    """In seconds. It is zero for a process that has ended."""
    try:
        ticks = int(Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()[19])
    except (FileNotFoundError, ProcessLookupError):
        return 0
    return float(Path("/proc/uptime").read_text().split()[0]) - ticks / os.sysconf("SC_CLK_TCK")


def processes(host):
    """Oldest first."""
    found, top = [], str(host.units_folder())
    for folder, _, _ in os.walk(top):
        if not (unit := unit_in(folder.removeprefix(top))):
            continue
        # Units and processes end at any time.
        with contextlib.suppress(OSError):
            for pid in Path(folder, "cgroup.procs").read_text().split():
                with contextlib.suppress(OSError):
                    found.append(process(int(pid), unit))
    return sorted(found, key=lambda one: one.pid)


def units(host):
    """The oldest process of each unit that runs."""
    return {one.unit: one.pid for one in reversed(processes(host))}


def ports(host):
    rows = [line.split() for table in ("tcp", "tcp6") for line in Path(f"/proc/{host.init}/net/{table}").read_text().splitlines()[1:]]
    return sorted({int(row[1].split(":")[1], 16) for row in rows if row[3] == LISTENING} & set(FIXED_PORTS))


def walk(top):
    """Yields each path below the folder, as its host names it, with its status."""
    for folder, folders, files in os.walk(top):
        for name in folders + files:
            with contextlib.suppress(FileNotFoundError):
                yield f"{folder}/{name}".removeprefix(str(top)), os.lstat(f"{folder}/{name}")


def stamp(file):
    """Any change of the content or of the attributes changes it. To open an empty lock file doesn't."""
    if stat.S_ISCHR(file.st_mode) and file.st_rdev == 0:
        return None  # The overlay marks a removed path so.
    has_content = file.st_size and not stat.S_ISDIR(file.st_mode)
    return file.st_mode, file.st_uid, file.st_gid, file.st_ctime_ns if has_content else 0


def stamps(host):
    """A value for each path that differs from the installed software."""
    def of_head(path, file):
        """Git writes this file again even if it stays on its branch."""
        return (file.st_mode, file.st_uid, file.st_gid, Path(f"{top}{path}").read_text())

    top = host.folder / "upper"
    return {path: of_head(path, file) if path.endswith("/.git/HEAD") and stat.S_ISREG(file.st_mode) else stamp(file) for path, file in walk(top)}


def changes(host, before, after):
    """Says of each path whether it was `added`, `changed` or `removed`."""
    def installed(path):
        files = (os.lstat(f"{layer}{path}") for layer in host.layers if os.path.lexists(f"{layer}{path}"))
        return next((stamp(file) for file in files), None)

    found = {}
    for path in before.keys() | after.keys():
        old, new = before[path] if path in before else installed(path), after.get(path)
        if old != new:
            found[path] = "added" if old is None else "removed" if new is None else "changed"
    return found


def passwords_on(host, passwords):
    """A file for each of the passwords that the disk has, also in packed files."""
    found, top = {}, host.folder / "upper"
    for path, file in walk(top):
        if not stat.S_ISREG(file.st_mode) or file.st_size > 64 << 20:
            continue
        with contextlib.suppress(FileNotFoundError):
            content = Path(f"{top}{path}").read_bytes()
            if (start := content.find(ZSTD, 0, 4096)) >= 0:
                # zstd prints all that it can unpack before it fails.
                content += subprocess.run(["zstd", "-dcq"], input=content[start:], capture_output=True, check=False).stdout
            found |= {one: path for one in passwords if one.encode() in content}
    return found
