"""The files of a checkout, and what they contain."""

import hashlib
import os
import subprocess
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("HEARTEN_CACHE") or Path.home() / ".cache/hearten").resolve()


def git(folder: Path, *arguments: str) -> str:
    return os.fsdecode(subprocess.check_output(["git", *arguments], cwd=folder))


def digest(path: Path) -> str | None:
    """Covers what Git stores of a file. None if there is no file."""
    if path.is_symlink():
        return f"link {path.readlink()}"
    if not path.is_file():
        return None
    return f"{path.stat().st_mode & 0o100} {hashlib.sha256(path.read_bytes()).hexdigest()}"


def digests(folder: Path, *pathspecs: str) -> dict[str, str]:
    """The digest of each file that `git add --all` would leave in the index."""
    names = git(folder, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *pathspecs)
    return {name: found for name in sorted(names.split("\0")) if (found := digest(folder / name))}
