"""Fills a large mesh with secrets, discovered documents, check history and a slice."""

import subprocess
from pathlib import Path

from host import PORT, Failure, until

# The oldest member of a zone keeps the whole ledger. So the second one gets a slice.
LABELS = {"voter": "role=web,zone=a", "member": "role=db,zone=b", "sliced": "role=shop,zone=b"}
LARGE_FROM = 129

FIRST_TOKEN, TOKEN = "the first token for tests", "the second token for tests"
KEY = "\n".join(f"line {number} of a key for tests: ä \"'$\\" for number in range(100))

DISCOVERED = [
    "agent-clock", "agent-log", "containers", "disks", "failed-units", "memory", "nginx",
    "postgresql", "postgresql-answers", "redis",
]  # fmt: skip


def play(mesh):
    voter, _, sliced = mesh.hosts
    found_mesh(mesh)
    voter.ok("discover", "--apply")
    checks = {row["name"] for row in voter.json("check", "list")["checks"]}
    if missing := set(DISCOVERED) - checks:
        raise Failure(f"{missing} were not discovered, but only {checks}")
    set_load(mesh, 0)
    set_secret(voter, "token", FIRST_TOKEN)
    set_secret(voter, "key", KEY, "--where", "role=shop")
    set_secret(voter, "removed", "a removed secret for tests")
    voter.ok("secret", "remove", "removed")
    # So many host documents give each later revision an index.
    hosts = ["sliced", *(f"planned-{number}" for number in range(LARGE_FROM))]
    (mesh.folder / "hosts.toml").write_text("".join(f'[[host]]\nname = "{name}"\nlabels = {{ rack = "1" }}\n' for name in hosts))
    voter.ok("apply", "large.toml", "hosts.toml")
    set_secret(voter, "token", TOKEN)
    fill_history(mesh)
    voter.ok("alert", "raise", "RaidDegraded", "--host", "sliced")
    voter.ok("incident", "open", "copy-key", "--host", "sliced", "--reason", "a new key")
    voter.incident("copy-key", "awaiting-approval")
    until("the alert has an incident", lambda: voter.status()["incidents"]["open"] == 2)
    voter.ok("freeze", "--reason", "an upgrade")
    grow(mesh)
    until("the member has a slice", lambda: has_slice(sliced))


def found_mesh(mesh):
    (mesh.folder / "large.toml").write_text(Path(__file__).with_name("large.toml").read_text())
    for host in mesh.hosts:
        options = ["--label", LABELS[host.name]]
        if host is mesh.voter:
            host.set_up(None, "--mesh", "large", "--operator", "anna", *options)
        else:
            host.set_up(mesh.voter.token("--member"), *options)
        host.start()
    wait_for_hosts(mesh)


def wait_for_hosts(mesh):
    def are_up():
        return all(mesh.voter.json("host", "show", name)["state"] == "up" for name in LABELS)

    until("all hosts are up", are_up)


def set_secret(host, name, value, *options):
    command = [host.binary, "secret", "set", name, *options]
    subprocess.run(command, env=host.variables, input=value.encode(), check=True)


def set_load(mesh, code):
    (mesh.folder / "load.new").write_text(f"{code}\n")
    (mesh.folder / "load.new").replace(mesh.folder / "load")


def fill_history(mesh):
    def wait_for(check, time):
        def all_have_it():
            hosts = mesh.voter.json("check", "show", check)["hosts"]
            return all(any(one["day"][time] for one in host["results"]) for host in hosts)

        until(f"the history of {check} has {time}", all_have_it)

    for code, time in enumerate(["pass_ms", "warn_ms", "fail_ms", "unknown_ms"]):
        set_load(mesh, code)
        wait_for("load", time)
    set_load(mesh, 0)
    wait_for("containers", "pass_ms")


def grow(mesh):
    """The further hosts join, and never start."""
    token = mesh.voter.ok("token", "create", "--member", "--uses", str(LARGE_FROM)).strip()
    for number in range(len(mesh.hosts), LARGE_FROM):
        name, address = f"spare-{number}", f"127.83.1.{number}:{PORT}"
        mesh.voter.ok("join", token, "--name", name, "--listen", address, "--data-dir", name)


def has_slice(host):
    """Only a host with the whole ledger counts the hosts."""
    return "hearten_hosts" not in host.http("GET", "/metrics")
