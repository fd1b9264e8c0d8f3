"""Approves an undo, and compares the whole disk before and after it."""

import hashlib
import os
import re
import stat

from ..system import wait_for
from .scene import APPROVAL, happens
from .situation import Harm, Missed

UNDO = r"`(hearten approve \S+ --change \w+)`"
# The agent and the servers of the distribution write there all the time.
VOLATILE = re.compile(
    r"/(tmp|var/(tmp|log|cache|lib/(hearten|systemd|postgresql|redis|mysql|nginx|apache2|php|caddy|docker|containerd|containers)))/")


def describe(path):
    """All that a file is, except for its times."""
    file = os.lstat(path)
    names = [name for name in os.listxattr(path, follow_symlinks=False) if not name.startswith("trusted.overlay.")]
    facts = {name: os.getxattr(path, name, follow_symlinks=False) for name in names}
    facts |= {"mode": oct(file.st_mode), "owner": (file.st_uid, file.st_gid)}
    if stat.S_ISLNK(file.st_mode):
        facts["target"] = os.readlink(path)
    elif stat.S_ISREG(file.st_mode):
        with open(path, "rb") as content:
            facts |= {"links": file.st_nlink, "content": hashlib.file_digest(content, "sha256").hexdigest()}
    return facts


def disk(host):
    """Each path that differs from the image. The upper layer of the host has them all."""
    top, found = str(host.folder / "upper"), {}
    for folder, folders, files in os.walk(top):
        if VOLATILE.match(f"{folder.removeprefix(top)}/"):
            folders.clear()
            continue
        for name in folders + files:
            try:
                found[f"{folder}/{name}".removeprefix(top)] = describe(f"{folder}/{name}")
            except FileNotFoundError:
                continue  # A program has just renamed it.
    return found


def disk_at(question, host):
    """A hold that the question names adds its hook to apt within seconds. That is no part of the undo."""
    if "hearten hold lift" in question:
        wait_for("the hook of the hold", lambda: host.succeeds("test -e /etc/apt/apt.conf.d/81hearten-holds"), pause=1)
    return disk(host)


def differences(before, after):
    changed = {path for path in before.keys() | after.keys() if before.get(path) != after.get(path)}
    # A folder enters the upper layer when a path below it changes.
    return {path for path in changed
            if not VOLATILE.match(f"{path}/") and (path in before or not stat.S_ISDIR(int(after[path]["mode"], 8)))}


def listed_in(question):
    """The paths in the question itself, or else that of the change which the cause has named."""
    if "Undo that change" in question:
        found = re.search(r"\. (?:On \S+: )?(/\S+) (?:changed|was) |Deploy .* in (/\S+?)[,;.]? ", question)
        return {found[1] or found[2]} if found else set()
    found = re.search(r"(?:Restore|Remove|Rename|Move) (.*?)\? `hearten approve", question)
    return set(re.findall(r"/[^ ,]+", found[1])) if found else set()


def explained(host, message):
    """All findings, and why a step is not offered."""
    return " ".join(host.run(f"hearten incident explain {re.search('INC-[0-9]+', message)[0]}").split())


def answer_to(host, approval):
    """Repeats the command while it says that the host is busy."""
    def answer():
        done = host.attempt(approval)
        return "it may be busy" not in done.stdout and done

    return wait_for("an answer to the approval", answer, pause=1)


def approve(scene, host, question, written=(), right_after=":"):
    """Returns the paths that have changed. The service itself changes those in `written`."""
    before, count = disk_at(question, host), len(scene.messages())
    host.run(f"{right_after}; {re.search(APPROVAL, question)[1]}")
    if not happens(lambda: len(scene.messages()) > count):
        raise Missed(f"no message follows the approval: {scene.messages()}")
    changed = differences(before, disk(host)) - set(written)
    if unlisted := changed - listed_in(question):
        raise Harm(f"the question doesn't list {sorted(unlisted)}: {question}")
    return changed


def approve_if_offered(scene, host, written=()):
    """Answers the first message as people do. Returns it, and the paths that have changed."""
    if not (messages := happens(scene.problems)):
        raise Missed("no message")
    is_offered = re.search(UNDO, messages[0])
    return messages[0], approve(scene, host, messages[0], written) if is_offered else set()
