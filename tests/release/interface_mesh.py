"""The interface of a running mesh: JSON fields, routes, metrics and exit codes."""

import re

import questions
from host import until
from interface_commands import schema_keys

# These answers describe the moment, so they are not among the questions about stored data.
MOMENTARY = ["audit verify", "debug raft", "debug network", "GET /", "GET /counters", "GET /nodes"]

# The keys of these objects are data, such as the names of labels.
DATA_KEYS = re.compile(r"\.(labels|where|document|environment|rehearsal\.skipped)$")

# Only a slow run has this field. See `questions.NO_BROKER`.
LATE_FIELD = ".facts.stream_problem"

# A command for each case that scripts can tell apart.
EXITS = {
    "done": "host list",
    "failed": "document validate voter/hearten.toml",
    "wrong usage": "host list --no-such-flag",
    "not found": "host show no-such-host",
    "not allowed": "freeze --reason test --key dave.key",
    "conflict": "host remove member",
    "no agent": "host list --data-dir none",
    "check fails": "check run queue --data-dir member",
    "drift": "apply --check extra.toml",
    "monitoring plugin, critical": "status --check",
    "monitoring plugin, unknown": "status --check --data-dir none",
}

TEST = '[[test]]\nname = "quiet"\nhosts = { a = {} }\nlasts = "1s"\nexpect_no = [{ step = "*" }]\n'


def items(mesh, changes, known):
    voter = mesh.voter
    yield from json_fields(voter, changes)
    yield from openapi_fields(voter.http("GET", "/v1/openapi.json"))
    yield from webhook_fields(mesh.webhooks)
    yield from routes(voter, known)
    yield from metrics(voter.http("GET", "/metrics"))
    yield from exit_codes(voter)
    if "hearten_check_value gauge" in known("metric"):
        yield from metrics(with_fresh_value(mesh))


def with_fresh_value(mesh):
    """Only a failing check reports a value here, and the one of the story may have expired."""
    (mesh.folder / "web.ok").unlink(missing_ok=True)
    until("the check reports a value", lambda: "hearten_check_value{" in mesh.voter.http("GET", "/metrics"))
    return mesh.voter.http("GET", "/metrics")


def json_fields(host, changes):
    answers = questions.ask_all(host, questions.of(host) + MOMENTARY)
    (host.folder / "test.toml").write_text(TEST)
    (host.folder / "crontab").write_text("0 3 * * * root /usr/local/bin/backup\n")
    others = {
        "check show": host.json("check", "show", "web"),
        "drill": host.json("drill", "--host", "member", codes=(0, 7)),
        "import cron": host.json("import", "cron", "crontab", "--system", "--host", "voter"),
        "recipe list": host.json("recipe", "list"),
        "doctor": host.json("doctor", codes=(0, 7)),
        "incident search": host.json("incident", "search", "crashed"),
        "recover": host.json("recover", "--force"),
        "test": host.json("test", "test.toml"),
    }
    for question, answer in [*answers.items(), *others.items(), *changes]:
        found = set(fields(answer, "")) - {LATE_FIELD}
        yield from (f"json {command_of(question)}: {field}" for field in found)


def command_of(question):
    """Removes the arguments: `incident show INC-4` is `incident show`."""
    words = question.partition("?")[0].split()
    has_two_words = words[0] != "review" and " --" not in " ".join(words[:2])
    return " ".join(words[: 2 if has_two_words else 1])


def fields(value, path):
    if isinstance(value, dict) and not DATA_KEYS.search(path):
        for key, inner in value.items():
            yield f"{path}.{key}"
            yield from fields(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for inner in value:
            yield from fields(inner, f"{path}[]")


def openapi_fields(openapi):
    """Unlike real answers, the schemas also have the fields and values of rare states."""
    for path, methods in openapi["paths"].items():
        operation = methods["get"]
        yield from (f"openapi {path}?{parameter['name']}" for parameter in operation["parameters"])
        schema = operation["responses"]["200"]["content"]["application/json"]["schema"]
        schema = resolved(schema, openapi["components"]["schemas"])
        yield from (f"openapi {path}: {key}" for key in schema_keys(schema, ""))


def resolved(schema, definitions):
    if isinstance(schema, list):
        return [resolved(inner, definitions) for inner in schema]
    if not isinstance(schema, dict):
        return schema
    if "$ref" in schema:
        return resolved(definitions[schema["$ref"].rpartition("/")[2]], definitions)
    return {key: resolved(inner, definitions) for key, inner in schema.items()}


def webhook_fields(webhooks):
    for _, headers, body in webhooks:
        yield from (f"webhook {field}" for field in fields(body, ""))
        own = [name.lower() for name in headers if re.match("(?i)x-|idempotency", name)]
        yield from (f"webhook header {name}" for name in own)


def routes(host, known):
    """Sends a method that no route has. The answer lists those that the route does have."""
    listed = re.findall(r"`[A-Z]+ (/[^` ]*)`", host.ok("help", "access"))
    for path in {*listed, *(route.split()[1] for route in known("route"))}:
        example = path.replace("{uuid}", "0" * 8 + "-0000" * 3 + "-" + "0" * 12)
        example = re.sub(r"\{\w+\}", "unknown", example)
        status, headers, text = host.request("PATCH", example)
        if "Allow" in headers:
            yield from (f"route {it} {path}" for it in re.findall(r"\w+", headers["Allow"]))
        elif status == 404 and text != host.request("PATCH", "/no-such-path")[2]:
            yield f"route ANY {path}"


def metrics(text):
    yield from (f"metric {name}" for name in re.findall(r"^# TYPE (\w+ \w+)", text, re.M))
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", text, re.M):
        yield from (f"metric {name}{{{label}}}" for label in re.findall(r'(\w+)="[^"]*"', labels))


def exit_codes(host):
    """Changes the mesh, so this runs last."""
    for case, command in EXITS.items():
        yield f"exit-code {host.run(*command.split()).returncode} {case}"
    host.ok("operator", "require", "--documents", "2")
    yield f"exit-code {host.run('apply', 'extra.toml').returncode} proposed"
