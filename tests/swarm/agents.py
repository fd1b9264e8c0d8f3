"""Hosts on loopback, each with its own address. Their files are in the current directory."""

import contextlib
import json
import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

# Each run has its own file system here.
MEMORY = "/dev/shm"

# As in the systemd unit.
ENVIRONMENT = {"MALLOC_ARENA_MAX": "1", "MALLOC_MMAP_THRESHOLD_": "131072"}


class Process:
    """Runs the hosts in `names`."""

    process = None

    def spawn(self, words, environment):
        with open(f"{self.names[0]}.log", "a") as log:
            self.process = subprocess.Popen(words, env=environment, stdout=log, stderr=log, process_group=0)

    def kill(self):
        if self.process and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def stop(self):
        self.process.terminate()
        self.process.wait()

    def cpu_seconds(self):
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(") ", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def mebibytes(self, kind):
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split(f"{kind}:")[1].split()[0]) / 1024


class Group(Process):
    """Many members in one process."""

    def __init__(self, binary, kind, members):
        """`members` has the argument for each name."""
        self.binary, self.kind, self.members, self.names = binary, kind, members, list(members)

    def start(self, pause_millis=0):
        self.spawn([self.binary, self.kind, str(pause_millis), *map(str, self.members.values())], os.environ)


class Agent(Process):
    # A program that runs the agent.
    wrapper = ()

    def __init__(self, binary, number, site, zone, network=1, folder="."):
        self.name, self.ip = f"h{number}", f"127.{network}.{200 + number // 250}.{number % 250 + 1}"
        self.data = Path(folder, self.name).absolute()
        self.names, self.command = [self.name], [binary, "--data-dir", self.data]
        self.environment = {**os.environ, **ENVIRONMENT, "HEARTEN_OPERATOR_KEY": os.path.abspath("operator.key")}
        self.options = ["--name", self.name, "--listen", f"{self.ip}:{4327 + number}", "--http", f"{self.ip}:4327",
                        "--label", f"site={site}", "--label", f"zone={zone}", "--label", "kind=whole"]

    def run(self, *words):
        done = subprocess.run([*self.command, *words], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
        if done.returncode:
            raise OSError(f"hearten {words[0]} on {self.name}: {done.stderr}")
        return done.stdout.strip()

    def ask(self, request):
        """Uses the control socket, because the command line would take the agents' processor time."""
        with socket.socket(socket.AF_UNIX) as control:
            control.settimeout(60)
            control.connect(os.path.relpath(self.data / "control.sock"))
            control.sendall(json.dumps(request).encode())
            control.shutdown(socket.SHUT_WR)
            answer = json.loads(control.makefile("rb").read() or "{}")
        if "Ok" not in answer:
            raise OSError(f"{self.name}: {answer}")
        return answer["Ok"]

    def start(self):
        self.spawn([*self.wrapper, *self.command, "run"], self.environment)


def isolate():
    """Starts this script again in new namespaces, and enters a new directory."""
    if os.environ.pop("SWARM_PROCESS", "") != str(os.getpid()):
        os.execvpe("unshare", ["unshare", "--net", "--mount", *sys.argv], {**os.environ, "SWARM_PROCESS": str(os.getpid())})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=700", "swarm", MEMORY], check=True)
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    os.chdir(tempfile.mkdtemp(prefix="hearten-swarm-"))
    print(f"the logs are in {os.getcwd()}", file=sys.stderr)


@contextlib.contextmanager
def firewall(*rules):
    """Gives a function that reads the bytes of each counter in these rules."""
    def counted():
        table = subprocess.check_output(["nft", "list table ip swarm"], text=True)
        return [int(rest.split()[0]) for rest in table.split("bytes ")[1:]]

    chain = f"type filter hook input priority 0; {'; '.join(rules)};"
    subprocess.run(["nft", f"table ip swarm {{ chain input {{ {chain} }}; }}"], check=True)
    yield counted
    subprocess.run(["nft", "delete table ip swarm"], check=True)


def seconds_until(holds, limit, pause=0.5):
    """Raises TimeoutError with the latest error of a command, if there was one."""
    began, problem = time.monotonic(), ""
    while time.monotonic() < began + limit:
        try:
            if holds():
                return time.monotonic() - began
        except (OSError, json.JSONDecodeError) as error:
            problem = f": {error}"
        time.sleep(pause)
    raise TimeoutError(f"not within {limit} s{problem}")
