"""A host of the pinned mesh: a data directory, its commands and its agent."""

import ctypes
import http.client
import json
import os
import signal
import subprocess
import time

# Hosts store the addresses of each other, so these never change. Other tests use 127.0.0.1.
ADDRESSES = {"voter": "127.83.0.1", "member": "127.83.0.2", "lost": "127.83.0.3"}
PORT, HTTP_PORT = 9327, 9328

# As long as `PATIENCE` in the suite. Tests that pass don't wait longer because of it.
PATIENCE_SECONDS = int(os.environ.get("HEARTEN_PATIENCE_SECONDS", "60"))

PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)


class Failure(Exception):
    """The binary doesn't do what the test expects."""


def until(what, look):
    """Returns the first true value of `look`. A `Failure` in it means "not yet"."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            if found := look():
                return found
            reason = ""
        except Failure as failure:
            reason = f":\n{failure}"
        if time.monotonic() > deadline:
            raise Failure(f"waited {PATIENCE_SECONDS} s in vain until {what}{reason}")
        time.sleep(0.1)


def end_with_parent():
    """An agent that outlives a killed test would block its address for all later tests."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Host:
    def __init__(self, name, binary, folder, variables, address=None):
        self.name = name
        self.address = address or ADDRESSES[name]
        self.binary = binary
        self.folder = folder
        self.data = folder / name
        self.log = folder / f"{name}.log"
        self.agent = None
        self.liveness = "/livez"
        self.variables = {
            "PATH": "/usr/bin:/bin",
            "LANG": "C.UTF-8",
            "HOME": str(folder),
            "HEARTEN_DATA_DIR": str(self.data),
            "HEARTEN_OPERATOR_KEY": str(folder / "anna.key"),
            **variables,
        }

    def run(self, *arguments, stdout=subprocess.PIPE, **variables):
        """Runs a command in the mesh's folder, and accepts any exit code."""
        return subprocess.run(
            [self.binary, *arguments],
            cwd=self.folder,
            env=self.variables | variables,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            timeout=PATIENCE_SECONDS,
        )

    def ok(self, *arguments, codes=(0,)):
        """Returns the output of a command that ends with one of these codes."""
        done = self.run(*arguments)
        if done.returncode not in codes:
            line, said = " ".join(arguments), done.stdout + done.stderr
            raise Failure(f"{self.name}: {line} ended with {done.returncode}: {said}")
        return done.stdout

    def json(self, *arguments, codes=(0,)):
        text = self.ok(*arguments, "--json", codes=codes)
        if not text:
            raise Failure(f"{self.name}: {' '.join(arguments)} printed nothing")
        return json.loads(text)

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
            connection.request(method, path, text, {"Accept": "application/json"})
            answer = connection.getresponse()
            return answer.status, answer.headers, answer.read().decode()
        except ConnectionError as error:
            raise Failure(f"{self.name}: {method} {path}: {error}") from error
        finally:
            connection.close()

    def http(self, method, path, body=None):
        """Returns the JSON or the text of a successful HTTP answer."""
        status, headers, text = self.request(method, path, body)
        if status >= 300:
            raise Failure(f"{self.name}: {method} {path} returned {status}: {text}")
        return json.loads(text) if "json" in headers.get("Content-Type", "") else text

    def spawn(self, **variables):
        with self.log.open("a") as log:
            self.agent = subprocess.Popen(
                [self.binary, "run"],
                env=self.variables | variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=end_with_parent,
            )

    def start(self, **variables):
        self.spawn(**variables)
        until(f"the agent of {self.name} answers", self.has_started_or_ended)
        if self.agent.poll() is not None:
            raise Failure(f"the agent of {self.name} has ended:\n{self.log.read_text()[-2000:]}")

    def has_started_or_ended(self):
        return self.agent.poll() is not None or (self.status() and self.http("GET", self.liveness))

    def stop(self):
        self.agent.terminate()
        if code := self.agent.wait(PATIENCE_SECONDS):
            raise Failure(f"the agent of {self.name} ended with {code}")

    def kill(self):
        if self.agent:
            self.agent.kill()
            self.agent.wait()
