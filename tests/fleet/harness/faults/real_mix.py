"""The weighted score. The generator chooses far more edits and deploys than real life does, so each kind of outage gets its real share."""

import re
from typing import Any

from .judge import OUTCOMES
from .plan import Plan
from .report import rows
from .rounds import Round

SERVICE, REBOOT, HOST, DEPLOY, DISK, UPDATE = "a service hangs or dies", "a reboot", "the whole host hangs", "a deploy", "a full disk", "an update"
EDIT, TRAFFIC, MEMORY, DEPENDENCY, CERTIFICATE = "an edit", "traffic", "memory or processor", "a dependency", "a certificate"
# Only a message can help, so this kind is no part of the score.
PROVIDER = "provider, power or DNS"
# The causes in 72 public reports of small operators. They are model-labelled.
REPORTS = {SERVICE: 10, REBOOT: 10, HOST: 6, DEPLOY: 6, DISK: 5, UPDATE: 4, EDIT: 4, TRAFFIC: 3, MEMORY: 3, DEPENDENCY: 2, CERTIFICATE: 1, PROVIDER: 18}
# A row with fewer outages says little.
OUTAGES_MIN = 10

OF_RESOURCES = {"space": DISK, "inodes": DISK, "memory": MEMORY, "traffic": TRAFFIC}
# The first row that fits the kind and the text of an event decides.
OF_EVENTS = [
    ("elsewhere", r": (?:power off|unplug)$", PROVIDER), ("elsewhere|provider", "", DEPENDENCY),
    ("shortage", "takes all", DISK), ("shortage", "crawler", TRAFFIC), ("shortage", "", MEMORY), ("process", "^starve", MEMORY),
    ("update", "", UPDATE), ("unfinished|work", "update", UPDATE), ("process|ailment|crash|one page", "", SERVICE), ("boot", "", REBOOT),
    ("release", "", DEPLOY), ("edit|file", r"^(?:by [\w ]+: )?[^;,]*/etc/ssl/", CERTIFICATE), ("edit|file|password", "", EDIT),
]


def kind_of(plan: Plan) -> str | None:
    """`None` for an event that has no single cause, such as a pair."""
    if plan.shortage:
        return OF_RESOURCES[plan.shortage["resource"]]
    return next((kind for kinds, text, kind in OF_EVENTS if re.fullmatch(kinds, plan.event.kind) and re.search(text, plan.event.text)), None)


def weigh(outcomes: dict[str, list[str]]) -> dict[str, Any]:
    """A kind without an outage counts as missed."""
    kinds = {kind: {"reports": reports, "outages": len(outcomes.get(kind, []))} | {name: outcomes.get(kind, []).count(name) for name in OUTCOMES}
             for kind, reports in REPORTS.items()}
    scored = [row for kind, row in kinds.items() if kind != PROVIDER]

    def percent(name: str) -> float:
        shares = (row["reports"] * (row[name] / row["outages"] if row["outages"] else name == OUTCOMES[-1]) for row in scored)
        return round(100 * sum(shares) / sum(row["reports"] for row in scored), 1)

    return {"kinds": kinds, "percent": {name: percent(name) for name in OUTCOMES}}


def figures(rounds: list[Round]) -> dict[str, Any]:
    """Trials and latent faults have no person who waits for a page, so they are left out."""
    outcomes: dict[str, list[str]] = {}
    unsorted = 0
    for played in (one for one in rounds if not one.void):
        plan = Plan.of(played.plan)
        if not plan.is_latent and not plan.is_tried and played.verdict.truth == "outage":
            if kind := kind_of(plan):
                outcomes.setdefault(kind, []).append(played.verdict.outcome)
            else:
                unsorted += 1
    return weigh(outcomes) | {"outages_without_kind": unsorted}


def table(found: dict[str, Any]) -> str:
    kinds, percent = dict(found["kinds"]), found["percent"]
    few = [kind for kind, row in kinds.items() if row["outages"] < OUTAGES_MIN]
    separate = {PROVIDER: kinds.pop(PROVIDER)}
    notes = [f"Weighted, without the last row: {', '.join(f'{share} % {name}' for name, share in percent.items())}.",
             f"Without a page: {percent['slept']} %. With at most one tap: {percent['slept'] + percent['one tap']:.1f} %.",
             *[f"Fewer than {OUTAGES_MIN} outages: {'; '.join(few)}. A kind without any counts as missed."] * bool(few),
             f"Outages of no single kind: {found['outages_without_kind']}."]
    return rows("KIND", separate[PROVIDER], kinds, separate) + "\n\n" + "\n".join(notes)
