"""Migrates a mesh of the first release, and compares every record with what that release has shown."""

import hashlib
import json
import lzma
import shutil
import subprocess
import tarfile
import time

import first_story
import first_words
from comparison import differences, masked
from first_story import FOLDER, ask
from host import Failure, until
from mesh import open_mesh
from stored_data import WRITTEN_AT, verify_audit_log

# This part of the name of each question selects its own exceptions in `volatile.txt`.
PREFIX = "format 1, "
STORED = ["voter", "member", "lost", "web.ok", "restart.sh"]


def use_old_layout(mesh):
    """The first release has the operator's key in a data directory, and no `/livez`."""
    for host in mesh.hosts:
        host.variables["HEARTEN_OPERATOR_KEY"] = str(mesh.voter.data / "operator.key")
        host.liveness = "/ping"


def pin(binary, folder):
    with open_mesh(binary, WRITTEN_AT) as mesh:
        use_old_layout(mesh)
        first_story.play(mesh)
        # All active checks run in this time.
        time.sleep(3)
        answers = {question: ask(mesh.voter, question) for question in first_story.questions(mesh.voter)}
        for host in reversed(mesh.hosts):
            host.stop()
        with tarfile.open(folder / "format-1.tar.xz", "w:xz") as archive:
            for name in STORED:
                archive.add(mesh.folder / name, name, filter=without_owner)
    answers = {question: masked(answer, f"{PREFIX}{question}: ") for question, answer in answers.items()}
    (folder / "format-1.json.xz").write_bytes(lzma.compress(json.dumps(answers, indent=1).encode()))


def without_owner(entry):
    entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
    return entry


def migrate(binary, folder):
    with open_mesh(binary, WRITTEN_AT + 300) as mesh:
        use_old_layout(mesh)
        subprocess.run(["tar", "--no-same-owner", "-xpf", folder / "format-1.tar.xz"], cwd=mesh.folder, check=True)
        fails(mesh.voter, ["run"], "hearten migrate")
        fails(mesh.voter, ["migrate", "voter"], "must be outside the old one")
        for host in mesh.hosts:
            host.data.rename(mesh.folder / f"{host.name}.old")
            del host.variables["HEARTEN_OPERATOR_KEY"]
        before = contents(mesh)
        refuse_mistakes(mesh)
        interrupt(mesh.voter)
        for _ in range(2):
            mesh.voter.ok("migrate", "voter.old")
            for host in [mesh.member, mesh.lost]:
                host.ok("migrate", f"{host.name}.old", "--ticket", "voter/migration.ticket")
        if contents(mesh) != before:
            raise Failure("the migration has changed an old directory")
        for host in mesh.hosts:
            host.start()
        first_story.wait_for_voters(mesh, first_words.ask)
        answers = json.loads(lzma.decompress((folder / "format-1.json.xz").read_bytes()))
        upgrade_texts(mesh.voter, answers)
        until("all records are the same", lambda: compare(mesh.voter, answers))
        continue_work(mesh)


def contents(mesh):
    files = [path for path in mesh.folder.glob("*.old/**/*") if path.is_file()]
    return {path: (path.stat().st_mtime_ns, hashlib.sha256(path.read_bytes()).digest()) for path in files}


def fails(host, arguments, hint):
    done = host.run(*arguments)
    if done.returncode == 0 or hint not in done.stderr:
        raise Failure(f"{' '.join(arguments)} should fail with {hint!r}: {done.stderr}")


def refuse_mistakes(mesh):
    member, copy = mesh.member, mesh.folder / "copy"
    fails(member, ["migrate", "member.old"], "use --ticket")
    fails(member, ["migrate", "member.old", "--ticket", "restart.sh"], "is not a ticket")
    member.ok("operator", "key", "--create", "--key", "other.key")
    fails(member, ["migrate", "member.old", "--key", "other.key"], "not the operator's key")
    shutil.copytree(mesh.folder / "voter.old", copy)
    (copy / "control.sock").touch()
    fails(mesh.voter, ["migrate", "copy"], "has crashed")
    (copy / "replica").write_bytes((copy / "replica").read_bytes()[:-1])
    fails(mesh.voter, ["migrate", "copy"], "it is damaged")


def interrupt(host):
    """Kills a migration when it begins each of its steps."""
    for step in range(2, 5):
        command = [host.binary, "migrate", "voter.old"]
        options = {"cwd": host.folder, "env": host.variables, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, **options) as migration:
            seen = [line for line in migration.stderr if line.startswith(f"[{step}/4]") and not migration.kill()]
        if not seen and not (host.data / "hearten.toml").exists():
            raise Failure(f"the migration has not shown step {step}")


def upgrade_texts(host, answers):
    """Gives the recorded texts of documents today's words."""
    folder = host.folder / "texts"
    folder.mkdir()
    shown = [answer for question, answer in answers.items() if question.startswith("document show")]
    shown = [answer for answer in shown if answer["text"] != "(varies)"]
    for number, answer in enumerate(shown):
        (folder / f"{number}.toml").write_text(answer["text"])
    host.ok("document", "upgrade", "texts")
    for number, answer in enumerate(shown):
        answer["text"] = (folder / f"{number}.toml").read_text()
    for answer in (answer for question, answer in answers.items() if question.startswith("document diff")):
        for change in answer["documents"]:
            change["diff"] = change["diff"].replace("guest", "agentless")


def compare(host, answers):
    found = [
        line
        for question, recorded in answers.items()
        for line in differences(recorded, first_words.ask(host, question), f"{PREFIX}{question}: ")
    ]
    if found:
        raise Failure("\n".join(found))
    return True


def continue_work(mesh):
    """The old operator's key approves a step of an old incident. A script in a file gets the old variables."""
    voter = mesh.voter
    voter.ok("unfreeze")
    voter.ok("approve", first_story.incident(voter, "replace-disk", "waiting")["id"])
    done = voter.json("incident", "show", first_story.incident(voter, "replace-disk", "resolved")["id"])
    expect([attempt["output"] for attempt in done["attempts"]], ["drained member\n", "ordered for member\n"])
    expect(first_story.break_web(mesh), f"restart on voter at {voter.address}\n")
    voter.ok("alert", "raise", "ExporterDown", "--host", "voter")
    messages = lambda: [body for path, _, body in mesh.webhooks if path == "/ops" and body.get("host") == "voter"]
    expect(until("the hook gets a signed message", messages)[0]["event"], "problem")
    voter.ok("document", "rollback", "3")
    newest = json.loads(voter.ok("debug", "release"))["newest_format"]
    for host in mesh.hosts:
        until(f"{host.name} has format {newest}", lambda: host.status()["format"] == newest)
        verify_audit_log(host)


def words(binary, folder):
    """The examples of the first release are valid, and can be rewritten."""
    with open_mesh(binary) as mesh:
        host = mesh.voter
        examples = sorted((FOLDER / "examples").iterdir())
        shutil.copytree(FOLDER / "examples", mesh.folder / "examples")
        validated = host.run("document", "validate", "examples")
        expect((validated.returncode, validated.stderr.count("`rung` is now `step`")), (0, 7))
        host.ok("document", "upgrade", "examples")
        validated = host.run("document", "validate", "examples")
        expect((validated.returncode, validated.stderr.count("is now")), (0, 0))
        for example in examples:
            with open(mesh.folder / "examples" / example.name) as upgraded:
                lines = list(zip(example.read_text().splitlines(), upgraded.read().splitlines(), strict=True))
            expect([old for old, new in lines if not new.endswith(old.partition("#")[2])], [])


def expect(found, expected):
    if found != expected:
        raise Failure(f"expected {expected!r}, but found {found!r}")


TASKS = {"pin-first": pin, "migrate": migrate, "words": words}
