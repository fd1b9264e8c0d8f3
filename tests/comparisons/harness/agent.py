"""One real agent, which is a mesh of its own. Use it in a `with` statement."""

import http.client
import os
import pathlib
import socket
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "python"))

from real_agent import NotStarted, RealAgent, exchange, keep_logs, poll as until


def free_port(kind=socket.SOCK_STREAM):
    with socket.socket(type=kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Agent(RealAgent):
    def __init__(self, name="web-1", env=None, settings="", secrets="", init=(), join=None):
        """`settings` are appended to `hearten.toml`. `init` has more flags for `hearten init`.

        With the token `join`, the agent joins a mesh instead of being one.
        """
        self.home = pathlib.Path(tempfile.mkdtemp())
        self.data, self.port = self.home / "data", free_port()
        env = {"PATH": os.environ["PATH"], "HOME": str(self.home), **(env or {})}
        command = [os.environ["HEARTEN_BIN"], "--data-dir", self.data]
        super().__init__(name, command, env, self.home / "log", errors="replace")
        address = f"127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
        self.enroll(join, address, f"127.0.0.1:{self.port}", *init)
        with open(self.data / "hearten.toml", "a") as file:
            file.write(settings)
        (self.data / "secrets.toml").touch(0o600)
        (self.data / "secrets.toml").write_text(secrets)

    def __enter__(self):
        self.start_agent()
        self.wait_until_ready(self.is_ready)
        return self

    def __exit__(self, *_):
        self.stop()

    def is_ready(self):
        try:
            return self.http("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def json(self, *words):
        return super().json(*words, codes=None)

    def try_apply(self, text, *flags):
        (self.home / "documents.toml").write_text(text)
        return self.cli("apply", self.home / "documents.toml", *flags)

    def apply(self, text, *flags):
        done = self.try_apply(text, *flags)
        assert done.returncode == 0, done.stdout + done.stderr

    def apply_checks(self, checks):
        """Applies `{name: keys in TOML}`, and returns the error of each check that is refused."""
        documents = {name: f'[[check]]\nname = "{name}"\nevery = "1h"\n{keys}\n' for name, keys in checks.items()}
        if self.try_apply("".join(documents.values())).returncode == 0:
            return {}
        tries = {name: self.try_apply(text) for name, text in documents.items()}
        return {name: done.stderr for name, done in tries.items() if done.returncode != 0}

    def check(self, name):
        """Runs a check. The answer has `verdict`, `summary` and `perfdata`."""
        return self.json("check", "run", name)

    def http(self, method, path, body=None, headers=None):
        """Returns the status, the text and the headers of the answer."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        status, headers, content = exchange(connection, method, path, body, headers)
        return status, content.decode(errors="replace"), {key.lower(): value for key, value in headers.items()}
