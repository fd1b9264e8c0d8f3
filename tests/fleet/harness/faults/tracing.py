"""Notes which unit opens which file on a host, with fanotify."""

import collections
import contextlib
import ctypes
import os
import select
import struct
import threading
from pathlib import Path

from ..system import LIBC, check_call
from .facts import unit_in

CLOEXEC, CLASS_CONTENT = 0x1, 0x4
MARK_ADD, MARK_FILESYSTEM = 0x1, 0x100
OPEN_PERM, ALLOW, CURRENT_FOLDER = 0x10000, 0x1, -100
EVENT = struct.Struct("=IBBHQii")
# The reader of a file that a command of the admin has opened.
ADMIN = "admin"


def path_on_disk(pid, path):
    """Undoes the bind mount through which a container or a unit sees a file."""
    mounts = [line.split()[3:5] for line in Path(f"/proc/{pid}/mountinfo").read_text().splitlines()]
    above = [(source, point.rstrip("/")) for source, point in reversed(mounts) if f"{path}/".startswith(point.rstrip("/") + "/")]
    source, point = max(above, key=lambda mount: len(mount[1]), default=("", ""))
    return source.rstrip("/") + path.removeprefix(point)


class Tracer:
    """Each process waits until its file is noted, so even the shortest one is found."""

    def __init__(self, host):
        self.host, self.readers, self.is_on = host, collections.defaultdict(set), True
        # Whether processes outside of all units count.
        self.follows_admin = False
        self.queue = LIBC.fanotify_init(CLOEXEC | CLASS_CONTENT, os.O_RDONLY | os.O_CLOEXEC)
        check_call(min(self.queue, 0))
        check_call(LIBC.fanotify_mark(self.queue, MARK_ADD | MARK_FILESYSTEM, ctypes.c_uint64(OPEN_PERM), CURRENT_FOLDER,
                                      bytes(host.file("/"))))
        self.thread = threading.Thread(target=self.listen, daemon=True)
        self.thread.start()

    def listen(self):
        try:
            while self.is_on:
                if select.select([self.queue], [], [], 0.2)[0]:
                    for *_, file, pid in EVENT.iter_unpack(os.read(self.queue, 64 * EVENT.size)):
                        # The process may have been killed.
                        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                            self.note(pid, os.readlink(f"/proc/self/fd/{file}"))
                        with contextlib.suppress(FileNotFoundError):
                            os.write(self.queue, struct.pack("=iI", file, ALLOW))
                        os.close(file)
        finally:
            os.close(self.queue)

    def note(self, pid, path):
        _, is_inside, cgroup = Path(f"/proc/{pid}/cgroup").read_text().splitlines()[-1].partition(f"{self.host.cgroup()}/payload")
        if is_inside or self.follows_admin:
            if not os.path.lexists(self.host.file(path)):
                path = path_on_disk(pid, path)
            self.readers[path].add(unit_in(cgroup) if is_inside else ADMIN)

    def stop(self):
        """Returns the units that have opened each path."""
        self.is_on = False
        self.thread.join()
        return self.readers
