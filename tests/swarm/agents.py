"""Real agents on loopback, each with its own address."""

import json
import os
import subprocess
import time
from pathlib import Path

# As in the systemd unit.
ENVIRONMENT = {"MALLOC_ARENA_MAX": "1", "MALLOC_MMAP_THRESHOLD_": "131072"}


class Agent:
    def __init__(self, binary, folder, number):
        self.name, self.ip = f"h{number}", f"127.1.{number // 250}.{number % 250 + 1}"
        self.data, self.process = Path(folder, self.name), None
        self.command = [binary, "--data-dir", str(self.data)]
        self.environment = {**os.environ, **ENVIRONMENT, "HEARTEN_OPERATOR_KEY": f"{folder}/operator.key"}
        self.options = ["--name", self.name, "--listen", f"{self.ip}:4327", "--http", "off",
                        "--label", f"site=s{number % 3}", "--label", f"zone=z{number % 9}"]

    def run(self, *words):
        done = subprocess.run([*self.command, *words], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        if done.returncode:
            raise OSError(f"hearten {words[0]} on {self.name}: {done.stderr}")
        return done.stdout.strip()

    def json(self, *words):
        return json.loads(self.run(*words, "--json"))

    def start(self):
        with open(f"{self.data}.log", "a") as log:
            self.process = subprocess.Popen([*self.command, "run"], env=self.environment, stdout=log, stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def cpu_seconds(self):
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(") ", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def mebibytes(self, kind):
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split(f"{kind}:")[1].split()[0]) / 1024


def loopback_bytes():
    return int(Path("/proc/net/dev").read_text().split("lo:")[1].split()[0])


def seconds_until(holds, limit):
    """Raises TimeoutError with the latest error of a command, if there was one."""
    began, problem = time.monotonic(), ""
    while time.monotonic() < began + limit:
        try:
            if holds():
                return time.monotonic() - began
        except OSError as error:
            problem = f": {error}"
        time.sleep(0.5)
    raise TimeoutError(f"not within {limit} s{problem}")
