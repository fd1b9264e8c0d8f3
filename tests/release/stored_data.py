"""Writes the data of a release, and checks that another binary reads the same from it.

The release and the binary under test go through the same situations, with the same data and at the
same time of the clock. `Recorder` saves the answers of the first, and `Checker` compares those of
the second.
"""

import json
import lzma
import random
import re
import shutil
import sys
import tarfile
import time
from datetime import datetime, timezone

import questions
import story
from comparison import differences, masked
from host import Failure, until
from mesh import open_mesh

# The data is written in the past. So all its deadlines have passed on the real clock, and a test
# with that clock has the same result today and in ten years.
WRITTEN_AT = int(datetime(2024, 1, 15, 12, tzinfo=timezone.utc).timestamp())
READ_AT = WRITTEN_AT + 120

# An answer is recorded when it has not changed for this long. All active checks run in this time.
SETTLE_SECONDS = 6

# A debug build leads after about one second.
LAST_KILL_SECONDS = 3

PASSPHRASE = ["--passphrase-file", "passphrase"]
STORED = "voter member voter.backup passphrase anna.key bob.key web.ok shop.ok".split()
EVIDENCE_FILE = "/proc/sys/kernel/ostype"

# These questions have the same answer at any time. So have those about finished incidents.
LASTING = re.compile(r"document |runbook show|check list|operator list|audit |incident evidence")

# The data comes from an earlier boot of this machine, or from another one. So a failing check says this at first.
AFTER_BOOT = "starting: it has 2m for its first pass; "


def voter(mesh, judge):
    """The voter starts after a crash, with the member stopped."""
    start(mesh.voter)
    judge.everything("voter", mesh.voter)
    verify_audit_log(mesh.voter)
    incident = mesh.voter.incident("restart-web", "resolved")
    mesh.voter.ok("incident", "evidence", incident, "--file", EVIDENCE_FILE, "--output", "copy")
    if (copy := (mesh.folder / "copy").read_text()) != "Linux\n":
        raise Failure(f"the file in the evidence of {incident} contains {copy!r}")


def log(mesh, judge):
    """The voter has lost its copy of the ledger, so it applies all old records again."""
    (mesh.voter.data / "replica").unlink()
    start(mesh.voter)
    judge.everything("voter", mesh.voter)
    verify_audit_log(mesh.voter)


def killed(mesh, judge):
    """The voter is killed ever later in its first start. Each start finds what the last one has left."""
    seconds = random.uniform(0.005, 0.02)
    while seconds < LAST_KILL_SECONDS:
        mesh.voter.spawn()
        time.sleep(seconds)
        if not mesh.voter.is_running():
            raise Failure(f"the voter no longer starts:\n{mesh.voter.log.read_text()[-2000:]}")
        mesh.voter.kill()
        print(f"killed after {seconds:.3f} s", file=sys.stderr)
        seconds *= random.uniform(1.1, 1.9)
    start(mesh.voter)
    judge.history("voter", mesh.voter)
    verify_audit_log(mesh.voter)


def member(mesh, judge):
    """The member has no one to ask, so it shows its own copy."""
    mesh.member.start()
    judge.everything("member", mesh.member)


def upgrade(mesh, judge):
    """Both hosts start, move to the newest format, and finish what the release has begun."""
    hosts = [mesh.voter, mesh.member]
    for host in hosts:
        start(host)
    until("the member is up", lambda: mesh.voter.json("host", "show", "member")["state"] == "up")
    until("the member is past its boot", lambda: skip_start_delay(mesh.member, judge))
    for host in hosts:
        judge.everything(f"{host.name} in the mesh", host)
    # A host with the old release holds the format back.
    mesh.voter.ok("host", "remove", "lost")
    newest = json.loads(mesh.voter.ok("debug", "release"))["newest_format"]
    for host in hosts:
        until(f"{host.name} has format {newest}", lambda: host.status()["format"] == newest)
    for host in hosts:
        host.stop()
        start(host)
    for host in hosts:
        judge.history(f"{host.name} in the mesh", host)
    mesh.member.ok("approve", mesh.member.incident("replace-disk", "awaiting-approval"))
    done = mesh.member.json("incident", "show", mesh.member.incident("replace-disk", "resolved"))
    steps = [attempt["step"] for attempt in done["attempts"]]
    if steps != ["drain", "drain", "order", "undrain"]:  # The second attempt verifies the first.
        raise Failure(f"the approved sequence has run {steps}")
    mesh.member.ok("review", mesh.member.json("review")["proposals"][0]["id"], "--approve")
    for host in hosts:
        until(f"{host.name} has the proposed revision", lambda: host.status()["revision"] == 7)
        verify_audit_log(host)


def backup(mesh, judge):
    """The voter is restored from its backup, and recovers the mesh."""
    shutil.rmtree(mesh.voter.data)
    mesh.voter.ok("restore", "voter.backup", *PASSPHRASE)
    mesh.voter.start()
    judge.everything("restored", mesh.voter)
    mesh.voter.ok("recover", "--yes")
    until("the restored host leads", lambda: mesh.voter.status()["quorum"])
    judge.history("restored", mesh.voter)
    verify_audit_log(mesh.voter)


def later(mesh, judge):
    """Both hosts start with the real clock, years after the data was written."""
    for host in [mesh.voter, mesh.member]:
        start(host)
        judge.history(f"{host.name} in the mesh", host)
        verify_audit_log(host)


SITUATIONS = {run.__name__: run for run in [voter, log, killed, member, upgrade, backup, later]}


def start(host):
    host.start()
    until(f"{host.name} has a leader", lambda: host.status()["quorum"])


def skip_start_delay(host, judge):
    """Returns whether the queue fails. Once the log has the boot, a restart ends the delay."""
    checks = host.json("host", "show", host.name)["checks"]
    if any(map(is_after_boot, checks)):
        host.stop()
        start(host)
        judge.count_restart(host)
        return False
    return any(check["name"] == "queue" and check["verdict"] == "fail" for check in checks)


def is_after_boot(check):
    return check["verdict"] == "unknown" and (check["summary"] or "").startswith(AFTER_BOOT)


def verify_audit_log(host):
    until(f"the audit log of {host.name} is valid", lambda: host.json("audit", "verify"))


class Checker:
    def __init__(self, answers):
        self.answers = answers

    def everything(self, name, host):
        self.compare(self.answers[name], host)

    def history(self, name, host):
        """Compares only what neither time nor later changes can alter."""
        answers = self.answers[name]
        over = [row["id"] for row in answers["incident list"]["incidents"] if row["closed_at"]]
        about = {f"incident {verb} {id}" for id in over for verb in ["show", "explain"]}
        lasting = [question for question in answers if question in about or LASTING.match(question)]
        self.compare({question: answers[question] for question in lasting}, host)

    def count_restart(self, host):
        """Expects one more start than the release has recorded."""
        for name in ["voter in the mesh", "member in the mesh"]:
            self.answers[name][f"host show {host.name}"]["generation"] += 1

    def compare(self, recorded, host):
        """A host that has just started needs some time, for example to run its checks."""
        unsettled = list(recorded)

        def is_equal():
            found = questions.ask_all(host, unsettled)
            # A member that runs alone can't write its boot to the log, so its delay can't be skipped.
            for check in filter(is_after_boot, found.get("host show member", {}).get("checks", [])):
                check.update(verdict="fail", summary=check["summary"].removeprefix(AFTER_BOOT))
            lines = {key: list(differences(recorded[key], found[key], f"{key}: ")) for key in found}
            unsettled[:] = [question for question in found if lines[question]]
            if unsettled:
                raise Failure("\n".join(line for key in unsettled for line in lines[key]))
            return True

        until(f"{host.name} answers as the release did (see node/book/contributing.md)", is_equal)


class Recorder(Checker):
    def everything(self, name, host):
        if name in self.answers:
            return super().everything(name, host)
        asked = [question for question in questions.of(host) if can_answer(host, name, question)]

        def settles():
            time.sleep(SETTLE_SECONDS)
            found = questions.ask_all(host, asked)
            before = self.answers.get(name)
            self.answers[name] = {key: masked(found[key], f"{key}: ") for key in found}
            if before and before != self.answers[name]:
                raise Failure("\n".join(line for key in found for line in differences(before[key], found[key], f"{key}: ")))
            return before is not None

        until(f"{host.name} gives the same answers twice", settles)


def can_answer(host, name, question):
    """A backup has no evidence, and the member alone has only its own."""
    if question.startswith("review "):  # It replays incidents, which is slow.
        return name == "restored"
    if not question.startswith("incident evidence"):
        return True
    if name == "member":
        return host.json("incident", "show", question.split()[-1])["host"] == "member"
    return name != "restored"


def check(situation, binary, release):
    with lzma.open(release / "answers.json.xz") as file:
        play(situation, binary, release, Checker(json.load(file)))


def pin(binary, release):
    write_data(binary, release / "data.tar.xz")
    recorder = Recorder({})
    for situation in SITUATIONS:
        play(situation, binary, release, recorder)
    with lzma.open(release / "answers.json.xz", "wt") as file:
        json.dump(recorder.answers, file, indent=1)


def play(situation, binary, release, judge):
    with open_mesh(binary, None if situation == "later" else READ_AT) as mesh:
        unpack(release / "data.tar.xz", mesh.folder)
        SITUATIONS[situation](mesh, judge)


def write_data(binary, path):
    with open_mesh(binary, WRITTEN_AT) as mesh:
        story.play(mesh)
        none_pending = "hearten_notifications_pending 0\n"
        until("all are notified", lambda: none_pending in mesh.voter.http("GET", "/metrics"))
        mesh.member.stop()
        (mesh.folder / "passphrase").write_text("a passphrase for tests\n")
        # A stop saves the ledger and empties the write-ahead log. The crash leaves newer records.
        mesh.voter.stop()
        start(mesh.voter)
        mesh.voter.ok("alert", "raise", "AfterRestart")
        mesh.voter.ok("backup", "voter.backup", *PASSPHRASE)
        mesh.voter.kill()
        with tarfile.open(path, "w:xz") as archive:
            for name in STORED:
                archive.add(mesh.folder / name, name, filter=without_owner)


def without_owner(entry):
    entry.uid, entry.gid, entry.uname, entry.gname, entry.mtime = 0, 0, "", "", WRITTEN_AT
    return entry


def unpack(path, folder):
    """The files get the current user and time. Evidence expires by the time of its file."""
    with tarfile.open(path) as archive:
        for entry in archive:
            target = folder / entry.name
            if entry.isdir():
                target.mkdir()
            else:
                target.write_bytes(archive.extractfile(entry).read())
            target.chmod(entry.mode)
