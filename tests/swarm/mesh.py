"""Forms a large mesh with a full history, and keeps writing to its log."""

import collections
import itertools
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

from agents import MEMORY, Agent, Group, seconds_until

AT_ONCE = 5
DOCUMENTS = """
[limits]
at_once = {at_once}

[[notifier]]
name = "ops"
kind = "command"
run  = "echo >>{folder}/notifications"

[[check]]
name    = "service"
command = "test ! -e {folder}/$HEARTEN_HOST.broken || exit 2"

[[runbook]]
name = "repair"
on   = {{ check = "service" }}

[[runbook.step]]
name = "repair"
run  = "cd {folder}; echo 1 $HEARTEN_HOST >>steps; sleep 1; echo -1 $HEARTEN_HOST >>steps; rm $HEARTEN_HOST.broken"

[[runbook]]
name = "rescue"
on   = {{ host = "silent" }}

[[runbook.step]]
name = "rescue"
by   = "neighbor"
run  = "cd {folder}; step=$HEARTEN_HOST/$HEARTEN_INCIDENT; echo 1 $step >>steps; sleep 1; echo -1 $step >>steps"
"""
SECRET_BYTES = 3_272
WITH_SECRET = """
[[runbook]]
name = "read-secret"
on   = {{ operator = true }}
step = [{{ name = "read", secrets = {{ KEY = "secret:key" }}, run = "test ${{#KEY}} = {bytes} && touch {folder}/secret-was-read" }}]
"""
CHECK = """
[[check]]
name  = "file-{number}"
where = {{ kind = "whole" }}
file  = {{ path = "/etc/passwd" }}
"""


def lines(file):
    return Path(file).read_text().splitlines() if os.path.exists(file) else []


def rescued():
    """The hosts for which a neighbor has started a step."""
    return [step.split("/")[0] for change, step in map(str.split, lines("steps")) if change == "1" and "/" in step]


class Mesh:
    def __init__(self, options):
        def agent(number, site, folder="."):
            return Agent(options.binary, number, site, f"z{number % 9}", folder=folder)

        self.options, numbers = options, itertools.count(options.hosts + 1)
        self.agents = [agent(number, "real" if options.light else f"s{number % 3}") for number in range(1, options.hosts + 1)]
        # The oldest host of a site gossips, which a light member can't.
        self.firsts = [Agent(options.binary, next(numbers), f"l{site}", f"l{site}", 10 + site) for site in range(3) if options.light]
        # Real hosts don't share the disk of the voters.
        self.complete = [agent(number, f"s{number % 3}", MEMORY) for number in itertools.islice(numbers, options.complete)]
        self.groups = [Group(options.swarm, "complete", {agent.name: agent.data for agent in self.complete[part::4]})
                       for part in range(4) if options.complete]
        self.groups += [Group(options.swarm, "light", {f"m{number}": number for number in range(site, options.light, 3)})
                        for site in range(3) if options.light]
        self.voters, self.processes = self.agents[:5], self.agents + self.firsts + self.groups
        # Real voters don't share their processors with the members.
        for voter in self.voters:
            voter.wrapper = ("nice", "-n", "-10")
        self.admin, self.size = self.voters[1], sum(len(process.names) for process in self.processes)
        self.status, self.writes, self.is_over = {}, collections.Counter(), threading.Event()

    def shows(self, down=(), health=None, states=("agent-down", "unreachable")):
        self.status, names = self.admin.ask("status"), {name for process in down for name in process.names}
        Path("progress").write_text(self.summary())
        return self.status["quorum"] and all(
            row["state"] in states if row["name"] in names else row["state"] == "up" and health in (None, row["health"])
            for row in self.status["hosts"])

    def summary(self):
        states = collections.Counter(f"{row['state']}, {row['health']}" for row in self.status.get("hosts", []))
        return f"term {self.status.get('term')}, {dict(states)}, writes {dict(self.writes)}\n"

    def measure(self, what, holds, pause=None):
        print(f"{what:<44}", end="", flush=True)
        seconds = seconds_until(holds, self.options.patience, pause or max(0.5, self.size / 3_000))
        print(f"{seconds:6.1f} s   term {self.status['term']}", flush=True)

    def enroll(self, file_checks):
        """Only the first host runs afterward."""
        first = self.agents[0]
        first.enroll(None, *first.options)
        first.start()
        seconds_until(lambda: first.ask("status")["quorum"], 30)
        token = first.token("--member", "--uses", str(self.size - self.options.light))
        for agent in self.agents[1:] + self.firsts + self.complete:
            seconds_until(lambda: [agent.enroll(token, *agent.options)], 60)
        checks = "".join(CHECK.format(number=number) for number in range(file_checks))
        Path("all.toml").write_text(DOCUMENTS.format(at_once=AT_ONCE, folder=os.getcwd()) + checks)
        first.ok("apply", "all.toml")

    def add_voters(self):
        first, *others = self.voters
        for voter in others:
            voter.start()
        for voter in others:
            seconds_until(lambda: [first.ok("host", "promote", voter.name)], self.options.patience)
        seconds_until(lambda: sum(row["role"] in ("voter", "leader") for row in first.ask("status")["hosts"]) == 5,
                      self.options.patience, 2)

    def form(self):
        self.enroll(file_checks=9)
        Path("secret.toml").write_text(WITH_SECRET.format(bytes=SECRET_BYTES, folder=os.getcwd()))
        self.agents[0].ok("apply", "secret.toml")
        # In shadow mode, the recipes change nothing on this machine.
        if not self.options.without_recipes:
            self.agents[0].ok("discover", "--shadow", "--apply")
        self.agents[0].stop()
        subprocess.run([self.options.swarm, "prepare", str(self.options.history), str(self.options.light)], check=True)
        self.agents[0].start()
        self.add_voters()
        threading.Thread(target=self.write, daemon=True).start()
        # Each of the oldest hosts loads and stores the whole history, for which real hosts have their own processors.
        for agent in self.firsts + self.agents[5:14]:
            agent.start()
            seconds_until(lambda: agent.ask("status")["quorum"], self.options.patience)
        seconds_until(lambda: any((agent.data / file).exists() for file in ("replica", "slice")), self.options.patience)
        for agent in self.agents[14:]:
            agent.start()
            time.sleep(0.1)
        for group in self.groups:
            group.start(pause_millis=40 if group.kind == "light" else 200)
        self.measure(f"{self.size:,} hosts start, and their checks pass", lambda: self.shows(health="passing"))
        self.measure("secret set", lambda: self.command("secret", "set", "key", input="k" * SECRET_BYTES))
        self.measure("all hosts are calm again", self.is_calm)
        self.command("runbook", "run", "read-secret", "--host", self.agents[-1].name, "--reason", "a test")
        self.measure("a step there reads it", lambda: Path("secret-was-read").exists())
        self.measure("discover", lambda: self.command("discover", "--shadow"))

    def is_calm(self) -> bool:
        """Each host verifies the documents after a revision. Here, they share the processors."""
        before = sum(process.cpu_seconds() for process in self.processes)
        time.sleep(3)
        used = sum(process.cpu_seconds() for process in self.processes) - before
        return used < 3 * 0.85 * os.cpu_count() and self.shows()

    def command(self, *words: str, input: str = "") -> bool:
        """It has no time limit, and is not repeated."""
        with open("commands.log", "a") as log:
            done = subprocess.run([self.options.binary, "--data-dir", self.admin.data, *words],
                                  env=self.admin.env, input=input, text=True, stdout=log, stderr=log)
        if done.returncode != 0:
            sys.exit(f"`hearten {' '.join(words)}` has failed: see commands.log\n{self.summary()}")
        return True

    def stop(self):
        self.is_over.set()
        for process in self.processes:
            process.kill()

    def write(self):
        """Ten log entries per second."""
        for number in itertools.count():
            if self.is_over.wait(0.1 - time.time() % 0.1):
                return
            try:
                self.admin.ask({"report_alert": {"alert": {"name": "load", "labels": {}, "summary": "", "is_over": number % 2 == 1}}})
                self.writes["done"] += 1
            except OSError:
                self.writes["failed"] += 1

    def verify(self):
        running, started = 0, set()
        for change, host in map(str.split, lines("steps")):
            running += int(change)
            if running > AT_ONCE or (change == "1" and host in started):
                raise OSError(f"the step on {host} ran twice, or exceeded the limit")
            started.add(host)
        return len(started)
