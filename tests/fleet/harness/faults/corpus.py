"""Turns the inputs that an agent has recorded into rounds of `tests/corpus`. The test `corpus` of node-changes replays them."""

import collections
import json
import re
import subprocess

from ..system import REPOSITORY
from . import watch_corpus
from .mistakes import COMMENTS
from .plan import Plan, is_within

FOLDER = REPOSITORY / "tests/corpus"
# A message may follow its search for the cause by a moment.
SENT_WITHIN = 1
# Keys, hashes and tokens. A path has other signs between its slashes.
KEY = re.compile(r"(?<![\w/+])(?=[A-Za-z+/]*\d)(?=[\d+/a-z]*[A-Z])[A-Za-z\d+/]{40,}=*")


def without_comments(text):
    """Each line keeps its number."""
    def is_comment(line):
        # A semicolon at the end belongs to a statement, or is a typo.
        return line.lstrip().startswith(COMMENTS) and not line.startswith("#!") and ";" not in line[1:] and line != ";"

    return "\n".join("" if is_comment(line) else line for line in text.split("\n"))


def shrink(inputs):
    """Keeps all that has changed, and the files of the services that are involved."""
    involved = {one["name"] for one in inputs["involved"]}
    roots = [root["path"] for name, service in inputs["services"].items() if name in involved for root in service["roots"]]
    entries = inputs["history"]["entries"]
    kept = {subject: entry | {"stamp": 0} for subject, entry in entries.items() if len(entry["versions"]) > 1 or is_within(subject, roots)}
    hashes = {version["state"]["content"] for entry in kept.values() for version in entry["versions"] if version["state"]}
    texts = {name: KEY.sub("Key0" * 10, without_comments(text)) for name, text in inputs["answers"]["texts"].items() if name in hashes}
    return inputs | {"history": inputs["history"] | {"entries": kept}, "answers": inputs["answers"] | {"texts": texts}}


def entry(truth, decisions, began, told_at, passwords):
    """Has the last search of each check before the first message, and the states of the units until then."""
    causes, units = {}, []
    for host, records in decisions.items():
        for record in records:
            if began <= record["at"] / 1000 <= told_at + SENT_WITHIN:
                if "cause" in record:
                    causes[host, record["cause"]["check"]] = record["cause"]
                elif "unit" in record and all(record["unit"]["properties"] != known["properties"] for known in units):
                    units.append(record["unit"])
    text = json.dumps(truth | {"causes": [shrink(one) for one in causes.values()], "units": units}, ensure_ascii=False)
    for number, password in enumerate(passwords):
        text = text.replace(password, f"Plant3dPassw0rd{number}")
    return text if causes or units else None


def entry_of_round(played, decisions):
    plan, side, twin = Plan.of(played.plan), played.side, played.twin["hosts"].values()
    ended = {unit for host in twin for unit in host["before"]["units"].keys() - host["after"]["units"].keys()}
    is_stop = any(action.script.startswith("systemctl stop") for action in plan.event.actions)
    truth = {
        "name": f"{played.stack}-{played.seed}", "event": str(plan), "touched": plan.event.touched,
        "cause": "|".join(plan.event.names) if played.verdict.truth == "outage" and plan.event.names else None,
        "other_work": "|".join(plan.work.names) if plan.work and plan.work.names else None,
        "failed": [] if is_stop else sorted(ended),
        "sound": sorted({unit for host in twin for unit in host["before"]["units"]}) if played.verdict.truth == "harmless" or is_stop else [],
    }
    first = next((at for at, is_over, _ in side["messages"] if at >= side["began"] and not is_over), side["ended"])
    return entry(truth, decisions, side["began"], first, played.world["passwords"])


def add(entries):
    """`entries` has the name of a file, and a line for it or `None`. A line replaces one with the same name."""
    new = collections.defaultdict(list)
    for name, line in entries:
        new[name] += [line] * bool(line)
    FOLDER.mkdir(exist_ok=True)
    for name, lines in new.items():
        file = FOLDER / f"{name}.jsonl.zst"
        known = subprocess.run(["zstd", "-dcq", file], capture_output=True, check=True).stdout.decode().split("\n")[:-1] if file.exists() else []
        rounds = {json.loads(line)["name"]: line for line in known + lines}
        if text := "".join(f"{rounds[one]}\n" for one in sorted(rounds)):
            subprocess.run(["zstd", "-19", "--long=24", "-qfo", file], input=text.encode(), check=True)
            file.chmod(0o644)
    return sum(map(len, new.values()))


def add_run(results):
    """Returns the number of rounds that the watcher can replay."""
    def lines(entry_of, folder=""):
        for played in (one for one in results.rounds() if not one.void):
            yield folder + played.stack, entry_of(played, json.loads(results.file(played.seed, played.stack, "decisions").read_text()))

    add(lines(entry_of_round))
    return add(lines(watch_corpus.entry_of_round, "watch/"))
