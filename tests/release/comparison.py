"""Compares an answer with the recorded one. New fields are allowed, and nothing else."""

import json
import re
from pathlib import Path


def read_rules():
    """Returns the patterns of `volatile.txt`, by their first word."""
    rules = {"varies": [], "grows": []}
    for line in (Path(__file__).parent / "volatile.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            kind, pattern = line.split(maxsplit=1)
            rules[kind].append(".*".join(map(re.escape, pattern.split("*"))))
    return (re.compile("|".join(rules[kind])) for kind in ["varies", "grows"])


VARIES, GROWS = read_rules()

# Sentences about a deadline end with the time that remains.
COUNTDOWN = re.compile(r" \(\w+ left\)")
# Up to 0.3.0, the advice to close an incident lacked this option.
REASON = " --reason …"


def masked(answer, path):
    """Returns the answer without the values that vary. They can describe the recording machine."""
    if VARIES.fullmatch(path):
        return "(varies)"
    if isinstance(answer, dict):
        return {key: masked(value, f"{path}.{key}") for key, value in answer.items()}
    if isinstance(answer, list):
        return [masked(item, f"{path}[{place}]") for place, item in enumerate(answer)]
    return COUNTDOWN.sub("", answer).replace(REASON, "") if isinstance(answer, str) else answer


def differences(recorded, found, path):
    """Yields one line for each recorded field that is missing or has another value."""
    if VARIES.fullmatch(path):
        return
    if isinstance(recorded, dict) and isinstance(found, dict):
        for key, value in recorded.items():
            if key in found:
                yield from differences(value, found[key], f"{path}.{key}")
            else:
                yield f"{path}.{key} is missing"
    elif isinstance(recorded, list) and isinstance(found, list):
        yield from list_differences(recorded, found, path)
    elif type(recorded) is not type(found) or recorded != masked(found, path):
        yield f"{path} was {json.dumps(recorded)}, and is {json.dumps(found)}"


def list_differences(recorded, found, path):
    if GROWS.fullmatch(path) and len(found) > len(recorded):
        rest = iter(found)
        for place, item in enumerate(recorded):
            if all(any(differences(item, other, f"{path}[{place}]")) for other in rest):
                yield f"{path}[{place}] is missing or has changed: {json.dumps(item)}"
                return
    elif len(found) != len(recorded):
        yield f"{path} had {len(recorded)} items, and has {len(found)}: {json.dumps(found)[:2000]}"
    else:
        for place, (item, other) in enumerate(zip(recorded, found)):
            yield from differences(item, other, f"{path}[{place}]")
