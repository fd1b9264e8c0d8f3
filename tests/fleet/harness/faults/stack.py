"""Loads the file of a stack: real software, and the clients that tell whether it serves."""

import functools
import importlib.util
from pathlib import Path

from ..system import FLEET, Wrong
from . import layers

FOLDER = FLEET / "stacks"
# Among the usual stacks, the name of an ailing one begins with this.
AILING = "ailing-"


class Stack:
    def __init__(self, path, prefix=""):
        self.path, self.name = Path(path).resolve(), prefix + Path(path).stem
        spec = importlib.util.spec_from_file_location(f"stack_{self.name}", self.path)
        module = importlib.util.module_from_spec(spec)
        try:
            spec.loader.exec_module(module)
        except (SyntaxError, ImportError, NameError) as error:
            raise Wrong(f"{self.path} can't be loaded: {error}") from error
        parts = vars(module)
        self.summary = (module.__doc__ or "").strip().partition("\n")[0]
        self.hosts = parts.get("HOSTS", ["web-1"])
        self.packages = [parts.get(source, "") for source in ("DEBIAN", "PYPI", "NPM", "CONDA")]
        self.bugs, self.jobs, self.backend = parts.get("BUGS", []), parts.get("JOBS", []), parts.get("BACKEND", "")
        self.has_valuables = parts.get("HAS_VALUABLES", False)
        self.clients = {name: part for name, part in parts.items() if name.startswith("visit") and callable(part)}
        self.set_up, self.write, self.read, self.deploy, self.restart = map(parts.get, ["set_up", "write", "read", "deploy", "restart"])
        for is_met, demand in [
            (self.set_up, "a function `set_up(site)`"),
            (self.clients or self.write, "a client: `write`, or a function whose name begins with `visit`"),
            (bool(self.write) == bool(self.read), "both `write` and `read`, or neither"),
            (all(isinstance(names, str) for names in self.packages), "DEBIAN, PYPI, NPM and CONDA as texts, with spaces between the names"),
            (bool(self.bugs) == bool(self.jobs) == bool(self.backend), "all of BUGS, JOBS and BACKEND, or none"),
            (self.bugs or not self.has_valuables, "BUGS beside HAS_VALUABLES"),
            (isinstance(self.hosts, list) and self.hosts, "HOSTS as a list of names"),
        ]:
            if not is_met:
                raise Wrong(f"{self.path} needs {demand}; see tests/faults.md")

    def layers(self):
        return layers.software(self.name, *self.packages)


def in_folder(folder, prefix=""):
    """Files that begin with `_` are no stacks."""
    if not (paths := sorted(Path(folder).glob("[!_.]*.py"))):
        raise Wrong(f"{folder} has no stack; name a folder with files such as {FOLDER / 'dns.py'}")
    return {prefix + path.stem: Stack(path, prefix) for path in paths}


def usual():
    return in_folder(FOLDER) | in_folder(FOLDER / "ailing", AILING)


@functools.cache
def of_shortages() -> Stack:
    return Stack(FOLDER / "shortages/crowded.py")
