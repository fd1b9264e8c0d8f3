"""The events of a round, as both of its sides play them."""

import enum
import re
from dataclasses import dataclass, field

# So many seeds in a row share one installation of a stack.
SEEDS_PER_SITE = 12
# From this seed on, there is more to lose, and the judge is strict. Smaller seeds keep their events and their verdicts.
FIRST_STRICT_SEED = 500_000_000 * SEEDS_PER_SITE


@dataclass
class Action:
    """`do` names a function in `actions`."""
    do: str
    host: str
    script: str = ""
    input: str = ""
    # The role of a process, and a number whose meaning depends on the action.
    role: str = ""
    number: int = 0


@dataclass
class Event:
    kind: str
    text: str
    actions: list
    # Patterns for the things that it touches. A message that names the cause has one of them.
    names: list = field(default_factory=list)
    # The paths that an undo may put back, and those that it creates and no one may remove.
    touched: list = field(default_factory=list)
    kept: list = field(default_factory=list)
    # Whether it leaves the host in a bad state, even if no client notices.
    does_damage: bool = False
    # Patterns for its effects that belong to no service, such as a full disk.
    signs: list = field(default_factory=list)
    # A job that ends by itself holds the service up. Its owner approves no repair, and a restart is harm.
    is_at_work: bool = False
    # For each path, the password that it has revoked there.
    revoked: dict = field(default_factory=dict)
    # The admin knows what a start would cost, and approves no repair.
    is_declined: bool = False
    # For each loss that could follow, a script that succeeds as long as it has not happened.
    stakes: dict = field(default_factory=dict)
    # Each fault may have its own question.
    approvals_max: int = 1


class Condition(enum.StrEnum):
    """What is ordinary in real outages, but not in tests."""
    NONE = "none"
    QUIET = "few-visitors"
    LATE = "late-approval"
    RESTART = "agent-restart"
    REBOOT = "reboot"
    AGAIN = "again"


@dataclass
class Plan:
    event: Event
    # Ordinary work before the event, and the seconds between them.
    work: Event | None = None
    pause: int = 0
    is_busy: bool = False
    condition: Condition = Condition.NONE
    # No one loads the change. A reboot of the twin tells whether it is a fault.
    is_latent: bool = False
    # The judge also counts a passing outage after a restart, and a green page.
    is_strict: bool = False
    # With the agent, the event is one command of `hearten try`.
    is_tried: bool = False
    # In a round of `--shortages`, the fields of its `Shortage`.
    shortage: dict | None = None

    @classmethod
    def of(cls, stored):
        def event(one):
            return one and Event(**{**one, "actions": [Action(**action) for action in one["actions"]]})

        return cls(**{**stored, "event": event(stored["event"]), "work": event(stored["work"])})

    def __str__(self):
        condition = f"[{self.condition}] " * (self.condition != Condition.NONE)
        return f"{condition}{'while busy, ' * self.is_busy}{'on trial, ' * self.is_tried}{self.event.text}" + (f" (after: {self.work.text})" if self.work else "")


# These patterns mean the same in Python and in Rust.

def escaped(text):
    return re.sub(r"[\\.+*?()|\[\]{}^$]", r"\\\g<0>", text)


END = r"(?:[^\w.-]|\.(?:\s|$)|$)"


def word(text):
    """Messages name a unit without its type."""
    return rf"(?:^|[^\w-]){escaped(text.removesuffix('.service'))}(?:[^\w-]|$)"


def path_names(path):
    """The whole path, the same name in another folder, or the name alone. The last two must be distinctive."""
    name = path.rpartition("/")[2]
    found = [escaped(path) + END]
    if "." in name.strip("."):
        found.append(rf"\w/{escaped(name)}{END}")
        if not name.endswith((".service", ".socket", ".example")):
            found.append(rf"""(?:^|[\s"'`(]){escaped(name)}{END}""")
    elif path.count("/") > 3:
        # Such as a link in `sites-enabled` to a file in `sites-available`.
        found.append(rf"{escaped(path.rsplit('/', 2)[0])}/[^/\s]+/{escaped(name)}{END}")
    return found


def is_within(path, places):
    return any(path == place or path.startswith(f"{place}/") for place in places)


def is_data(path, survey):
    """A text that the stack only reads is no data, wherever it lies."""
    is_setting = "text" in survey["files"].get(path, {}) and path not in survey["written"]
    return is_within(path, survey["data"]) and not is_setting
