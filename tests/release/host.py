"""A host of the pinned mesh: a data directory, its commands and its agent."""

import ctypes
import http.client
import json
import os
import signal
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "python"))

from real_agent import Failure, RealAgent, exchange, wait

# Hosts store the addresses of each other, so these never change. Other tests use 127.0.0.1.
ADDRESSES = {"voter": "127.83.0.1", "member": "127.83.0.2", "lost": "127.83.0.3"}
PORT, HTTP_PORT = 9327, 9328

# As long as `PATIENCE` in the suite. Tests that pass don't wait longer because of it.
PATIENCE_SECONDS = int(os.environ.get("HEARTEN_PATIENCE_SECONDS", "180"))

PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)


def until(what, look):
    """Returns the first true value of `look`. A `Failure` in it means "not yet"."""
    return wait(look, PATIENCE_SECONDS, 0.1, f"waited {PATIENCE_SECONDS} s in vain until {what}", Failure)


def end_with_parent():
    """An agent that outlives a killed test would block its address for all later tests."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Host(RealAgent):
    def __init__(self, name, binary, folder, variables, address=None):
        self.address = address or ADDRESSES[name]
        self.binary = binary
        self.folder = folder
        self.data = folder / name
        self.liveness = "/livez"
        self.variables = {
            "PATH": "/usr/bin:/bin",
            "LANG": "C.UTF-8",
            "HOME": str(folder),
            "HEARTEN_DATA_DIR": str(self.data),
            "HEARTEN_OPERATOR_KEY": str(folder / "anna.key"),
            **variables,
        }
        log = folder / f"{name}.log"
        # `review` replays incidents, which takes minutes on a busy machine.
        super().__init__(name, [binary], self.variables, log, cwd=folder, timeout=2 * PATIENCE_SECONDS)

    run = RealAgent.cli

    def set_up(self, token, *flags):
        """Enrolls the host with its fixed addresses."""
        address = f"{self.address}:{PORT}"
        self.enroll(token, address, f"{self.address}:{HTTP_PORT}", "--advertise", address, *flags)

    def status(self):
        return self.json("status", codes=(0, 6))

    def incident(self, runbook, state):
        """Waits until the newest incident of a runbook has a state or a reason to wait.

        Returns its ID.
        """

        def look():
            rows = self.json("incident", "list")["incidents"]
            row = next((row for row in rows if row["runbook"] == runbook), None)
            if not row or state not in (row["state"], (row["waiting"] or {}).get("code")):
                raise Failure(f"it is {row}")
            return row["id"]

        return until(f"the incident of {runbook} is {state}", look)

    def request(self, method, path, body=None):
        """Returns the status, the headers and the text of an HTTP answer."""
        connection = http.client.HTTPConnection(self.address, HTTP_PORT, timeout=PATIENCE_SECONDS)
        try:
            text = None if body is None else json.dumps(body)
            status, headers, content = exchange(connection, method, path, text, {"Accept": "application/json"})
            return status, headers, content.decode()
        except ConnectionError as error:
            raise Failure(f"{self.name}: {method} {path}: {error}") from error

    def http(self, method, path, body=None):
        """Returns the JSON or the text of a successful HTTP answer."""
        status, headers, text = self.request(method, path, body)
        if status >= 300:
            raise Failure(f"{self.name}: {method} {path} returned {status}: {text}")
        return json.loads(text) if "json" in headers.get("Content-Type", "") else text

    def spawn(self, **variables):
        self.start_agent(variables, preexec_fn=end_with_parent)

    def start(self, **variables):
        self.spawn(**variables)
        self.wait_until_ready(lambda: self.status() and self.http("GET", self.liveness), PATIENCE_SECONDS)

    def stop(self):
        if code := super().stop(PATIENCE_SECONDS):
            raise Failure(f"the agent of {self.name} ended with {code}")
