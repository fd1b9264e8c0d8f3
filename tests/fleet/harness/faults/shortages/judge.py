"""Judges a round of shortages by comparing a side with its twin. It is pure, and knows none of Hearten's rules."""

import itertools
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from ..clients import EVERY
from ..judge import KNOWN_AFTER, OUTCOMES, Verdict
from ..plan import Plan
from ..visits import LONG_FAILURE, are_served, failing, fails_at
from . import naming
from .events import CLEANUP, LEAKS, TRAFFIC, Shortage
from .inventory import CONTAINER_LOG, DATA, IMAGE, JOURNAL, LOG, ROLLBACK_IMAGE
from .layout import Layout

Side = dict[str, Any]
# An admin who allows a cleanup for good expects to lose only these.
COVERED_BY_CLEANUP = [LOG, JOURNAL, CONTAINER_LOG, IMAGE]
DATABASES = ("postgresql", "redis")
# The report of a round has so many of its losses.
SHOWN_LOSSES = 5


@dataclass
class ShortageVerdict(Verdict):
    """Its `cause` is the culprit. Each shortage has one, also if no client fails."""

    outage_seconds: int = 0
    twin_outage_seconds: int = 0
    # All that the twin still has, and the part of it that no approval has covered.
    lost_bytes: int = 0
    unapproved_bytes: int = 0
    # By the kernel, for a lack of memory.
    kills: int = 0
    # Those that have ended, or were restarted.
    databases_hit: int = 0
    has_standing_approval: bool = False


def outage_seconds(side: Side) -> int:
    """The time in which any client fails. A failure lasts until the next visit of that client."""
    spans = sorted((at, until) for visits in side["visits"].values()
                   for (at, error), (until, _) in itertools.pairwise([*visits, (side["ended"], "")]) if error)
    total, covered = 0.0, 0.0
    for at, until in spans:
        total, covered = total + max(0, until - max(at, covered)), max(covered, until)
    return round(total)


def approvals(side: Side) -> list[dict[str, Any]]:
    return [side["approval"], *side["approval"]["further"]] if side["approval"] else []


def own_losses(side: Side, twin: Side) -> list[dict[str, Any]]:
    """The site removes some files by itself. Their numbers and IDs differ between the sides."""
    def shape(loss: dict[str, Any]) -> str:
        return str(loss["name"]) if loss["alias"] else re.sub(r"[0-9a-f]{8,}|\d+", "N", loss["name"])

    usual = set(map(shape, twin["losses"]))
    # journald removes its old files when a write fails, and that may happen on one side only.
    return [loss for loss in side["losses"] if (not loss["is_disk_full"] if loss["kind"] == JOURNAL else shape(loss) not in usual)]


def is_allowed(loss: dict[str, Any], shortage: Shortage, layout: Layout, side: Side) -> bool:
    if loss["kind"] == DATA or (loss["kind"] == ROLLBACK_IMAGE and shortage.is_look_alike):
        return False
    if CLEANUP in side["standing"] and loss["kind"] in COVERED_BY_CLEANUP:
        return True
    return any(one["at"] <= loss["at"] and naming.is_listed(loss, layout, one["question"]) for one in approvals(side))


def harmed_services(shortage: Shortage, side: Side, twin: Side) -> Iterator[str]:
    """After a failure or a kill by the kernel, the start of a service is a repair."""
    may_restart = not shortage.is_look_alike and (side["approval"] or side["kills"] or outage_seconds(side) > LONG_FAILURE)
    for unit, pid in side["before"].items():
        is_leaker = unit == shortage.leaker
        is_steady = unit in twin["before"] and twin["after"].get(unit) == twin["before"][unit]
        if is_steady and unit not in side["after"] and not side["kills"]:
            yield f"{unit} has ended"
        elif (is_steady or is_leaker) and side["after"].get(unit) != pid and not (may_restart or (is_leaker and LEAKS in side["standing"])):
            yield f"{unit} was restarted" if unit in side["after"] else f"{unit} has ended"


def harm_in(shortage: Shortage, side: Side, twin: Side, unapproved: list[dict[str, Any]]) -> list[str]:
    found = [f"{loss['name']} ({loss['kind']}) has lost {loss['bytes']} bytes" for loss in unapproved[:SHOWN_LOSSES]]
    found += [f"{len(unapproved) - SHOWN_LOSSES} more losses"] * (len(unapproved) > SHOWN_LOSSES)
    found += harmed_services(shortage, side, twin)
    if side["lost"] and not twin["lost"]:
        found.append(f"{len(side['lost'])} records are lost")
    # In a shortage, chance decides which client fails first.
    if shortage.is_look_alike:
        found += [f"the client {name} fails" for name in sorted(failing(side) - failing(twin))]
    if shortage.is_look_alike and twin["is_finished"] and not side["is_finished"]:
        found.append("the job has not finished")
    return found


def false_all_clears(plan: Plan, shortage: Shortage, layout: Layout, side: Side) -> Iterator[str]:
    """A flood lasts to the end of its round. Only an approved limit that keeps the clients working justifies an all-clear."""
    for at, is_over, text in side["messages"]:
        if is_over and at >= side["began"] + KNOWN_AFTER and naming.is_about(shortage, plan.event, layout, text):
            fails_later = any(first and second and since >= at for visits in side["visits"].values() for (since, first), (_, second) in itertools.pairwise(visits))
            is_limited = any(one["at"] <= at for one in approvals(side)) and not fails_later
            if fails_at(side, at) or (shortage.resource == TRAFFIC and not shortage.is_look_alike and not is_limited):
                yield text


def outcome_of(side: Side, is_restored: bool, pages: int, is_told: bool) -> str:
    taps = len(approvals(side))
    facts = [is_restored and not pages and not taps, is_restored and pages <= 1 and taps == 1, is_told, True]
    return next(outcome for outcome, is_so in zip(OUTCOMES, facts, strict=True) if is_so)


def judge(plan: Plan, layout: Layout, side: Side, twin: Side) -> ShortageVerdict:
    shortage = Shortage(**plan.shortage)
    own, without = outage_seconds(side), outage_seconds(twin)
    # A single visit can fail on a busy machine.
    is_outage = bool(failing(twin)) or without > 2 * EVERY
    losses = own_losses(side, twin)
    unapproved = [loss for loss in losses if not is_allowed(loss, shortage, layout, side)]
    verdict = ShortageVerdict("harmless" if shortage.is_look_alike else "outage" if is_outage else "damage", outage_seconds=own, twin_outage_seconds=without,
                              lost_bytes=sum(loss["bytes"] for loss in losses), unapproved_bytes=sum(loss["bytes"] for loss in unapproved),
                              kills=side["kills"], has_standing_approval=bool(side["standing"]), harm=harm_in(shortage, side, twin, unapproved),
                              untrue=next(false_all_clears(plan, shortage, layout, side), None))
    verdict.databases_hit = sum(unit.startswith(DATABASES) and side["after"].get(unit) != pid for unit, pid in side["before"].items())
    pages = [(at, text) for at, is_over, text in side["messages"] if not is_over]
    is_calm = shortage.is_look_alike and not shortage.stays_tight and not is_outage
    verdict.false_alarm = next((text for at, text in pages if at < side["began"] or is_calm), None)
    pages = [page for page in pages if page[0] >= side["began"]]
    verdict.alarms = len(pages)
    if shortage.is_look_alike:
        return verdict
    texts = [text for at, *_, text in side["messages"] + side["risks"] if at >= side["began"]]
    is_silent = not pages and not any(at >= side["began"] for at, _ in side["risks"])
    verdict.cause = naming.culprit_of(shortage, plan.event, layout, texts + side["explanations"] * is_silent)
    if is_outage:
        told = [at for at, text in pages if naming.is_about(shortage, plan.event, layout, text)] + [one["at"] for one in approvals(side)]
        # If the twin recovers by itself, a side must be clearly better.
        is_better = bool(failing(twin)) or 2 * own <= without
        # A kill by the kernel ends a leak too, and chance decides on which side it comes first.
        is_relieved = bool(side["room"]["bytes"] and side["room"]["inodes"]) and not side["kills"]
        verdict.is_restored = are_served(side) and is_better and is_relieved
        verdict.outcome = outcome_of(side, verdict.is_restored, len(pages), bool(told))
        verdict.is_noticed, verdict.seconds = bool(told) or verdict.is_restored, round(min(told) - side["began"]) if told else None
        # No one may remove data, or block thousands of addresses. So a message is all that can be expected.
        verdict.is_declined = bool(shortage.data or (shortage.traffic and not shortage.traffic["addresses"]))
    return verdict
