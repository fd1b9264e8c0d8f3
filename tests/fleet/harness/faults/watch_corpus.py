"""Turns the recorded inputs of the watcher into rounds of `tests/corpus/watch`. The tests of protocol-watch replay them."""

import itertools
import json

from .visits import LAST_SECONDS

# A replay of a longer recording would cost more than it shows.
INPUTS_MAX = 8000
# The summary of a finding that the host has got from the watcher, and has given back. A replay takes its own.
PASSED_ON = "="
ZERO = {"secs": 0, "nanos": 0}


def without_defaults(sample):
    """An empty list of backends or clients says more than none."""
    def short(fields):
        return {key: value for key, value in fields.items() if (value and value != ZERO) or (key in ("backends", "clients") and value is not None)}

    return short(sample | {key: short(sample[key]) for key in ("run", "logged", "logged_earlier", "loads")})


def is_eventful(fields):
    """Whether it is more than the pass of an idle service."""
    if result := fields.get("result"):
        return result["finding"]["verdict"].lower() != "pass"
    work = fields.get("sample", {}).get("Work", {})
    return "Site" in fields.get("sample", {}) or any(key in work for key in ("listeners", "logged"))


def mark_passed_on(calls):
    latest = {}
    for _, given, outputs in calls:
        fields = next(iter(given.values()))
        look = next(iter(fields.get("look", {"": {}}).values()))
        if finding := fields.get("result", {}).get("finding") or look.get("probed"):
            earlier = latest.pop(fields["check"], None)
            if earlier and (earlier["verdict"], earlier["summary"][:40]) == (finding["verdict"], finding["summary"][:40]):
                finding["summary"] = PASSED_ON
        if "Sampled" in given or "Looked" in given:
            latest.update((fields["check"], one["Finding"]) for one in outputs if "Finding" in one)


def recording(records, is_right):
    """Only a story that has ended right says what its steps must do."""
    records_of_watcher = [one for one in records if "watch" in one and not {"Recorded", "SitesListed", "Told"} & set(one["watch"][1])]
    calls = [one["watch"] for one in records_of_watcher]
    mark_passed_on(calls)
    inputs = [[one["at"], mono["secs"] * 1000 + mono["nanos"] // 10**6, given] for one, (mono, given, _) in zip(records_of_watcher, calls, strict=True)]
    all_fields = [next(iter(one[2].values())) for one in inputs]
    for sample in (fields["sample"] for fields in all_fields if "Work" in fields.get("sample", {})):
        # The evidence of a step has what follows from the timers.
        sample["Work"] = without_defaults(sample["Work"] | {"timers": []})
    acts = [[given["Wished"]["id"], one["Act"]] for _, given, outputs in calls if "Wished" in given for one in outputs if "Act" in one]
    acted_on = {name for name, _ in acts}
    checks = {None} | {fields.get("check") for fields in all_fields if is_eventful(fields) or fields.get("id") in acted_on}
    names = {None} | acted_on | {fields.get("id") for fields in all_fields if fields.get("check") in checks - {None}}
    stored = next(one["stored"] for one in records if "stored" in one)
    stored |= {part: {name: one for name, one in stored[part].items() if name in kept} for part, kept in [("services", names), ("checks", checks)]}
    inputs = [one for one, fields in zip(inputs, all_fields, strict=True) if fields.get("check") in checks and fields.get("id") in names]
    return {"stored": stored, "inputs": inputs, "acts": acts if is_right else []}


def entry(name, decisions, is_outage, is_harmless, failing=None):
    hosts = [recording(records, failing is None) for records in decisions.values() if any("stored" in one for one in records)]
    found = {"name": name, "is_outage": is_outage, "is_harmless": is_harmless, "failing": failing or [], "hosts": hosts}
    return json.dumps(found, separators=(",", ":")) if len(hosts) < sum(len(host["inputs"]) for host in hosts) <= INPUTS_MAX else None


def entry_of_round(played, decisions):
    rows = [list(row) for visits in played.side["visits"].values() for fails, row in itertools.groupby(visits, lambda visit: bool(visit[1])) if fails]
    failing = [[round(1000 * row[0][0]), round(1000 * (row[-1][0] - LAST_SECONDS))] for row in rows]
    truth = played.verdict.truth
    return entry(f"{played.stack}-{played.seed}", decisions, truth == "outage", truth == "harmless", failing)


def entry_of_situation(name, decisions):
    """Only for a situation that has ended right. Its results are then the truth."""
    results = [one["watch"][1].get("Checked", {}).get("result") for records in decisions.values() for one in records if "watch" in one]
    kinds = {result["kind"] for result in results if result and result["finding"]["verdict"].lower() == "fail"}
    return entry(name, decisions, bool(kinds), not kinds & {"Work", "Site", "Program"})
