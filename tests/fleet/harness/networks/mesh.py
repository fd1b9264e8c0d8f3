"""Agents in network namespaces. Each host has its own home, boot ID and web server."""

import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import uuid
from pathlib import Path

from ..system import Wrong, attempt, run, wait_for
from . import outside
from .layouts import NAMES, OUTSIDE, V6, shell

FOLDER = Path("/run/hosts")
SHOP = "busybox httpd -p 8080 -h /run/hosts/site"
# This step needs a quorum.
DOCUMENTS = f"""
check = [{{ name = "shop", tcp = "127.0.0.1:8080", every = "2s", flapping = false }}]
[[runbook]]
name = "shop"
on = {{ check = "shop" }}
cooldown = "0s"
repeat = {{ within = "0s" }}
step = [{{ name = "start", run = "{SHOP}" }}]
"""
# A busy machine needs far longer than an idle one.
PATIENCE = 240


def until(what, condition):
    return wait_for(what, condition, PATIENCE, pause=1)


def expect(words, text):
    if words not in text:
        raise Wrong(f"{words!r} is missing in: {text}")
    return text


class Host:
    def __init__(self, name, binary):
        self.name, self.binary, self.home, self.is_on = name, binary, FOLDER / name, False
        self.log = FOLDER / f"{name}.log"
        self.home.mkdir(exist_ok=True)
        self.inside = ["ip", "netns", "exec", name, "env", "-i", f"HOME={self.home}", f"PATH={os.environ['PATH']}",
                       f"HEARTEN_DATA_DIR={self.home}/data", f"HEARTEN_NAME={name}"]

    def says(self, *words, **options):
        return attempt(*self.inside, self.binary, *words, **options).stdout

    def run(self, *words, **options):
        return run(*self.inside, self.binary, *words, **options)

    def status(self):
        try:
            return json.loads(self.says("status", "--json"))
        except ValueError:
            return {"hosts": [], "quorum": False}

    def cables(self, state):
        for link in json.loads(run("ip", "-json", "link")):
            if link["ifname"].startswith(f"{self.name}-"):
                run("ip", "link", "set", "dev", link["ifname"], state)

    def kill(self, program=None):
        for pid in run("ip", "netns", "pids", self.name).split():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if program in (None, Path(f"/proc/{pid}/comm").read_text().strip()):
                    os.kill(int(pid), signal.SIGKILL)

    def power_on(self, *options):
        self.is_on = True
        self.cables("up")
        (self.home / "boot").write_text(f"{uuid.uuid4()}\n")
        boot = f'mount --bind {self.home}/boot /proc/sys/kernel/random/boot_id; {SHOP}; exec "$@"'
        if (devices := self.home / "devices").exists():
            boot = f"mount --bind {devices} /sys/class; {boot}"
        with open(self.log, "a") as log:
            self.agent = subprocess.Popen([*self.inside, "sh", "-ec", boot, "-", self.binary, "up", *options],
                                          stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def power_off(self):
        self.is_on = False
        self.cables("down")
        self.kill()
        self.agent.wait()

    def serves(self):
        return bool(shell("ss -Htl sport = :8080", self.name))

    def crash_and_recover(self):
        self.kill("busybox")
        until(f"the repair on {self.name}", lambda: self.serves() and self.has_repaired())

    def has_repaired(self):
        return any(row["name"] == self.name and row["health"] == "passing" for row in self.status()["hosts"])


class Mesh:
    def __init__(self, binary, old):
        self.binary, self.old, self.hosts, self.folder = binary, old, {}, FOLDER
        shell(f"""mount -t tmpfs none /run; mkdir -p {FOLDER}/site; ip link set lo up
            ip link add name world address 02:00:00:00:00:01 up type bridge
            ip address add {OUTSIDE}/24 dev world; ip address add {V6}200/64 dev world nodad""")
        self.outside = outside.Outside(self.hosts, FOLDER)
        self.messages = self.outside.messages

    def add_device(self, name, path, text=""):
        """The host finds this file in /sys/class after its next boot."""
        file = FOLDER / name / "devices" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"{text}\n")

    def join(self, name, *options, binary=None):
        host = self.hosts[name] = Host(name, binary or self.binary)
        host.power_on(*options)
        until(f"{name} in the mesh", lambda: host.agent.poll() is not None or host.status()["quorum"])
        if host.agent.poll() is not None:
            raise Wrong(f"{name} has not joined: {host.log.read_text()}")
        return host

    def set_up(self, layout, documents=DOCUMENTS):
        """The commands of the README, with our own documents."""
        for number, name in enumerate(NAMES, 1):
            layout.connect(name, number)
        hints = layout.hints | (layout.old_hints if self.old else {})
        first = self.join("one", *hints.get("one", []), binary=self.old)
        token = until("the token", lambda: re.search(r"hearten1-\S+", first.log.read_text()))[0]
        if "two" in hints:
            expect("--via PUBLIC-ADDRESS:4327", Host("two", self.binary).says("up", token))
        for name in NAMES[1:]:
            self.join(name, token, *hints.get(name, []))
        self.settle()
        first.run("notifier", "add", "ntfy", f"http://{layout.notifier}/messages", "--name", "ops")
        self.messages.clear()
        (FOLDER / "documents.toml").write_text(documents)
        first.run("apply", FOLDER / "documents.toml")
        until("passing checks", lambda: all(host.has_repaired() for host in self.hosts.values()))
        return self.hosts.values()

    def settle(self):
        def is_well(status):
            voters = [row for row in status["hosts"] if row["role"] in ("leader", "voter")]
            is_up = all(row["state"] == "up" for row in status["hosts"])
            return len(voters) == 3 and status["quorum"] and is_up and not status["incidents"]["open"]

        until("a calm mesh", lambda: all(is_well(host.status()) for host in self.hosts.values() if host.binary == self.binary))

    def message(self, beginning):
        return until(f"the message {beginning!r}", lambda: next((it for it in self.messages if it.startswith(beginning)), None))

    def describe(self):
        lines = [f"{name}: {host.says('status', '--check').strip()}" for name, host in self.hosts.items()]
        return "\n".join(f"    {line}" for line in lines + self.messages + self.outside.switched)

    def save_logs(self, folder):
        os.makedirs(folder, exist_ok=True)
        for host in self.hosts.values():
            shutil.copy(host.log, folder)
        shown = [host.says("host", "show", name) + host.says("incident", "list") for name, host in self.hosts.items()]
        Path(folder, "messages").write_text("\n".join([*self.messages, *shown]))
