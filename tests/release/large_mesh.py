"""Pins the mesh of `large_story.py`, or checks that a binary opens it whole. Runs in `sandbox`."""

import contextlib
import json
import lzma
import sys
import tarfile
import time
from pathlib import Path

import large_story
import mock_services
import questions
from comparison import differences, masked
from host import Failure, Host, until
from interface_mesh import fields
from large_story import FIRST_TOKEN, KEY, TOKEN
from mesh import open_mesh
from stored_data import READ_AT, WRITTEN_AT, start, unpack, without_owner

BINARY = Path("/hearten")
DATA, ANSWERS = Path("/release/large-data.tar.xz"), Path("/release/large-answers.json.xz")

# A slot of each period begins at WRITTEN_AT. So new results never change the slots of the release.
BEGUN_AT = WRITTEN_AT - 300


class Answers:
    def __init__(self, recorded=None):
        self.records = recorded is None
        self.recorded = recorded or {}

    def compare(self, name, found):
        path = f"large, {name}: "
        if self.records:
            self.recorded.setdefault(name, masked(found, path))
        if lines := list(differences(self.recorded[name], found, path)):
            raise Failure("\n".join(lines))
        return True


def slice_alone(mesh, answers):
    """Everything comes from the file. A status or a stop first waits ten seconds for a voter."""
    sliced = mesh.hosts[-1]
    expect_slice_file(sliced)
    sliced.spawn()
    until("the check in the slice sends its secret", lambda: mesh.webhooks)
    expect("the secret in the slice", mesh.webhooks[0][2], {"token": TOKEN})
    until("the slice is whole", lambda: answers.compare("slice status", sliced.status()))
    has_old_recipes = "document show check/postgresql-15-main" in answers.recorded
    postgresql = "postgresql-15-main-answers" if has_old_recipes else "postgresql-answers"
    for check in ["nginx", "redis-answers", postgresql, "load"]:
        sliced.ok("check", "run", check)
    sliced.kill()


def member_alone(member, answers):
    """With a voter, a member would replace a ledger that it can't read."""
    member.spawn()
    asked = ["document diff 0 1", "secret list"]
    found = until("the member answers", lambda: questions.ask_all(member, asked))
    for question, answer in found.items():
        answers.compare(question, answer)


def documents(host, answers):
    """The text and the meaning of every document stay, whatever today's recipes say."""
    listed = host.json("document", "list")
    answers.compare("document list", listed)
    asked = ["document history", "document diff 0 1", "secret list"]
    rows = [row for row in listed["documents"] if not row["name"].startswith("planned-")]
    asked += [f"document show {questions.document_key(row)}" for row in rows]
    for question, answer in questions.ask_all(host, asked).items():
        answers.compare(question, answer)


def history(mesh, answers):
    asked = [
        f"check show {check} --host {host.name} --period {period}"
        for check in ["load", "containers"]
        for host in mesh.hosts
        for period in ["hour", "day", "week", "month"]
    ]

    def is_whole():
        for question, answer in questions.ask_all(mesh.voter, asked).items():
            (host,) = answer["hosts"]
            expect(f"the problem of {question}", host["problem"], None)
            for result in host["results"]:
                result["verdicts"] = old_slots(result["verdicts"])
                for metric in result["metrics"]:
                    metric["samples"] = old_slots(metric["samples"])
                result["metrics"] = [metric for metric in result["metrics"] if metric["samples"]]
            host["results"] = [result for result in host["results"] if result["verdicts"]]
            answers.compare(question, answer)
        return True

    until("the history is whole", is_whole)


def old_slots(slots):
    end = time.strftime("%Y-%m-%dT%H:%M", time.gmtime(WRITTEN_AT))
    return [slot for slot in slots if slot["at"] < end]


def secrets(mesh):
    """Each recipient decrypts the exact value, also the one of an earlier revision."""
    voter = mesh.voter
    voter.ok("unfreeze")
    voter.ok("approve", voter.incident("copy-key", "awaiting-approval"))
    for host in mesh.hosts:
        voter.ok("incident", "open", "copy-token", "--host", host.name, "--reason", "a test")
    wait_for_copy(mesh.folder / "sliced.key", KEY)
    for host in mesh.hosts:
        wait_for_copy(mesh.folder / f"{host.name}.token", TOKEN)
    voter.ok("document", "rollback", str(voter.status()["revision"] - 1))
    until("the slice has the first token", lambda: mesh.webhooks[-1][2] == {"token": FIRST_TOKEN})


def wait_for_copy(path, value):
    until(f"{path.name} has the secret", lambda: path.exists() and path.read_bytes() == value.encode())


def discovery(mesh, answers):
    """A new service is still found. Recipes change, so only the names of the fields count."""
    mock_services.add_unit("mariadb.service")

    def plan():
        answer = mesh.voter.json("discover")
        # Standing recipes cover it by themselves.
        is_covered = any(one["name"].startswith("mariadb") for one in mesh.voter.json("host", "show", "voter")["checks"])
        return (is_covered or any(one["recipe"] == "mariadb" for one in answer["services"])) and answer

    answers.compare("discover", dict.fromkeys(fields(until("MariaDB is found", plan), "")))


def expect(what, found, wanted):
    if found != wanted:
        raise Failure(f"{what} is {found!r}, and should be {wanted!r}")


def expect_slice_file(host):
    files = [name for name in ["slice", "replica"] if (host.data / name).exists()]
    expect(f"the state of {host.name}", files, ["slice"])


@contextlib.contextmanager
def open_large_mesh(clock):
    with open_mesh(BINARY, clock) as mesh:
        variables = mesh.lost.variables | {"HEARTEN_DATA_DIR": str(mesh.folder / "sliced")}
        mesh.hosts[-1] = Host("sliced", BINARY, mesh.folder, variables, mesh.lost.address)
        for host in mesh.hosts:
            host.variables["PATH"] = f"{mock_services.PROGRAMS}:/usr/bin:/bin"
        try:
            yield mesh
            return
        except Failure as failure:
            # The files end with the sandbox, so `open_mesh` must not offer them.
            logs = [f"{log.name}:\n{log.read_text()[-2000:]}" for log in mesh.folder.glob("*.log")]
            message = "\n".join([*logs, str(failure)])
    raise Failure(message)


def check(answers):
    with open_large_mesh(READ_AT) as mesh:
        unpack(DATA, mesh.folder)
        voter, member, sliced = mesh.hosts
        slice_alone(mesh, answers)
        member_alone(member, answers)
        # The voter applies the log again.
        (voter.data / "replica").unlink()
        start(voter)
        until("the member is up", lambda: voter.json("host", "show", "member")["state"] == "up")
        sliced.start()
        large_story.wait_for_hosts(mesh)
        documents(voter, answers)
        documents(member, answers)
        history(mesh, answers)
        secrets(mesh)
        discovery(mesh, answers)
        # A stop writes the slice again, and adds the new results to the old files.
        sliced.stop()
        expect_slice_file(sliced)
        sliced.start()
        history(mesh, answers)


def pin():
    with open_large_mesh(BEGUN_AT) as mesh:
        large_story.play(mesh)
        for host in reversed(mesh.hosts):
            host.stop()
        with tarfile.open(DATA, "w:xz") as archive:
            for name in [*large_story.LABELS, "anna.key", "load"]:
                archive.add(mesh.folder / name, name, filter=without_owner)
    answers = Answers()
    # The second run finds values that vary.
    for _ in range(2):
        check(answers)
        (mock_services.UNITS / "mariadb.service").unlink()
    ANSWERS.write_bytes(lzma.compress(json.dumps(answers.recorded, indent=1).encode()))


if __name__ == "__main__":
    try:
        mock_services.start()
        if sys.argv[1] == "pin":
            pin()
        else:
            check(Answers(json.loads(lzma.decompress(ANSWERS.read_bytes()))))
    except Failure as failure:
        sys.exit(str(failure))
