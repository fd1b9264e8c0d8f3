"""A copy of the checkout that keeps its path and its build from one clone to the next.

Cargo judges a file by its time, and rustc reuses its work only under the same path. So a file of the copy is
written exactly if its content differs, and then has the current time. The times in the checkout never count.
"""

import fcntl
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from .sources import CACHE, REPOSITORY, digest, digests, git

COPY = CACHE / "checkout"
# All else is removed from the copy, unless the checkout has it.
KEPT = {"target", "tests/browser/node_modules"}
# Cargo never removes an outdated build. A whole one has about a third of this size.
BUILD_GIGABYTES_MAX = 36


def copy_file(source: Path, destination: Path) -> None:
    destination.parent.mkdir(parents=True, exist_ok=True)
    destination.unlink(missing_ok=True)
    shutil.copy(source, destination, follow_symlinks=False)


def remove_others(folder: Path, files: dict[str, str]) -> None:
    for path in list(folder.iterdir()):
        name = str(path.relative_to(COPY))
        if name in KEPT:
            continue
        if path.is_dir() and not path.is_symlink():
            remove_others(path, files)
            if not any(path.iterdir()):
                path.rmdir()
        elif name not in files:
            path.unlink()


def outdate_twin(module: Path) -> None:
    """rustc refuses `a.rs` beside `a/mod.rs`, but Cargo watches only the one that came first."""
    twin = module.parent.with_suffix(".rs") if module.name == "mod.rs" else module.with_suffix("") / "mod.rs"
    if twin.is_file():
        twin.touch()


def synchronize(files: dict[str, str]) -> None:
    remove_others(COPY, files)
    for name, wanted in files.items():
        if digest(COPY / name) != wanted:
            copy_file(REPOSITORY / name, COPY / name)
            if name.endswith(".rs"):
                outdate_twin(COPY / name)
    (COPY / ".git").write_text("gitdir: " + git(REPOSITORY, "rev-parse", "--absolute-git-dir"))


def limit_build() -> None:
    target = COPY / "target"
    if target.exists() and int(subprocess.check_output(["du", "-sk", target]).split()[0]) >> 20 >= BUILD_GIGABYTES_MAX:
        print(f"{target} has reached {BUILD_GIGABYTES_MAX} GiB, so the build starts anew.", file=sys.stderr)
        shutil.rmtree(target)


def bring_back(before: dict[str, str]) -> bool:
    """Copies what the command has written to the checkout. False if an edit there is in the way."""
    complete = True
    for name, written in digests(COPY).items():
        if written == before.get(name):
            continue
        if digest(REPOSITORY / name) in (before.get(name), written):
            copy_file(COPY / name, REPOSITORY / name)
        else:
            print(f"{name} was edited while the command wrote {COPY / name}. Your edit stays; run the command again.",
                  file=sys.stderr)
            complete = False
    return complete


def call(command: list[str], folder: Path) -> int:
    try:
        child = subprocess.Popen(command, cwd=folder, env={**os.environ, "PWD": str(folder), "HEARTEN_CACHE": str(CACHE)})
    except OSError as error:
        sys.exit(f"Can't run {command[0]} in {folder}: {error.strerror}.")
    # The lock must last as long as the command. Ctrl-C reaches that through the terminal.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: child.terminate())
    status = child.wait()
    return status if status >= 0 else 128 - status


def run(command: list[str]) -> int:
    """Runs the command in the same folder of the copy, and returns its exit code."""
    if REPOSITORY == COPY:
        return call(command, Path.cwd())
    if CACHE.is_relative_to(REPOSITORY):
        sys.exit(f"HEARTEN_CACHE is {CACHE}, inside the checkout. Choose a folder outside of it.")
    lock_file = CACHE / "checkout.lock"
    if COPY.exists() and not lock_file.exists():
        sys.exit(f"{COPY} was not made by this script, which would replace its files. Move it, or set HEARTEN_CACHE.")
    CACHE.mkdir(parents=True, exist_ok=True)
    with lock_file.open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"Waiting for another command in {COPY}.", file=sys.stderr)
            fcntl.flock(lock, fcntl.LOCK_EX)
        COPY.mkdir(exist_ok=True)
        limit_build()
        files = digests(REPOSITORY)
        synchronize(files)
        here = Path.cwd()
        status = call(command, COPY / here.relative_to(REPOSITORY) if here.is_relative_to(REPOSITORY) else COPY)
        return status if bring_back(files) else status or 1
