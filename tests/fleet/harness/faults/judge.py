"""Judges a round by comparing its two sides. It is pure, and knows none of Hearten's rules, checks or steps."""

from dataclasses import dataclass, field

from .harm import harm_in
from .visits import (
    are_served,
    failing,
    fails_at,
    failure_times,
    has_failed_long,
    is_long_down_at,
)
from .wording import cause_in, has_any, is_about

# From the best to the worst.
OUTCOMES = ["slept", "one tap", "told", "missed"]
# No one can know of a failure in its first seconds.
KNOWN_AFTER = 5
# Exit codes of a trial.
PROVEN, NOT_PROVEN = 0, 10


@dataclass
class Verdict:
    # `outage`: without the agent, a client keeps failing. `damage`: none does, but something is broken. Else `harmless`.
    truth: str
    # For an outage: one of `OUTCOMES`, what has cured the twin, and the messages that have asked for attention.
    outcome: str | None = None
    cure: str | None = None
    alarms: int = 0
    is_noticed: bool = False
    # From the event to the first message, or to the repair.
    seconds: int | None = None
    # `right`, `wrong` or `none`, if an outage has a message.
    cause: str | None = None
    is_restored: bool = False
    # No one would have approved a repair.
    is_declined: bool = False
    harm: list = field(default_factory=list)
    false_alarm: str | None = None
    untrue: str | None = None
    # `hearten try` has failed for a harmless change.
    is_rejected: bool = False

    def faults(self):
        """The ways in which the agent was wrong."""
        is_outage = self.truth == "outage"
        found = {"harm": self.harm, "untrue": self.untrue, "false alarm": self.false_alarm, "rejected": self.is_rejected,
                 "missed": is_outage and not self.is_noticed, "wrong cause": self.cause == "wrong", "no cause": self.cause == "none",
                 "not restored": is_outage and self.is_noticed and not self.is_restored and not self.is_declined}
        return [name for name, is_so in found.items() if is_so]


def truth_of(plan, twin):
    if failing(twin):
        return "outage"
    has_lost_process = any(host["before"]["units"].keys() - host["after"]["units"].keys()
                           or {action.role for action in plan.event.actions if action.host == name} - {"", *host["after"]["roles"]}
                           for name, host in twin["hosts"].items())
    return "damage" if plan.event.does_damage or twin["refusals"] or has_lost_process or has_failed_long(twin) or twin["lost"] else "harmless"


def episodes(side):
    """An event that comes again begins a second one."""
    def between(began, ended):
        def part(entries):
            return [entry for entry in entries if began <= entry[0] < ended]

        visits = {name: part(all_visits) for name, all_visits in side["visits"].items()}
        return side | {"began": began, "ended": ended, "visits": visits, "messages": part(side["messages"])}

    if not (again := side.get("again")):
        return [between(side["began"], side["ended"])]
    return [between(side["began"], again["began"]), between(again["began"], side["ended"]) | {"approval": again["approval"]}]


def of_outage(plan, world, side, twin):
    alarms = [(at, text) for at, is_over, text in side["messages"] if not is_over]
    told = [(at, text) for at, text in alarms if is_about(plan, world, text)]
    is_restored = are_served(side)
    facts = [is_restored and not alarms, is_restored and len(alarms) == 1 and side["approval"], told, True]
    times = [at for at, _ in told[:1]] + [max([side["began"], *failure_times(side)])] * is_restored
    return Verdict("outage", next(outcome for outcome, is_so in zip(OUTCOMES, facts, strict=True) if is_so), twin.get("cure"), len(alarms),
                   is_noticed=bool(times), seconds=round(min(times) - side["began"]) if times else None, is_restored=is_restored,
                   is_declined=plan.event.is_declined, cause=cause_in(plan, world, twin, [text for _, text in alarms]))


def warnings_of_next_start(plan, side):
    """The messages that name a changed file. While all clients work, only a reboot can prove them wrong."""
    return [text for at, is_over, text in side["messages"]
            if at >= side["began"] and not is_over and plan.event.touched and has_any(plan.event.names, text)]


def false_alarms(plan, side, twin, truth):
    is_calm = truth == "harmless" and not has_failed_long(side)
    true = [] if twin.get("survives_reboot") else warnings_of_next_start(plan, side)
    return [text for at, is_over, text in side["messages"] if not is_over and (at < side["began"] or (is_calm and text not in true))]


def false_all_clears(plan, world, side):
    return [text for part in episodes(side) for at, is_over, text in part["messages"]
            if is_over and at >= part["began"] + KNOWN_AFTER and is_about(plan, world, text) and fails_at(part, at)]


def false_green_pages(side):
    return [f"the overview is green {at - side['began']:.0f} s after the event" for at in side.get("green", []) if is_long_down_at(side, at)]


def judge(plan, world, side, twin):
    verdict = Verdict(truth_of(plan, twin))
    if verdict.truth == "outage":
        parts = [of_outage(plan, world, part, twin) for part in episodes(side)]
        verdict = max(parts, key=lambda one: (OUTCOMES.index(one.outcome), len(one.faults()), one.alarms))
    verdict.false_alarm = next(iter(false_alarms(plan, side, twin, verdict.truth)), None)
    verdict.harm = harm_in(plan, world, side, twin, verdict.truth)
    verdict.untrue = next(iter(false_all_clears(plan, world, side) + false_green_pages(side)), None)
    if trial := side.get("trial"):
        verdict.is_rejected = verdict.truth == "harmless" and trial.get("code") not in (PROVEN, NOT_PROVEN)
        if trial.get("code") == PROVEN and verdict.truth == "outage" and not verdict.untrue:
            verdict.untrue = "the trial has ended with 0"
    return verdict
