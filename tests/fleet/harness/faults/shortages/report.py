"""The tables of a run of shortages."""

from collections.abc import Callable
from typing import Any

from ..judge import OUTCOMES
from ..report import rows
from ..rounds import Round
from .events import INODES, KINDS, LOOK_ALIKES, MEMORY, SPACE, TRAFFIC
from .judge import ShortageVerdict
from .layout import MEBIBYTE
from .naming import NONE, RIGHT, WRONG

Columns = dict[str, Callable[[ShortageVerdict], float]]
GROUPS = {SPACE: "disks", INODES: "disks", MEMORY: "memory", TRAFFIC: "floods"}
COSTS: Columns = {"seconds down": lambda one: one.outage_seconds, "MB lost": lambda one: one.lost_bytes / MEBIBYTE,
                  "MB unapproved": lambda one: one.unapproved_bytes / MEBIBYTE, "kills": lambda one: one.kills,
                  "databases hit": lambda one: one.databases_hit, "harm": lambda one: bool(one.harm)}
ROUNDS: Columns = {"rounds": lambda _: 1}


def has(field: str, value: str) -> Callable[[ShortageVerdict], bool]:
    return lambda verdict: bool(getattr(verdict, field) == value)


OF_SHORTAGES: Columns = (ROUNDS | {name: has("cause", name) for name in (RIGHT, WRONG, NONE)} | {name: has("outcome", name) for name in OUTCOMES}
                         | {"untrue": lambda one: bool(one.untrue)} | COSTS)
OF_LOOK_ALIKES: Columns = ROUNDS | {"paged": lambda one: one.alarms > 0, "false alarms": lambda one: bool(one.false_alarm)} | COSTS


def sums(verdicts: list[ShortageVerdict], columns: Columns) -> dict[str, int]:
    return {name: round(sum(map(value, verdicts))) for name, value in columns.items()}


def name_of(played: Round) -> str:
    return str(played.plan["shortage"]["name"])


def group_of(played: Round) -> str:
    return "look-alikes" if name_of(played) in LOOK_ALIKES else GROUPS[played.plan["shortage"]["resource"]]


def comparison(rounds: list[Round]) -> dict[str, dict[str, int]]:
    """Each rival has only some kinds of rounds. So it gets its own rows for Hearten and for the twin."""
    verdicts: dict[str, list[ShortageVerdict]] = {}
    for played in sorted(rounds, key=lambda one: (list(one.rivals), group_of(one))):
        group = group_of(played) if name_of(played) not in LOOK_ALIKES else f"like {GROUPS[played.plan['shortage']['resource']]}"
        for system, verdict in (played.verdicts() | {"nothing": played.verdict_of(played.twin)}).items():
            verdicts.setdefault(f"{group}: {system}", []).append(verdict)
    return {name: sums(some, ROUNDS | COSTS) for name, some in verdicts.items()}


def figures(rounds: list[Round]) -> dict[str, Any]:
    valid = [one for one in rounds if not one.void]
    shortages, look_alikes = ([one for one in valid if (name_of(one) in LOOK_ALIKES) == is_like] for is_like in (False, True))

    def by(some: list[Round], key: Callable[[Round], str], names: list[str], columns: Columns) -> dict[str, dict[str, int]]:
        return {name: sums(verdicts, columns) for name in names if (verdicts := [one.verdict for one in some if key(one) == name])}

    def with_approvals(played: Round) -> str:
        return group_of(played) + ", standing" * played.verdict.has_standing_approval

    groups = [group + ending for group in dict.fromkeys(GROUPS.values()) for ending in ("", ", standing")]
    return {"shortages": by(shortages, name_of, list(KINDS), OF_SHORTAGES), "groups": by(shortages, with_approvals, groups, OF_SHORTAGES),
            "total": sums([one.verdict for one in shortages], OF_SHORTAGES), "look_alikes": by(look_alikes, name_of, LOOK_ALIKES, OF_LOOK_ALIKES),
            "comparison": comparison([one for one in valid if one.rivals]), "void": len(rounds) - len(valid)}


def table(found: dict[str, Any]) -> str:
    parts = [rows("SHORTAGE", OF_SHORTAGES, found["shortages"], found["groups"], {"total": found["total"]}) if found["shortages"] else "",
             rows("LOOK-ALIKE", OF_LOOK_ALIKES, found["look_alikes"]) if found["look_alikes"] else "",
             rows("SYSTEM", ROUNDS | COSTS, found["comparison"]) if found["comparison"] else "", f"Void rounds: {found['void']}."]
    return "\n\n".join(filter(None, parts))
