"""Fills a mesh of three hosts with the first release, and asks it about every record."""

import shutil
from pathlib import Path

from host import HTTP_PORT, PORT, Failure, until
from story import LABELS

FOLDER = Path(__file__).parent / "58c0cc42"
EXTRA = '[[guest]]\nname = "extra"\nsurgeon_sha256 = "%s"\n'
RESTART = 'echo "$HEARTEN_RUNG on $HEARTEN_PEER at $HEARTEN_PEER_ADDRESS"; touch "$HOME/web.ok"\n'
SECRETS = 'hook = "for all hosts"\n\n[peer.voter]\nhook = "for the voter"\n'
JOB = {"app": "shop", "component": "export"}


def play(mesh):
    """Uses only commands of the first release."""
    voter, folder = mesh.voter, mesh.folder
    found(mesh)
    (folder / "web.ok").touch()
    (folder / "restart.sh").write_text(RESTART)
    shutil.copytree(FOLDER / "documents", folder / "documents")
    voter.ok("apply", "documents")
    for text in [EXTRA % ("02" * 32), EXTRA % ("03" * 32), '[[remove]]\nkind = "guest"\nname = "extra"\n']:
        (folder / "extra.toml").write_text(text)
        voter.ok("apply", "extra.toml")
    voter.ok("document", "rollback", "2")
    voter.ok("token", "create", "--name", "invited", "--ttl", "12h")
    for path in ["backup/start", "backup", "learned", "weekly/start", "sync?create=1", "backup/3"]:
        voter.http("POST", f"/ping/key/{path}", "a message")
    voter.ok("heartbeat", "pause", "sync")
    voter.http("POST", "/reservation", JOB | {"frequency": 24, "time_units": "hours", "owner": "bob"})
    voter.http("POST", "/checkin", JOB)
    voter.http("POST", "/snooze", JOB | {"duration": 48, "time_units": "hours"})
    voter.http("POST", "/", {"api_key": "key", "check": "orders", "metric": 42})
    break_web(mesh)
    voter.ok("signal", "ExporterDown", "--host", "lost", "--summary", "it is down", "--for", "9h")
    voter.ok("signal", "Gone", "--label", "a=b")
    voter.ok("signal", "Gone", "--label", "a=b", "--over")
    voter.ok("incident", "ack", incident(voter, "exporter", "escalated")["id"])
    incident(voter, "backup-failed", "escalated")
    mesh.lost.kill()
    incident(voter, "silent", "escalated")
    mesh.lost.start()
    incident(voter, "silent", "resolved")
    voter.ok("runbook", "run", "replace-disk", "--peer", "member", "--reason", "it clicks")
    until("the runbook waits", lambda: "approv" in (incident(voter, "replace-disk", "waiting")["waiting_for"] or ""))
    voter.ok("maintenance", "start", "kernel", "--for", "4h", "--peer", "lost", "--reason", "a new kernel")
    voter.ok("freeze", "--reason", "the migration")


def found(mesh):
    for host in mesh.hosts:
        address = f"{host.address}:{PORT}"
        options = ["--name", host.name, "--listen", address, "--advertise", address]
        options += ["--http", f"{host.address}:{HTTP_PORT}"]
        options += [part for label in LABELS[host.name].split(",") for part in ["--label", label]]
        if host is mesh.voter:
            host.ok("init", "--mesh", "first", *options)
        else:
            token = mesh.voter.ok("token", "create").strip()
            host.ok("join", "--peer", f"{mesh.voter.address}:{PORT}", "--token", token, *options)
        secrets = host.data / "secrets.toml"
        secrets.touch(0o600)
        secrets.write_text(SECRETS)
        host.start()
        until(f"{host.name} has a leader", lambda: host.status()["quorum"])
    wait_for_voters(mesh, ask)


def wait_for_voters(mesh, ask):
    def all_vote(host):
        rows = ask(host, "peer list")["peers"]
        return [row["state"] == "alive" and row["role"] in ("leader", "voter") for row in rows] == [True] * 3

    for host in mesh.hosts:
        until(f"{host.name} sees three voters", lambda: all_vote(host))


def break_web(mesh):
    """Returns the output of the step that has repaired it."""
    known = {row["id"] for row in incidents(mesh.voter)}
    (mesh.folder / "web.ok").unlink()
    until("the check fails", lambda: [row for row in incidents(mesh.voter) if row["id"] not in known and row["runbook"] == "restart-web"])
    done = incident(mesh.voter, "restart-web", "resolved")
    return mesh.voter.json("incident", "show", done["id"])["attempts"][-1]["output"]


def incidents(host):
    return host.json("incident", "list")["incidents"]


def incident(host, runbook, state):
    def look():
        row = next((row for row in incidents(host) if row["runbook"] == runbook), None)
        if not row or row["state"] != state:
            raise Failure(f"it is {row}")
        return row

    return until(f"the incident of {runbook} is {state}", look)


def questions(host):
    """Commands and routes that together show every record."""
    lists = ["peer", "document", "check", "runbook", "incident", "alert", "heartbeat", "guest", "stream", "maintenance"]
    asked = ["status", "document history", "raft members", "counters", *(f"{name} list" for name in lists)]
    asked += [f"peer show {row['name']}" for row in host.json("peer", "list")["peers"]]
    asked += [f"document show {row['kind']}/{row['name']}" for row in host.json("document", "list")["documents"]]
    asked += [f"document diff {number} {number + 1}" for number in range(1, host.status()["revision"])]
    asked += [f"heartbeat show {row['name']}" for row in host.json("heartbeat", "list")["heartbeats"]]
    for row in incidents(host):
        views = ["show", "explain"] + ["evidence"] * (row["runbook"] == "restart-web")
        asked += [f"incident {view} {row['id']}" for view in views]
    asked += ["explain --check web --peer member", "runbook run replace-disk --peer voter --dry-run"]
    return asked + ["check run web", "signal Gone --over", "GET /v1/alerts", "GET /reservation", "GET /heartbeats?api_key=key"]


def ask(host, question):
    first, *others = question.split()
    return host.http(first, *others) if first == "GET" else host.json(first, *others)
