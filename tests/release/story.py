"""Fills a new mesh with data of every kind, as operators and other systems would."""

import shutil
from datetime import datetime, timedelta
from pathlib import Path

from host import until

DOCUMENTS = Path(__file__).parent / "documents"
LABELS = {"voter": "role=web,zone=a", "member": "role=db,zone=b", "lost": "role=spare,zone=b"}
EXTRA = '[[check]]\nname = "extra"\nwhere = { role = "none" }\ncommand = "true"\nevery = "%s"\n'


def play(mesh):
    """Returns the JSON answers to the changes that it made, by command or route."""
    story = Story(mesh)
    story.found_mesh()
    story.add_operators()
    story.apply_documents()
    story.call_jobs()
    story.fail_checks()
    story.raise_alerts()
    mesh.voter.incident("backup-again", "handed-over")
    story.run_runbooks()
    story.hold_repairs()
    story.lose_host()
    return story.answers


class Story:
    def __init__(self, mesh):
        self.mesh, self.folder, self.voter = mesh, mesh.folder, mesh.voter
        self.answers = []

    def command(self, name, *arguments, codes=(0,)):
        answer = self.voter.json(*name.split(), *arguments, codes=codes)
        self.answers.append((name, answer))
        return answer

    def post(self, path, body):
        answer = self.voter.http("POST", path, body)
        self.answers.append((f"POST {path}", answer))
        return answer

    def in_four_hours(self):
        """The mesh's clock can differ from the one of this process."""
        now = self.voter.json("document", "history")["revisions"][0]["at"].replace("Z", "+00:00")
        return (datetime.fromisoformat(now) + timedelta(hours=4)).isoformat()

    def found_mesh(self):
        for host in self.mesh.hosts:
            options = ["--label", LABELS[host.name]]
            if host is self.voter:
                host.set_up(None, "--mesh", "pinned", "--operator", "anna", *options)
            else:
                host.set_up(self.voter.token("--member"), *options)
            secrets = host.data / "secrets.toml"
            secrets.touch(0o600)
            secrets.write_text('hook = "a secret for tests"\n')
            host.start()
            until(f"{host.name} has a leader", lambda: host.status()["quorum"])
        self.voter.ok("token", "create", "--name", "invited", "--ttl", "12h")

    def add_operators(self):
        for name, role in [("bob", "author"), ("carol", "approver"), ("dave", "viewer")]:
            key = self.voter.ok("operator", "key", "--create", "--key", f"{name}.key").strip()
            scope = ["--where", "role=db"] if name == "carol" else []
            self.voter.ok("operator", "add", name, key, "--role", role, *scope)
        self.voter.ok("operator", "remove", "dave")

    def apply_documents(self):
        for service in ["web", "queue", "shop"]:
            (self.folder / f"{service}.ok").touch()
        shutil.copytree(DOCUMENTS, self.folder / "documents")
        extra = self.folder / "extra.toml"
        self.command("apply", "documents", "-m", "the first revision")
        extra.write_text(EXTRA % "1m")
        self.command("apply", "extra.toml", "--dry-run")
        self.command("apply", "extra.toml", "-m", "add a check", "--key", "bob.key")
        extra.write_text(EXTRA % "2m")
        self.voter.ok("review", self.propose(), "--approve")
        extra.write_text('[[remove]]\nkind = "check"\nname = "extra"\n')
        self.command("apply", "extra.toml", "-m", "remove the check")
        self.command("document rollback", "2")
        extra.write_text(EXTRA % "3m")
        self.command("apply", "extra.toml", "--canary", "member")
        extra.write_text(EXTRA % "4m")
        self.propose()

    def propose(self):
        self.command("apply", "extra.toml", "--propose", "-m", "less often", "--key", "bob.key")
        return self.voter.json("review")["proposals"][0]["id"]

    def call_jobs(self):
        for path in ["backup/start", "backup", "report", "sync?create=1", "backup/3"]:
            self.voter.http("POST", f"/ping/key/{path}", "a message")
        self.voter.ok("job", "pause", "report")
        job = {"app": "shop", "component": "export"}
        self.post("/reservation", job | {"frequency": 24, "time_units": "hours", "owner": "bob"})
        self.post("/checkin", job)
        self.post("/snooze", job | {"duration": 48, "time_units": "hours"})
        self.post("/", {"api_key": "key", "check": "orders", "metric": 42})

    def fail_checks(self):
        (self.folder / "web.ok").unlink()
        self.voter.incident("restart-web", "resolved")
        (self.folder / "queue.ok").unlink()
        (self.folder / "shop.ok").unlink()
        self.voter.ok("incident", "ack", self.voter.incident("flush-queue", "handed-over"))
        self.voter.incident("shop", "resolved")
        until("the program is notified", (self.folder / "notifier.env").exists)
        self.command("check run", "web")
        self.command("notifier test", "hook")

    def raise_alerts(self):
        self.command("alert raise", "TooHot", "--host", "member", "--summary", "81 degrees")
        self.voter.incident("heat-alert", "handed-over")
        self.command("alert clear", "TooHot", "--host", "member")
        self.voter.incident("heat-alert", "resolved")
        self.command("alert raise", "Gone")
        gone = self.voter.json("alert", "list")["alerts"][0]["id"]
        self.command("alert end", gone, "--reason", "its sender is gone")
        labels = {"alertname": "DiskFull", "host": "voter", "severity": "critical"}
        alert = {"status": "firing", "labels": labels, "annotations": {"summary": "/srv is full"}}
        self.post("/v1/alertmanager", {"version": "4", "alerts": [alert]})
        self.voter.incident("disk-alert", "handed-over")
        labels = {"alertname": "Noise", "host": "member"}
        self.post("/api/v2/alerts", [{"labels": labels, "endsAt": self.in_four_hours()}])
        self.post("/v1/passive", {"host": "member", "service": "swap", "return_code": 1})
        self.command("agentless new", "old-nas", "--label", "role=legacy")

    def run_runbooks(self):
        for ending in [["approve"], ["deny"], ["incident", "close"]]:
            self.command("runbook run", "ask-first", "--host", "voter")
            incident = self.voter.incident("ask-first", "awaiting-approval")
            self.voter.ok(*ending, incident, "--reason", "decided", "--key", "bob.key")
            if ending == ["deny"]:
                self.voter.ok("incident", "close", incident, "--reason", "not needed")
            self.voter.incident("ask-first", "resolved" if ending == ["approve"] else "closed")
        self.command("runbook run", "replace-disk", "--host", "voter", "--dry-run")
        self.command("incident open", "replace-disk", "--host", "voter", "--reason", "disk 2")
        self.voter.incident("replace-disk", "awaiting-approval")

    def hold_repairs(self):
        self.voter.ok("freeze", "--reason", "a drill")
        self.answers.append(("status", self.voter.status()))
        self.voter.ok("unfreeze")
        for name in ["over", "rack-work"]:
            options = ["--for", "12h", "--where", "role=legacy", "--reason", "new cables"]
            self.voter.ok("maintenance", "start", name, *options)
        self.voter.ok("maintenance", "end", "over")
        silence = {"createdBy": "carol", "comment": "known", "endsAt": self.in_four_hours()}
        matcher = {"name": "alertname", "value": "Noi.*", "isRegex": True}
        self.post("/api/v2/silences", silence | {"matchers": [matcher]})

    def lose_host(self):
        self.mesh.lost.kill()
        self.voter.incident("silent-host", "handed-over")
