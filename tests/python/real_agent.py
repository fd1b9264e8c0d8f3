"""Starts, joins, asks, waits for and stops real agents.

Each harness derives its hosts from `RealAgent`, and chooses their addresses and variables. In the
fleet, systemd runs the agents, so it only uses the functions.
"""

import collections
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# The latest logs. An open file outlives its temporary folder.
LOGS = collections.deque(maxlen=12)


class Failure(Exception):
    """The binary doesn't do what the test expects."""


class NotStarted(Failure):
    """An agent has ended, or was not ready in time."""


def poll(condition, seconds=60, pause=0.05):
    """Returns the first true value of `condition()`, or its last value when the time is over."""
    deadline = time.monotonic() + seconds
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(pause)
    return value


def wait(condition, seconds, pause, message, not_yet=()):
    """Like `poll`, but fails with the message when the time is over.

    The exceptions in `not_yet` count as false. The latest one is added to the message.
    """
    reason = ""

    def look():
        nonlocal reason
        try:
            return condition()
        except not_yet as error:
            reason = f"; the latest error:\n{error}"
            return None

    if value := poll(look, seconds, pause):
        return value
    raise Failure(message + reason)


def folder_for_logs(name):
    """Creates a lasting folder for the logs of a failure, and names it."""
    parent = Path(os.environ.get("HEARTEN_LOGS") or Path(__file__).resolve().parents[2] / "target/logs")
    parent.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f"{name}-", dir=parent))
    print(f"The logs are in {folder}.", file=sys.stderr, flush=True)
    return folder


def keep_logs(name):
    """Saves the logs of the programs that this process has started last."""
    if latest := {log.name: log for log in LOGS}:
        folder = folder_for_logs(name)
        for number, log in enumerate(latest.values(), 1):
            (folder / f"{number}-{Path(log.name).name}").write_bytes(log.read())


def exchange(connection, method, path, body=None, headers=None):
    """Sends one HTTP request, and closes the connection. Returns the status, the headers and the bytes."""
    if isinstance(body, (dict, list)):
        body = json.dumps(body)
    with contextlib.closing(connection):
        connection.request(method, path, body.encode() if isinstance(body, str) else body, headers or {})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()


class Background:
    """A program that runs in the background, and can be started again."""

    process = None

    def launch(self, words, env, log, **options):
        with open(log, "a") as file:
            LOGS.append(open(log, "rb"))  # noqa: SIM115 - it must stay open
            self.process = subprocess.Popen(
                words, env=env, stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options
            )

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def stop(self, seconds=None):
        """Asks the program to end, and returns its exit code."""
        self.process.terminate()
        return self.process.wait(seconds)

    def kill(self):
        """If the program leads a process group, this kills the whole group."""
        if self.is_running():
            pid = self.process.pid
            os.kill(-pid if os.getpgid(pid) == pid else pid, signal.SIGKILL)
            self.process.wait()


class RealAgent(Background):
    """The commands and the agent of one host. Call `enroll`, `start_agent` and `wait_until_ready` in this order."""

    # A program that runs the agent.
    wrapper = ()

    def __init__(self, name, command, env, log, **cli_options):
        """`command` is the binary with its global flags. `cli_options` are for `subprocess.run`."""
        self.name, self.command, self.env, self.log = name, command, env, log
        self.cli_options = cli_options

    def enroll(self, token, listen, http, *flags):
        """Joins a mesh, or creates one if the token is `None`."""
        verb = ["init"] if token is None else ["join", token]
        self.ok(*verb, "--name", self.name, "--listen", listen, "--http", http, *flags)

    def token(self, *flags):
        return self.ok("token", "create", *flags).strip()

    def start_agent(self, variables=None, **options):
        """Returns at once. `options` are for `subprocess.Popen`."""
        self.launch([*self.wrapper, *self.command, "run"], self.env | (variables or {}), self.log, **options)

    def wait_until_ready(self, is_ready, seconds=60):
        """A `Failure` in `is_ready` means "not yet". An agent that is not ready in time is killed."""
        try:
            wait(lambda: not self.is_running() or is_ready(), seconds, 0.05, f"is not ready after {seconds} s", Failure)
        except Failure as failure:
            self.kill()
            raise NotStarted(f"the agent of {self.name} {failure}\n{self.log.read_text()[-2000:]}") from failure
        if not self.is_running():
            raise NotStarted(f"the agent of {self.name} has ended:\n{self.log.read_text()[-2000:]}")

    def cli(self, *words, stdout=subprocess.PIPE, **variables):
        """Runs a command, and accepts any exit code."""
        return subprocess.run(
            [*self.command, *words],
            env=self.env | variables,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            check=False,
            **self.cli_options,
        )

    def ok(self, *words, codes=(0,)):
        """Returns the output of a command that ends with one of these codes."""
        done = self.cli(*words)
        if done.returncode not in codes:
            raise self.failure(words, done)
        return done.stdout

    def json(self, *words, codes=(0,)):
        """Returns the answer of a command. With `codes=None`, it may end with any code."""
        done = self.cli(*words, "--json")
        if not done.stdout or (codes is not None and done.returncode not in codes):
            raise self.failure(words, done)
        return json.loads(done.stdout)

    def failure(self, words, done):
        said = done.stdout + done.stderr or "it printed nothing"
        return Failure(f"{self.name}: {' '.join(map(str, words))} ended with {done.returncode}: {said}")
