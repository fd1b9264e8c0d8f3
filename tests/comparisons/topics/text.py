"""Text from users, alerts and checks stays text.

For requests, the original is the text itself, and ours is what Python's parsers read from the request.
For terminals, the original is an output without control characters.
"""

import json
import os
import pty
import re
import subprocess
import sys
import tty
import urllib.parse
from xml.etree import ElementTree

from harness.agent import Agent, until
from harness.case import Case
from harness.request_log import RequestLog
from harness.saved_files import short

VALUES = ["a/b?c=d#e", "../../admin", "%2e%2e", "a+b &c=d%41;", "\"q\" \\ <b>&amp;'", "café ☃", "${secret:key}"]
SECRET = "p+w&x=%41 \"\\<é>\nline"

# A server resolves these segments even if they are escaped (RFC 3986, 5.2.4 and 6.2.2.2).
NOT_SENT = ("not sent", "the request would reach another resource")
SEGMENTS = [("{}", ".."), ("{}", "."), (".{}", "."), ("{}", ""), ("{}", "..."), ("{}.json", "."), ("a?b={}", "..")]

# Sets the title, changes the color, clears the screen with an 8-bit code, and overwrites earlier text.
ESCAPES = "x\x1b]0;title\x07\x1b[31m\x9b2J\x08\x7f\ry"
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")


def toml(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{toml(key)} = {toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")


def documents(**kinds):
    return "".join(f"{kind} = {toml(items)}\n" for kind, items in kinds.items())


def incident(agent, runbook, *states):
    """Waits until the incident of a runbook has one of these states."""

    def found():
        rows = agent.json("incident", "list")["incidents"]
        return next((row["id"] for row in rows if row["runbook"] == runbook and row["state"] in states), None)

    number = until(found)
    assert number, agent.ok("incident", "list")
    return number


def parsed(parse, text):
    try:
        return parse(text)
    except (ValueError, KeyError, ElementTree.ParseError) as error:
        return f"unreadable: {error}"


def form(text):
    return urllib.parse.parse_qs(text, keep_blank_values=True, strict_parsing=True)


# The content type, the body, and a parser that returns the value.
BODIES = [
    (None, '{"value": "VALUE"}', lambda body: json.loads(body)["value"]),
    ("application/merge-patch+json", '{"value": "VALUE"}', lambda body: json.loads(body)["value"]),
    ("application/x-www-form-urlencoded", "a=1&value=VALUE", lambda body: form(body)["value"][0]),
    ("Application/X-WWW-Form-Urlencoded; charset=UTF-8", "value=VALUE", lambda body: form(body)["value"][0]),
    ("text/xml; charset=utf-8", "<value>VALUE</value>", lambda body: ElementTree.fromstring(body).text),
    ("text/plain", "VALUE", str),
]


def http_steps(agent, server):
    labels = [*VALUES, "..", ".", "...", ""]
    variable = {value: f"${{HEARTEN_PARAM_V{number}}}" for number, value in enumerate(labels)}
    calls = {}
    for value in VALUES:
        calls["url", value] = {"url": f"{server.url}/members/{variable[value]}/drain?name={variable[value]}&a=1"}
    for segment, value in SEGMENTS:
        calls["segment", segment, value] = {"url": f"{server.url}/pools/members/{segment.format(variable[value])}"}
    sources = {"labels": ("|".join(variable[value] for value in VALUES), "|".join(VALUES))}
    sources["a secret"] = ("${secret:key}", SECRET)
    for kind, body, _ in BODIES:
        for source, (text, _) in sources.items():
            headers = {"Content-Type": kind} if kind else {}
            calls["body", kind, source] = {"url": server.url, "headers": headers, "body": body.replace("VALUE", text)}

    # The server answers with an error, so each step is followed by the next one at once.
    steps = []
    for number, call in enumerate(calls.values()):
        headers = {**call.get("headers", {}), "n": str(number)}
        steps.append({"name": f"s{number}", "http": {**call, "method": "POST", "headers": headers}})
    params = {f"v{number}": {"from": f"alert:v{number}", "default": ""} for number in range(len(labels))}
    runbook = {"name": "calls", "on": {"check": "pod"}, "params": params, "step": steps}
    agent.apply(documents(check=[{"name": "pod", "every": "1s", "alert": {"alertname": "Pod"}}], runbook=[runbook]))
    alert = {f"v{number}": value for number, value in enumerate(labels) if value}
    agent.http("POST", "/api/v2/alerts", [{"labels": {"alertname": "Pod", "host": "web-1", **alert}}])
    incident(agent, "calls", "handed-over")
    sent = {list(calls)[int(request.headers["n"])]: request for request in server.requests}

    def address(target):
        parts = urllib.parse.urlsplit(target)
        return [urllib.parse.unquote(part) for part in parts.path.split("/")[1:]], urllib.parse.parse_qs(parts.query)

    def target(*key):
        return address(sent[key].target) if key in sent else NOT_SENT[0]

    for value in VALUES:
        original = (["members", value, "drain"], {"name": [value], "a": ["1"]})
        yield Case(f"the label {value!r} in a URL", target("url", value), original)
    for segment, value in SEGMENTS:
        intended = NOT_SENT if segment.format(value) in ("", ".", "..") else None
        original = address(f"/pools/members/{segment.format(value)}")
        name = f"the label {value!r} in the path {segment.format('LABEL')}"
        yield Case(name, target("segment", segment, value), original, intended)
    for kind, _, parse in BODIES:
        for source, (_, original) in sources.items():
            request = sent.get(("body", kind, source))
            ours = parsed(parse, request.body.decode()) if request else NOT_SENT[0]
            yield Case(f"{source} in a body of the type {kind or 'by default'}", ours, original)


def secrets_in_other_places(agent, server):
    """`${secret:NAME}` is replaced or refused. It is never sent as it is."""
    word = "${secret:word}"
    url, hook = f"{server.url}/{word}", {"name": "hook", "kind": "webhook", "url": server.url}
    step = {"name": "call", "http": {"url": url}}
    notify, check = ["notifier", "test", "hook"], ["check", "run", "web"]
    places = {
        "the body of a webhook": ({"notifier": [{**hook, "body": f'{{"key": "{word}"}}'}]}, notify),
        "the URL of a webhook": ({"notifier": [{**hook, "url": url}]}, notify),
        "the URL of ntfy": ({"notifier": [{**hook, "kind": "ntfy", "url": url}]}, notify),
        "the URL of a check": ({"check": [{"name": "web", "every": "1h", "http": url}]}, check),
        "the URL of a step": (
            {"runbook": [{"name": "call", "on": {"operator": True}, "step": [step]}]},
            ["runbook", "run", "call", "--host", "web-1"],
        ),
        "the URL of check_in": ({"mesh": {"check_in": {"url": url, "every": "1s"}}}, ["status"]),
    }
    for place, (kinds, command) in places.items():
        server.requests.clear()
        done = agent.try_apply(documents(**kinds), "--prune")
        if done.returncode == 0:
            agent.cli(*command)
            until(lambda: server.requests, 20)
        said = str([(request.target, request.body) for request in server.requests[:1]] or done.stderr)
        is_right = "sesame" in said if done.returncode == 0 else "secret" in said
        right = "replaced or refused"
        yield Case(f"a secret in {place}", right if is_right else "neither", right, detail=short(said))


def in_terminal(agent, *words):
    """The exit code of a command, and all that it sends to its terminal."""
    ours, theirs = pty.openpty()
    tty.setraw(theirs)
    streams = {"stdin": subprocess.DEVNULL, "stdout": theirs, "stderr": theirs}
    process = subprocess.Popen([*agent.command, *words], env={**agent.env, "NO_COLOR": "1"}, **streams)
    os.close(theirs)
    output = b""
    try:
        while part := os.read(ours, 65536):
            output += part
    except OSError:
        pass  # Linux reports the end of a terminal as an error.
    os.close(ours)
    return process.wait(), output.decode(errors="replace")


def controls(name, output):
    lines = [line for line in output.split("\n") if CONTROL.search(line)]
    return Case(f"control characters in {name}", bool(lines), False, detail=short(" ".join(lines)))


def terminals(agent):
    def shown(line, *more):
        words = [word.replace("ESCAPES", ESCAPES) for word in line.split()]
        code, output = in_terminal(agent, *words, *more)
        assert "Usage:" not in output, output
        return controls(f"`{line}`", output)

    noise = agent.home / "noise"
    noise.write_text(f"{ESCAPES}\n{ESCAPES}\n", newline="")
    fails = f"cat {noise}; cat {noise} >&2; exit 2 # {ESCAPES}"
    evidence = [{"run": fails}, {"files": [str(noise)]}]
    steps = [{"name": "try", "run": fails}, {"name": "ask", "run": fails, "approve": True}]
    text = documents(
        check=[
            {"name": "noisy", "every": "1s", "fail_after": 1, "command": fails},
            {"name": "alerts", "every": "1s", "alert": {"alertname": "Noise"}},
            {"name": "backup", "job": "backup", "period": "1d", "host": "web-1", "alert_text": ESCAPES},
        ],
        runbook=[
            {"name": "repair", "on": {"check": "noisy"}, "evidence": evidence, "step": steps},
            {"name": "manual", "on": {"operator": True}, "step": steps[1:]},
        ],
        notifier=[{"name": "pager", "kind": "command", "run": fails}],
        host=[{"name": "web-1", "description": ESCAPES}],
    )
    path = agent.home / f"{ESCAPES}.toml"
    path.write_text(text)
    yield shown("apply --message ESCAPES", path)
    repair = incident(agent, "repair", "waiting")
    yield shown(f"deny {repair} --reason ESCAPES")
    alert = {"labels": {"alertname": "Noise", "host": "web-1", "pod": ESCAPES}, "annotations": {"summary": ESCAPES}}
    stray = {"labels": {"alertname": ESCAPES, "host": ESCAPES}}
    agent.http("POST", "/api/v2/alerts", [alert, stray])
    agent.http("POST", "/ping/any/backup/fail", ESCAPES)
    agent.http("POST", "/echo", ESCAPES)
    reservation = {"app": "shop", "component": "db", "frequency": 1, "time_units": "hours"}
    agent.http("POST", "/reservation", {**reservation, "owner": ESCAPES, "notify": ESCAPES, "alert_msg": ESCAPES})
    agent.http("POST", "/checkin", {"app": "shop", "component": "db", "notes": ESCAPES})

    def by_check():
        return {row["trigger"].get("check"): row["id"] for row in agent.json("incident", "list")["incidents"]}

    assert until(lambda: {"alerts", "backup"} <= set(by_check())), agent.ok("incident", "list")
    numbers = {name: by_check()[name] for name in ("noisy", "alerts", "backup")}
    yield shown(f"incident close {repair} --reason ESCAPES")
    yield shown("runbook run manual --host web-1 --reason ESCAPES")
    for line in [
        "alert raise Local --summary ESCAPES",
        "freeze --reason ESCAPES",
        "freeze --reason again",
        "maintenance start work --for 1h --reason ESCAPES",
        "pause --reason ESCAPES",
        "runbook run manual --host web-1",
        "status --check",
        "audit verify",
        "notifier test pager",
        "document diff 0",
        "document rollback 0 --dry-run",
        f"incident evidence {repair}",
        "incident search title",
        "host show ESCAPES",
        "job show ESCAPES",
        "apply ESCAPES",
        "test ESCAPES",
        "simulate ESCAPES",
    ]:
        yield shown(line)
    for line in [
        *("status", "doctor", "audit", "stats --by problem", "host list", "host show web-1", "alert list"),
        *("check list", "check run noisy", "runbook list", "runbook show repair", "maintenance list"),
        *("runbook run repair --host web-1 --dry-run", "job list", "job show backup", "job show shop/db"),
        *("document list", "document show check/noisy", "document show host/web-1", "document history"),
        *(f"explain --check {name} --host web-1" for name in numbers),
        "incident list",
    ]:
        yield shown(line)
    for name, number in numbers.items():
        for command in ("show", "explain"):
            output = in_terminal(agent, "incident", command, number)[1]
            yield controls(f"`incident {command}` about the check {name}", output)
    for line in ["status --json", "alert list --json", "check run noisy --json", "job show backup -o yaml"]:
        yield shown(line)
    summaries = [row["summary"] for row in json.loads(in_terminal(agent, "alert", "list", "--json")[1])["alerts"]]
    original = [row["summary"] for row in json.loads(agent.http("GET", "/v1/alerts")[1])["alerts"]]
    yield Case("JSON in a terminal has the same values", sorted(summaries), sorted(original))

    path.write_text(f"[[check]]\n{toml(ESCAPES)} = 1\nname = {toml(ESCAPES)}\n")
    yield shown("document validate", path)
    agent.cli("unfreeze")
    agent.cli("freeze", "--reason", "first\nOK - second")
    lines = agent.cli("status", "--check").stdout.count("\n")
    yield Case("lines of `status --check` with a line end in a reason", lines, 1)
    yield controls("the log of the agent", agent.log.read_bytes().decode(errors="replace"))


def join_tokens(agent):
    """Each process has its own token. The stand-ins sleep, and only have the command line of an agent."""
    lines = {
        "up TOKEN": lambda token: ["hearten", "up", token],
        "join --via ADDRESS TOKEN": lambda token: ["hearten", "join", "--via", "127.0.0.1:1", token],
        "up TOKEN in capitals": lambda token: ["hearten", "up", token.upper()],
        "env HEARTEN_TOKEN=TOKEN": lambda token: ["env", f"HEARTEN_TOKEN={token}", "hearten", "up"],
        "a long script with a token": lambda token: ["sh", "-c", f"{'true; ' * 42}hearten up '{token}'"],
    }
    tokens = {name: agent.ok("token", "create").strip() for name in lines}
    sleeper = [sys.executable, "-c", "input()"]
    pipes = {"stdin": subprocess.PIPE}
    processes = [subprocess.Popen([*sleeper, *words(tokens[name])], **pipes) for name, words in lines.items()]
    (log := agent.home / "cloud-init.log").write_text("\n".join(tokens.values()))
    items = {"processes": {"processes": True}, "ps": {"run": "ps -eww -o args"}, "a file": {"files": [str(log)]}}
    step = [{"name": "nothing", "run": "true"}]
    runbooks = [
        {"name": f"look-{number}", "on": {"operator": True}, "cooldown": "0s", "evidence": [item], "step": step}
        for number, item in enumerate(items.values())
    ]
    check = {"name": "agents", "every": "1h", "process": {"pattern": "hearten (up|join)"}}
    agent.apply(documents(runbook=runbooks, check=[check]))
    texts = {"the output of a process check": json.dumps(agent.check("agents"))}
    for name, runbook in zip(items, runbooks):
        agent.ok("runbook", "run", runbook["name"], "--host", "web-1")
        texts[f"evidence of {name}"] = agent.ok("incident", "evidence", incident(agent, runbook["name"], "resolved"))
    for process in processes:
        process.communicate(b"\n")

    def stored(token, text):
        # All tokens of a mesh end alike, but their beginning is random.
        return token[12:40] in text.lower()

    listing = texts.pop("evidence of processes")
    assert all(f" {process.pid} " in listing for process in processes), listing
    for name, token in tokens.items():
        yield Case(f"evidence of processes has the token of {name}", stored(token, listing), False)
    for name, text in texts.items():
        yield Case(f"{name} has a join token", any(stored(token, text) for token in tokens.values()), False)


def cases():
    secrets = f'key = {toml(SECRET)}\nword = "sesame"\n'
    with Agent(secrets=secrets) as agent, RequestLog(500) as server:
        yield from http_steps(agent, server)
    with Agent(secrets=secrets) as agent, RequestLog() as server:
        yield from secrets_in_other_places(agent, server)
    with Agent() as agent:
        yield from terminals(agent)
    with Agent() as agent:
        yield from join_tokens(agent)
