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

sys.path.append(str(Path(__file__).resolve().parents[1] / "python"))

from real_agent import Background, Failure, RealAgent, wait

# Each run has its own file system here.
MEMORY = "/dev/shm"

# As in the systemd unit.
ENVIRONMENT = {"MALLOC_ARENA_MAX": "1", "MALLOC_MMAP_THRESHOLD_": "131072"}


class Process(Background):
    """Runs the hosts in `names`."""

    def spawn(self, words, environment):
        self.launch(words, environment, f"{self.names[0]}.log", process_group=0)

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


class Agent(RealAgent, Process):
    def __init__(self, binary, number, site, zone, network=1, folder="."):
        name, self.ip = f"h{number}", f"127.{network}.{200 + number // 250}.{number % 250 + 1}"
        self.names, self.data = [name], Path(folder, name).absolute()
        env = {**os.environ, **ENVIRONMENT, "HEARTEN_OPERATOR_KEY": os.path.abspath("operator.key")}
        super().__init__(name, [binary, "--data-dir", self.data], env, Path(f"{name}.log"))
        self.options = [f"{self.ip}:{4327 + number}", f"{self.ip}:4327",
                        "--label", f"site={site}", "--label", f"zone={zone}", "--label", "kind=whole"]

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
        self.start_agent(process_group=0)


def isolate():
    """Starts this script again in new namespaces, and enters a new directory."""
    if os.environ.pop("SWARM_PROCESS", "") != str(os.getpid()):
        os.execvpe("unshare", ["unshare", "--net", "--mount", *sys.argv], {**os.environ, "SWARM_PROCESS": str(os.getpid())})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=700", "swarm", MEMORY], check=True)
    # The recipes must find neither the systemd nor the containers of this machine.
    subprocess.run(["mount", "-t", "tmpfs", "swarm", "/run"], check=True)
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
    """Raises Failure with the latest error of a command, if there was one."""
    began = time.monotonic()
    wait(holds, limit, pause, f"not within {limit} s", (Failure, OSError, json.JSONDecodeError))
    return time.monotonic() - began
