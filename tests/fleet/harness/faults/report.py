"""The tables of a run."""

import statistics
from collections.abc import Callable

from . import latent
from .cures import CURES, FILES
from .judge import NOT_PROVEN, OUTCOMES
from .plan import Plan

SCORE = {"outages": lambda verdict: verdict.truth == "outage"} | {name: lambda verdict, name=name: verdict.outcome == name for name in OUTCOMES}
COLUMNS = {
    "rounds": lambda verdict: True,
    "outages": lambda verdict: verdict.truth == "outage",
    "noticed": lambda verdict: verdict.is_noticed,
    "one alarm": lambda verdict: verdict.is_noticed and verdict.alarms <= 1,
    "messages": lambda verdict: verdict.cause is not None,
    "right cause": lambda verdict: verdict.cause == "right",
    "wrong cause": lambda verdict: verdict.cause == "wrong",
    "restored": lambda verdict: verdict.is_restored,
    "harm": lambda verdict: bool(verdict.harm),
    "untrue": lambda verdict: bool(verdict.untrue),
    "harmless": lambda verdict: verdict.truth == "harmless",
    "false alarms": lambda verdict: bool(verdict.false_alarm),
}

COMPARED = ["curable", "healed", "median seconds", "one tap", "paged", "look-alikes", "harm"]
OF_TRIALS = ["rounds", "right", "median seconds", "not proven"]
NAMES_RISK = "a person must decide"


def counts(rounds, columns=COLUMNS):
    return {name: sum(is_so(one.verdict) for one in rounds) for name, is_so in columns.items()}


def comparison(rounds):
    """For each system: the outages that a restart cures, and the jobs that look like them."""
    found = {}
    for name in next((one.verdicts() for one in rounds), {}):
        verdicts = [(one.verdicts()[name], one.plan["event"].get("is_at_work")) for one in rounds]
        curable = [verdict for verdict, _ in verdicts if verdict.cure == "restart"]
        jobs = [verdict for verdict, is_at_work in verdicts if is_at_work]
        healed = [verdict.seconds for verdict in curable if verdict.outcome == "slept"]
        found[name] = dict(zip(COMPARED, [
            len(curable), len(healed), round(statistics.median(healed)) if healed else 0, sum(one.outcome == "one tap" for one in curable),
            sum(one.alarms > 0 for one in curable), len(jobs), sum(bool(verdict.harm) for verdict, _ in verdicts)], strict=True))
    return found


def trial_figures(rounds: list) -> dict:
    """The bad changes are the outages that putting files back cures. The time begins at the end of the command."""
    def row(some: list, is_right: Callable) -> dict:
        times = [one.side["trial"]["seconds"] for one in some if is_right(one)]
        unproven = sum(one.side["trial"].get("code") == NOT_PROVEN for one in some)
        return dict(zip(OF_TRIALS, [len(some), len(times), round(statistics.median(times)) if times else 0, unproven], strict=True))

    def is_cured(one) -> bool:
        return one.verdict.outcome == "slept" and "seconds" in one.side["trial"]

    tried = [one for one in rounds if one.side.get("trial")]
    bad = [one for one in tried if one.verdict.cure == FILES]
    risky = [one for one in bad if NAMES_RISK in " ".join(one.side["trial"]["output"].split())]
    return {"bad": row([one for one in bad if one not in risky], is_cured), "bad, a risk": row(risky, is_cured),
            "harmless": row([one for one in tried if one.verdict.truth == "harmless"], lambda one: not one.verdict.is_rejected)} if tried else {}


def latent_figures(valid, void):
    def by(key):
        return {name: counts([one for one in valid if key(one) == name], latent.COLUMNS) for name in sorted(set(map(key, valid)))}

    return {"stacks": by(lambda one: one.stack), "kinds": by(lambda one: one.plan["event"]["kind"]), "total": counts(valid, latent.COLUMNS),
            "void": void, "median_seconds_to_warn": latent.median_seconds([one.verdict for one in valid])}


def figures(rounds, seconds):
    valid = [one for one in rounds if not one.void]
    if any(one.plan.get("is_latent") for one in valid):
        return latent_figures([one for one in valid if one.plan.get("is_latent")], len(rounds) - len(valid))
    times = [one.verdict.seconds for one in valid if one.verdict.is_noticed]

    def by(key):
        return {name: counts([one for one in valid if key(one) == name]) for name in sorted(set(map(key, valid)))}

    untried = [one for one in valid if not one.plan.get("is_tried")]
    score = {cure: counts([one for one in untried if one.verdict.cure == cure], SCORE) for cure in CURES} | {"total": counts(untried, SCORE)}
    return {"score": score, "trials": trial_figures(valid), "comparison": comparison([one for one in valid if one.rivals]), "conditions": by(lambda one: Plan.of(one.plan).condition),
            "total": counts(valid), "stacks": by(lambda one: one.stack), "kinds": by(lambda one: one.plan["event"]["kind"]),
            "of_files": counts([one for one in valid if one.plan["event"]["touched"]]),
            "void": len(rounds) - len(valid), "median_seconds_to_notice": statistics.median(times) if times else None,
            "rounds_per_hour": round(3600 * len(valid) / seconds) if seconds else None}


def rows(title, columns, *groups):
    def row(name, values):
        return f"{name:<{width}}" + "".join(f"{value:>{len(column) + 2}}" for column, value in zip(columns, values, strict=True))

    width = max([14, *(len(name) for group in groups for name in group)])
    parts = ["\n".join(row(name, one.values()) for name, one in group.items()) for group in groups]
    return row(title, map(str.upper, columns)) + "\n" + "\n\n".join(parts)


def table(found):
    if "score" not in found:
        details = rows("", latent.COLUMNS, found["stacks"], found["kinds"], {"total": found["total"]})
        return f"{details}\n\nVoid rounds: {found['void']}. Median time to warn: {found['median_seconds_to_warn']} s."
    details = rows("", COLUMNS, found["stacks"], found["kinds"], found["conditions"], {"of files": found["of_files"], "total": found["total"]})
    notes = [f"Void rounds: {found['void']}."]
    if found["median_seconds_to_notice"] is not None:
        notes.append(f"Median time to notice: {found['median_seconds_to_notice']:.0f} s.")
    if found["rounds_per_hour"] is not None:
        notes.append(f"Rounds per hour: {found['rounds_per_hour']}.")
    systems = [rows("SYSTEM", COMPARED, found["comparison"])] if found["comparison"] else []
    trials = [rows("ON TRIAL", OF_TRIALS, found["trials"])] if found["trials"] else []
    return "\n\n".join([rows("CURED BY", SCORE, found["score"]), *trials, *systems, details, " ".join(notes)])
