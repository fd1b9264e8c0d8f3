"""Notes all that vanishes from a disk, or gets shorter. It looks again and again, because a log that was cut soon grows back."""

import contextlib
import gzip
import json
import os
import re
import stat
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ..plan import is_within
from .layout import POSTGRES

DATA, FILE, LOG, AUDIT_LOG, JOURNAL, CONTAINER_LOG = "data", "file", "log", "audit log", "journal", "container log"
IMAGE, BUILT_IMAGE, ROLLBACK_IMAGE = "image", "image that no registry has", "image for a rollback"
# These can be downloaded or built again.
CACHES = re.compile(r"/var/cache/|/var/lib/apt/lists/|.*/\.cache/|.*/\.npm/")
# Their owners replace these files all the time. The images of Docker are counted by their names.
VOLATILE = ["/tmp", "/var/tmp", "/var/lib/hearten", "/var/lib/systemd", "/var/lib/logrotate", "/var/lib/nginx", "/root/.docker",
            "/var/lib/docker", "/var/lib/containerd", POSTGRES, "/var/lib/redis"]
# A database may shorten these files, but doesn't remove them.
DATABASE_FILES = re.compile(rf"{POSTGRES}/.*/(?:base/\d+|global)/\d+$|/var/lib/redis/dump\.rdb$")
WAL_SEGMENT = re.compile(r"/[0-9A-F]{24}$")
LOGS = re.compile(r"/var/log/|.*\.log(?:[.-][\w.-]+)?$")
# They are large, and only the first and the last look enter them.
SOFTWARE = ["/usr"]
LAYERS = ["/var/lib/docker/overlay2", "/var/lib/docker/buildkit"]
# A log is known by its first bytes, so a rotation loses nothing. A journal has its ID in this place.
HEAD_BYTES, JOURNAL_ID = 64, slice(24, 40)


def kind_of(path: str, data: list[str]) -> str | None:
    """`None` if no one would miss the file."""
    if "/pg_wal/" in path and not WAL_SEGMENT.search(path):
        return None
    if is_within(path, data) or DATABASE_FILES.match(path) or re.match(r"/var/lib/docker/volumes/[^/]+/_data/", path):
        return DATA
    if re.match(r"/var/lib/docker/containers/.*-json\.log", path):
        return CONTAINER_LOG
    if CACHES.match(path) or is_within(path, VOLATILE):
        return None
    if path.startswith("/var/log/journal/"):
        return JOURNAL
    if LOGS.match(path):
        return AUDIT_LOG if "/audit" in path else LOG
    return FILE


@dataclass(frozen=True)
class Item:
    kind: str
    # A path, or the tag of an image.
    name: str
    size: int
    # The ID of an image.
    alias: str = ""


def length(status: os.stat_result) -> int:
    """A hole shortens a file too."""
    return min(status.st_size, status.st_blocks * 512)


def identity(file: str, kind: str, status: os.stat_result) -> tuple[bytes, int]:
    """The first bytes of a log, and its length without compression."""
    with open(file, "rb") as stream:
        head = stream.read(HEAD_BYTES)
        if kind == JOURNAL:
            return head[JOURNAL_ID], status.st_size
        if not head.startswith(b"\x1f\x8b"):
            return head, length(status)
        stream.seek(0)
        try:
            head = gzip.GzipFile(fileobj=stream).read(HEAD_BYTES)
        except EOFError:
            # gzip has only begun, so the original still exists.
            return b"", 0
        stream.seek(-4, os.SEEK_END)
        return head, int.from_bytes(stream.read(4), "little")


class Inventory:
    def __init__(self, root: Path, data: list[str]) -> None:
        self.root, self.data = str(root), data
        self.items: dict[object, Item] = {}
        self.losses: list[dict[str, Any]] = []
        # The item of each file, as long as its status stays the same.
        self.known: dict[str, tuple[tuple[int, int, int], object, Item | None]] = {}
        self.image_sizes: dict[str, int] = {}
        self.was_full = False

    def files(self, folder: str, skipped: list[str]) -> Iterator[tuple[str, os.stat_result]]:
        # Files and folders vanish at any time.
        with contextlib.suppress(FileNotFoundError), os.scandir(self.root + folder) as entries:
            for entry in entries:
                path = f"{folder}/{entry.name}"
                if entry.is_dir(follow_symlinks=False):
                    yield from self.files(path, skipped) if path not in skipped else ()
                elif entry.is_file(follow_symlinks=False):
                    with contextlib.suppress(FileNotFoundError):
                        yield path, entry.stat()

    def deleted_files(self, pids: list[int]) -> Iterator[tuple[str, str, os.stat_result]]:
        """The files that only a process still holds, each with a way to read it."""
        device = os.stat(self.root).st_dev
        for pid in pids:
            for link in Path(f"/proc/{pid}/fd").glob("*"):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    status = link.stat()
                    if status.st_dev == device and stat.S_ISREG(status.st_mode) and not status.st_nlink:
                        yield os.readlink(link).removesuffix(" (deleted)"), str(link), status

    def describe(self, path: str, file: str, status: os.stat_result) -> tuple[object, Item | None]:
        stamp = status.st_ino, status.st_ctime_ns, length(status)
        if path not in self.known or self.known[path][0] != stamp:
            kind, size = kind_of(path, self.data), length(status)
            key: object = path
            if kind in (LOG, AUDIT_LOG, CONTAINER_LOG, JOURNAL):
                head, size = identity(file, kind, status)
                key, kind = (os.path.dirname(path), head), kind if size >= HEAD_BYTES else None
            self.known[path] = stamp, key, Item(kind, path, size) if kind else None
        return self.known[path][1:]

    def images(self) -> Iterator[Item]:
        """The last but one version of a repository is the one for a rollback."""
        folder = Path(f"{self.root}/var/lib/docker/image/overlay2")
        for names in json.loads((folder / "repositories.json").read_text())["Repositories"].values():
            pulled = {image for name, image in names.items() if "@" in name}
            tags = sorted((name for name in names if "@" not in name), key=lambda name: list(map(int, re.findall(r"\d+", name))))
            for tag in tags:
                image = names[tag].removeprefix("sha256:")
                with contextlib.suppress(FileNotFoundError):
                    if image not in self.image_sizes:
                        top = json.loads((folder / "imagedb/content/sha256" / image).read_text())["rootfs"]["diff_ids"][-1]
                        self.image_sizes[image] = sum(int((file.parent / "size").read_text()) for file in folder.glob("layerdb/sha256/*/diff")
                                                      if file.read_text() == top)
                    kind = ROLLBACK_IMAGE if [tag] == tags[-2:-1] else IMAGE if names[tag] in pulled else BUILT_IMAGE
                    yield Item(kind, tag, self.image_sizes[image], image[:12])

    def scan(self, pids: list[int], is_whole: bool) -> dict[object, Item]:
        found = {} if is_whole else {key: item for key, item in self.items.items() if is_within(item.name, SOFTWARE)}
        files = [(path, self.root + path, status) for path, status in self.files("", LAYERS + SOFTWARE * (not is_whole))]
        for path, file, status in [*files, *self.deleted_files(pids)]:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                key, item = self.describe(path, file, status)
                if item and (key not in found or found[key].size < item.size):
                    found[key] = item
        return found | {item.name: item for item in self.images()}

    def shortened(self, found: dict[object, Item]) -> dict[object, int]:
        """The bytes that each item has lost."""
        def may_shrink(item: Item) -> bool:
            return item.kind == JOURNAL or bool(DATABASE_FILES.match(item.name))

        return {key: item.size - (found[key].size if key in found else 0) for key, item in self.items.items()
                if key not in found or (found[key].size < item.size and not may_shrink(item))}

    def look(self, pids: list[int], is_whole: bool = False) -> None:
        """`pids` are the processes that may hold a deleted file."""
        found = self.scan(pids, is_whole)
        if self.shortened(found):
            # A scan can miss a file that is renamed meanwhile.
            for key, item in self.scan(pids, is_whole).items():
                if key not in found or found[key].size < item.size:
                    found[key] = item
        disk = os.statvfs(self.root)
        now, is_full = time.time(), not (disk.f_bavail and disk.f_favail)
        for key, lost in self.shortened(found).items():
            item = self.items[key]
            self.losses.append({"at": now, "kind": item.kind, "name": item.name, "alias": item.alias, "bytes": lost, "is_disk_full": self.was_full or is_full})
        self.items, self.was_full = found, is_full
