"""Finds out on the twin what would have cured its outage."""

import contextlib
import os
import stat

from . import actions, facts
from .generator import CORRECTED_VERSION
from .plan import Action, is_data

CURES = RESTART, FILES, NEITHER = "restart", "files", "neither"
SERVES_WITHIN = 30


class SavedPath:
    """A file or a folder before the event. Of data, it only keeps the owner and the mode."""

    def __init__(self, host, path, survey):
        self.host, self.path, self.entries = host, path, []
        top = host.file(path)
        for name in [path, *(path + below for below, _ in facts.walk(top) if not top.is_symlink())]:
            # The stack removes its own files at any time, and the event may be the first to create the path.
            with contextlib.suppress(FileNotFoundError):
                file, content = host.file(name), None
                if file.is_symlink():
                    content = os.readlink(file)
                elif file.is_file() and not is_data(name, survey):
                    content = file.read_bytes()
                self.entries.append((file, file.lstat(), content))

    def put_back(self):
        top, aside = self.host.file(self.path), self.host.file(f"{self.path}.old")
        # Docker creates a folder in place of a missing file.
        has_other_kind = self.entries and top.is_dir() and stat.S_ISREG(self.entries[0][1].st_mode)
        if os.path.lexists(top) and (os.path.lexists(aside) or not self.entries or has_other_kind):
            top.rename(self.host.file(f"/root/{top.name}.wrong"))
        if os.path.lexists(aside):
            aside.rename(top)
        for file, status, content in self.entries:
            if stat.S_ISLNK(status.st_mode) or file.is_symlink():
                file.unlink(missing_ok=True)
            if stat.S_ISLNK(status.st_mode):
                file.symlink_to(content)
                continue
            if stat.S_ISDIR(status.st_mode):
                file.mkdir(exist_ok=True)
            elif content is not None and not (file.exists() and file.read_bytes() == content):
                file.write_bytes(content)
            # Data that is gone stays gone.
            with contextlib.suppress(FileNotFoundError):
                os.chown(file, status.st_uid, status.st_gid)
                file.chmod(stat.S_IMODE(status.st_mode))


class Cures:
    """Create it before the event."""

    def __init__(self, plan, site, clients, surveys):
        self.site, self.clients, self.surveys = site, clients, surveys
        host = next(host for host in site.hosts if host.name == plan.event.actions[0].host)
        # Besides its mistake, a deploy touches the folder of the application.
        self.is_deploy = site.folder in plan.event.touched[1:]
        paths = [path for path in plan.event.touched if not (self.is_deploy and path == site.folder) and not path.endswith(".old")]
        self.saved = [SavedPath(host, path, surveys[host.name]) for path in paths]
        # A cure that doesn't fit fails in any way. The story of the round shows how.
        self.errors = []

    def attempt(self, host, script):
        self.errors += filter(None, [actions.script(host, Action("script", host.name, script), None)])

    def serves_after_restart(self):
        for host in reversed(self.site.hosts):
            if units := " ".join(self.surveys[host.name]["services"]):
                self.attempt(host, f"systemctl daemon-reload; systemctl reset-failed; systemctl restart {units}")
                # A deadlocked server may ignore its stop.
                self.attempt(host, f"for unit in {units}; do ! systemctl is-active $unit | grep -q deactivating || systemctl kill -s KILL $unit; done")
        if self.site.stack.restart:
            self.attempt(self.site.host, self.site.stack.restart(self.site))
        return self.clients.become_steady(SERVES_WITHIN)

    def find(self):
        if self.serves_after_restart():
            return RESTART
        for saved in self.saved:
            saved.put_back()
        if self.is_deploy:
            self.attempt(self.site.host, self.site.stack.deploy(self.site, CORRECTED_VERSION))
        return FILES if self.saved and self.serves_after_restart() else NEITHER
