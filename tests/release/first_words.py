"""Asks today's binary the questions of the first release, and gives its answers the recorded words.

A path names the last keys above a value, without list positions. `|` separates alternatives.
"""

# The beginnings of the recorded commands, and of today's.
COMMANDS = {
    "peer ": "host ",
    "guest ": "agentless ",
    "heartbeat ": "job ",
    "raft members": "debug raft",
    "counters": "debug network",
    "signal Gone --over": "alert clear Gone",
    "document show guest/": "document show agentless/",
}

# Users choose the keys and values in these fields.
OF_USERS = ["labels", "facts", "findings", "parameters"]

HOSTS = "host|status|debug raft"

# Today's commands, the path, the recorded word and today's word.
FIELDS = [
    ("host|status|maintenance|runbook list", "", "peers", "hosts"),
    ("incident|explain|check run|runbook run", "", "peer", "host"),
    ("status", "", "untold", "failed_notifications"),
    ("status", "incidents", "escalated", "handed_over"),
    ("incident", "", "untold", "failed_notification"),
    ("incident", "", "because", "trigger"),
    ("incident", "trigger", "peers", "hosts"),
    ("incident", "", "notices", "notifications"),
    ("incident", "notifications", "news", "kind"),
    ("incident", "timeline", "fact", "event"),
    ("incident", "evidence", "steps_failed", "items_failed"),
    ("incident|runbook run", "attempts|steps", "rung", "step"),
    ("runbook run", "rules", "because", "reason"),
    ("runbook list", "", "rungs", "steps"),
    ("agentless", "", "guests", "agentless_hosts"),
    ("job", "", "heartbeats", "jobs"),
    ("job", "recent", "signal", "event"),
    ("alert clear", "", "fires", "active"),
    ("alert clear", "", "news", "changed"),
    ("document show", "document", "heartbeat", "job"),
    ("document show", "document", "rung", "step"),
    ("document show", "document.on", "peer", "host"),
]

# A word that ends with `/` is the beginning of a value.
VALUES = [
    (HOSTS, "state", "alive", "up"),
    (HOSTS, "state", "silent", "agent-down"),
    (HOSTS, "state", "silent", "unreachable"),
    (HOSTS, "state", "left", "stopped"),
    (HOSTS, "state", "joined", "invited"),
    (HOSTS, "role", "worker", "member"),
    (HOSTS, "role", "worker", "spare"),
    ("host show|incident|document show", "silence.kind|trigger.silence|on.host", "crashed", "agent-down"),
    ("host show|incident|document show", "silence.kind|trigger.silence|on.host", "dark", "unreachable"),
    ("incident", "notifications.kind|event", "called", "problem"),
    ("incident", "notifications.kind|event", "asked", "approval"),
    ("incident", "state|timeline.event", "escalated", "handed-over"),
    ("incident", "timeline.event", "called", "notifying"),
    ("incident", "trigger.kind", "untold", "notifier"),
    ("incident", "outcome", "timed out", "timed-out"),
    ("explain", "reason", "not-for-this-peer", "not-for-this-host"),
    ("explain|runbook run", "reason|rules.rule", "cool-down", "cooldown"),
    ("runbook run|document show", "by", "neighbour", "neighbor"),
    ("runbook list", "on", "peer silent", "host silent"),
    ("runbook list", "on", "peer crashed", "host agent-down"),
    ("runbook list", "on", "peer dark", "host unreachable"),
    ("check", "kind", "heartbeat", "job"),
    ("document", "kind", "guest", "agentless"),
    ("document", "document", "guest/", "agentless/"),
    ("document show", "level.scope", "peer", "host"),
    ("document show", "from", "signal:check", "trigger:check"),
    ("document show", "from", "signal:verdict", "trigger:verdict"),
    ("document show", "from", "signal:summary", "trigger:summary"),
]


def ask(host, question):
    """Routes have kept their words."""
    if question.startswith("GET "):
        return host.http(*question.split())
    old = next((old for old in COMMANDS if question.startswith(old)), "")
    command = (COMMANDS.get(old, "") + question.removeprefix(old)).replace("--peer", "--host")
    return translated(host.json(*command.split()), command, ())


def translated(value, command, path):
    if isinstance(value, list):
        return [translated(item, command, path) for item in value]
    if isinstance(value, dict):
        names = {new: old for old, new in rows(FIELDS, command, path)}
        return {
            names.get(key, key): inner if key in OF_USERS else translated(inner, command, (*path, key))
            for key, inner in value.items()
        }
    if not isinstance(value, str):
        return value
    for old, new in rows(VALUES, command, path):
        if value == new or (new.endswith("/") and value.startswith(new)):
            value = value.replace(new, old, 1)
            break
    is_event = command.startswith("incident ") and path[-2:] == ("timeline", "event")
    return "".join(part.capitalize() for part in value.split("-")) if is_event else value


def rows(table, command, path):
    """Yields the pairs of words that apply at this place."""
    for commands, ends, old, new in table:
        is_command = any(f"{command} ".startswith(f"{one} ") for one in commands.split("|"))
        if is_command and any(not end or ".".join(("", *path)).endswith(f".{end}") for end in ends.split("|")):
            yield old, new
