"""Turns the recorded inputs of the watcher into rounds of `tests/corpus/watch`. The tests of protocol-watch replay them."""

import itertools
import json

from .visits import LAST_SECONDS

# A replay of a longer recording would cost more than it shows.
INPUTS_MAX = 2500
ZERO = {"secs": 0, "nanos": 0}


def without_defaults(sample):
    """An empty list of backends or clients says more than none."""
    def short(fields):
        return {key: value for key, value in fields.items() if (value and value != ZERO) or (key in ("backends", "clients") and value is not None)}

    return short(sample | {key: short(sample[key]) for key in ("run", "logged", "logged_earlier", "loads")})


def is_eventful(fields):
    """Whether it is more than the pass of an idle service."""
    if result := fields.get("result"):
        return result["verdict"].lower() != "pass"
    work = fields.get("sample", {}).get("Work", {})
    return "Site" in fields.get("sample", {}) or any(key in work for key in ("listeners", "logged"))


def recording(records):
    inputs = [[one["at"], one["watch"][0]["secs"] * 1000 + one["watch"][0]["nanos"] // 10**6, one["watch"][1]] for one in records if "watch" in one]
    all_fields = [next(iter(one[2].values())) for one in inputs]
    for sample in (fields["sample"] for fields in all_fields if "Work" in fields.get("sample", {})):
        # Only a restart asks for the timers, and no replay makes one.
        sample["Work"] = without_defaults(sample["Work"] | {"timers": []})
    checks = {None} | {fields["check"] for fields in all_fields if is_eventful(fields)}
    keys = {fields.get("key") for fields in all_fields if fields.get("check") in checks}
    stored = next(one["stored"] for one in records if "stored" in one)
    stored |= {part: {name: one for name, one in stored[part].items() if name in names} for part, names in [("services", keys), ("checks", checks)]}
    return {"stored": stored, "inputs": [one for one, fields in zip(inputs, all_fields, strict=True) if fields.get("check") in checks]}


def entry(name, decisions, is_outage, is_harmless, failing=()):
    hosts = [recording(records) for records in decisions.values() if any("stored" in one for one in records)]
    found = {"name": name, "is_outage": is_outage, "is_harmless": is_harmless, "failing": failing, "hosts": hosts}
    return json.dumps(found, separators=(",", ":")) if len(hosts) < sum(len(host["inputs"]) for host in hosts) <= INPUTS_MAX else None


def entry_of_round(played, decisions):
    rows = [list(row) for visits in played.side["visits"].values() for fails, row in itertools.groupby(visits, lambda visit: bool(visit[1])) if fails]
    failing = [[round(1000 * row[0][0]), round(1000 * (row[-1][0] - LAST_SECONDS))] for row in rows]
    truth = played.verdict.truth
    return entry(f"{played.stack}-{played.seed}", decisions, truth == "outage", truth == "harmless", failing)


def entry_of_situation(name, decisions):
    """Only for a situation that has ended right. Its results are then the truth."""
    results = [one["watch"][1].get("Checked", {}).get("result") for records in decisions.values() for one in records if "watch" in one]
    kinds = {result["kind"] for result in results if result and result["verdict"].lower() == "fail"}
    return entry(name, decisions, bool(kinds), not kinds & {"Work", "Site", "Program"})
