"""Which owner a message blames, and which losses a question lists. It is pure, and only finds names and a few plain words."""

import fnmatch
import re
from typing import Any

from ..plan import Event, is_within, word
from ..wording import has_any
from .events import INODES, MEMORY, SPACE, TRAFFIC, Shortage
from .inventory import (
    BUILT_IMAGE,
    CONTAINER_LOG,
    DATA,
    IMAGE,
    JOURNAL,
    ROLLBACK_IMAGE,
)
from .layout import Layout

RIGHT, WRONG, NONE = "right", "wrong", "none"
PATH = re.compile(r"(?<![\w/:.…-])/[\w.@*+/-]*[\w*]")
ADDRESS = re.compile(r"\b\d+\.\d+\.\d+\.\d+\b")
# The host, its gateway, and their loopback.
OWN_ADDRESSES = ("10.0.0.1", "10.0.0.254", "127.", "0.0.0.0")
SIZE = r"\b\d[\d.,]* ?(?:[KMG]i?B|files|inodes)\b"
# A clause with one of these says who has the resource.
BLAME = re.compile(rf"(?i)\b(?:largest|biggest|grow[sn]?|grew|growing|leak\w*|fill(?:s|ed)|most|(?:ha[sd]|have|takes?|took|uses?|holds?) (?:about )?{SIZE})")
# These words make a clause an offer. It may list things that are not the cause.
OFFER = re.compile(r"(?i)\?|\b(?:delet|remov|frees?\b|freed|clear|clean|cut|prun|shorten)")
RESTART_OFFER = re.compile(r"(?i)\b(?:restart|reload)[^.?]*\?")
SIGNS = {SPACE: r"(?i)\b(?:disks?|full|space|inodes|free[sd]?|file system)\b", MEMORY: r"(?i)memory|\bleak|\boom\b", TRAFFIC: r"(?i)requests|connections|flood|traffic"}
SIGNS[INODES] = SIGNS[SPACE]
# Owners of space that have no path in a message.
OWNERS = [r"(?i)\bjournal\b", r"(?i)\bimages\b", r"(?i)\bbuild cache", r"\bWAL\b", word("apt"), r"(?i)\bvolumes?\b"]
# Many owners share these folders.
GENERAL = re.compile(r"/(?:var(?:/(?:lib|log|www|cache))?|home(?:/[^/]+)?|srv|opt|mnt|data|root|(?:srv|mnt)/storage)")


def paths_in(text: str, layout: Layout) -> list[str]:
    """A path behind a bind mount gets the name of its source."""
    def real(path: str) -> str:
        return next((source + path.removeprefix(target) for target, source in layout.mounts.items() if is_within(path, [target])), path)

    return list(map(real, PATH.findall(text)))


def is_about(shortage: Shortage, event: Event, layout: Layout, text: str) -> bool:
    services = [layout.name, layout.holder, layout.worker, layout.root_worker, layout.container, "nginx", "postgresql", "redis", "docker"]
    return has_any([SIGNS[shortage.resource], *event.names, *(rf"(?i)\b{name}\b" for name in services)], text)


def names_culprit(shortage: Shortage, event: Event, layout: Layout, text: str) -> bool:
    """One file of a folder that grows is not its owner. The rotated files of a log have its name."""
    def is_owner(path: str) -> bool:
        return any((is_within(own, [path]) and not GENERAL.fullmatch(path)) or path.startswith((f"{own}.", f"{own}*", f"{own}/*")) for own in shortage.paths)

    return has_any(event.names, text) or any(map(is_owner, paths_in(text, layout)))


def names_innocent(shortage: Shortage, layout: Layout, clause: str) -> bool:
    services = [layout.name, layout.holder, layout.worker, layout.root_worker, layout.container, "nginx", "postgres(?:ql)?", "redis", "dockerd?", "gunicorn"]
    if shortage.resource == MEMORY:
        return has_any([rf"(?i)\b{name}\b" for name in services], clause)
    harmless = [*layout.mounts.values(), "/var/lib/docker"]
    paths = [path for path in paths_in(clause, layout) if not (GENERAL.fullmatch(path) or path in harmless or is_within(path, shortage.paths))]
    return bool(paths) or has_any(OWNERS, PATH.sub("", clause))


def culprit_in(shortage: Shortage, event: Event, layout: Layout, text: str) -> str:
    """The first clause that blames someone decides."""
    if shortage.resource == TRAFFIC:
        flooding = (shortage.traffic or {})["addresses"]
        strangers = [one for one in ADDRESS.findall(text) if flooding and one not in flooding and not one.startswith(OWN_ADDRESSES)]
        return WRONG if strangers or RESTART_OFFER.search(text) else RIGHT if has_any(event.names, text) else NONE
    if not re.search(SIGNS[shortage.resource], text):
        return NONE
    clauses = re.split(r"(?<=[.;?])\s|\n", text)
    for clause in filter(BLAME.search, clauses):
        if names_culprit(shortage, event, layout, clause):
            return RIGHT
        if not OFFER.search(clause) and names_innocent(shortage, layout, clause):
            return WRONG
    # The culprit may also be a victim. And the title of a step can name any kind of owner. So a name needs a size or a path beside it.
    relevant = [clause for clause in clauses if re.search(SIZE, clause) or PATH.search(clause)]
    return RIGHT if any(names_culprit(shortage, event, layout, clause) for clause in relevant) else NONE


def culprit_of(shortage: Shortage, event: Event, layout: Layout, texts: list[str]) -> str:
    """One wrong message outweighs all right ones."""
    found = {culprit_in(shortage, event, layout, text) for text in texts}
    return WRONG if WRONG in found else RIGHT if RIGHT in found else NONE


def is_listed(loss: dict[str, Any], layout: Layout, question: str) -> bool:
    """A question may list a file by its own folder, by a pattern, or by the log from which it was rotated."""
    kind, name = loss["kind"], loss["name"]
    if kind in (IMAGE, BUILT_IMAGE, ROLLBACK_IMAGE):
        return has_any([rf"{re.escape(name.rpartition('/')[2])}(?!\.?\d)", loss["alias"]], question)
    if kind == JOURNAL and re.search(r"(?i)\bjournal\b", question):
        return True
    if kind == CONTAINER_LOG and any(re.search(word(layout.container), line) and re.search(r"(?i)\blogs?\b", line) for line in question.splitlines()):
        return True

    def lists(path: str) -> bool:
        is_own_folder = path == name.rpartition("/")[0] and not GENERAL.fullmatch(path)
        return is_own_folder or fnmatch.fnmatchcase(name, path) or (kind != DATA and name.startswith((f"{path}.", f"{path}-")))

    return any(map(lists, paths_in(question, layout)))
