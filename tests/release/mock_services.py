"""Services for `hearten discover` to find. They exist only in the sandbox, and end with it."""

import json
import multiprocessing
import socket
import subprocess
from pathlib import Path

from host import Failure

PROGRAMS = Path("/mocks")
UNITS = Path("/run/mock-units")

# The port of each server, and its answer to any request.
SERVERS = {
    "nginx.service": (80, b"HTTP/1.1 400 Bad Request\r\n\r\n"),
    "postgresql@15-main.service": (5432, b""),
    "redis-server.service": (6379, b"+PONG\r\n"),
}

SYSTEMCTL = f"""
[ "$1" = show ] || exit 1
while [ "$1" != -- ] && [ $# -gt 1 ]; do shift; done
[ "$1" != -- ] || shift
for pattern; do
    for unit in {UNITS}/$pattern; do
        [ ! -e "$unit" ] || cat "$unit"
    done
done
"""


def start():
    if Path(__file__).parent != Path("/tests") or any(Path("/run").iterdir()):
        raise Failure("this is not the sandbox: use `tests/release/run large BINARY`")
    socket.sethostname("sandbox")
    for folder in [PROGRAMS, UNITS, Path("/run/systemd/system")]:
        folder.mkdir(parents=True)
    add_program("systemctl", SYSTEMCTL)
    for name in ["pg_isready", "mariadb-admin", "nginx", "journalctl", "apt-get"]:
        add_program(name, "exit 0")
    for unit, (port, answer) in SERVERS.items():
        add_unit(unit)
        listener = socket.create_server(("127.0.0.1", port))
        move_into(unit, serve(listener, lambda _, answer=answer: answer))
    serve(socket.create_server("/run/docker.sock", family=socket.AF_UNIX), answer_as_engine)


def add_program(name, script):
    (PROGRAMS / name).write_text(f"#!/bin/sh\n{script}\n")
    (PROGRAMS / name).chmod(0o755)


def add_unit(name):
    state = "LoadState=loaded\nActiveState=active\nSubState=running\nResult=success\nNRestarts=0"
    (UNITS / name).write_text(f"Id={name}\n{state}\n\n")


def move_into(unit, pid):
    """Hearten finds the unit of a socket through the control group of its process."""
    group = Path(f"/run/{unit}.cgroup")
    group.write_text(f"0::/system.slice/{unit}\n")
    subprocess.run(["mount", "--bind", group, f"/proc/{pid}/cgroup"], check=True)


def serve(listener, answer):
    """Returns the ID of the only process that holds the socket."""

    def run():
        while True:
            with listener.accept()[0] as client:
                try:
                    client.sendall(answer(client.recv(4096)))
                except ConnectionError:
                    continue  # An agent can stop in the middle of a check.

    with listener:
        process = multiprocessing.get_context("fork").Process(target=run, daemon=True)
        process.start()
    return process.pid


def answer_as_engine(request):
    identity = {"Id": "5" * 64}
    if b"/containers/json" in request:
        body = [identity | {"Names": ["/shop"], "State": "running"}]
    elif b"/json" in request:
        state = {"Status": "running", "Running": True, "ExitCode": 0}
        body = identity | {"Name": "/shop", "State": state, "RestartCount": 0}
    else:
        return b"HTTP/1.0 404 Not Found\r\n\r\n"
    return b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(body).encode()
