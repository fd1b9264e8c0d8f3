"""Hearten and its rivals, as a round of shortages uses them. The judge doesn't use this module."""

import itertools
import re
import time
from typing import Any

from ...fleet import Fleet
from ..agent import Agent
from .events import CLEANUP, LEAKS, MEMORY, TRAFFIC, Shortage

STANDING_APPROVALS = {CLEANUP: "hearten approve --always --cleanup", LEAKS: "hearten approve --always --leaks"}
INCIDENTS_MAX = 20


class NoGuard:
    """The twin."""

    def __init__(self, fleet: Fleet, shortage: Shortage) -> None:
        self.fleet, self.host, self.shortage = fleet, fleet.admin, shortage

    def begin(self) -> list[str]:
        """Returns the standing approvals that it has got."""
        return []

    def tick(self, _seconds: float) -> None:
        """It is called each second after the event."""

    def answer(self, _message: str, _answered: list[str]) -> dict[str, Any] | None:
        """Approves the question in the message, unless `answered` has its command."""

    def explanations(self) -> list[str]:
        """All that it says about its incidents when someone asks."""
        return []


class Hearten(NoGuard):
    def __init__(self, fleet: Fleet, shortage: Shortage) -> None:
        super().__init__(fleet, shortage)
        self.agent = Agent(fleet)

    def begin(self) -> list[str]:
        """A binary that refuses one of the commands lacks that approval."""
        self.agent.wait_until_ready()
        return [name for name, command in STANDING_APPROVALS.items() if self.shortage.has_standing_approvals and self.host.succeeds(command)]

    def answer(self, message: str, answered: list[str]) -> dict[str, Any] | None:
        commands = re.findall(r"hearten approve INC-\d+(?: --change \w+)?", message)
        if not commands or commands[0] in answered:
            return None
        shown = self.host.attempt(f"hearten incident explain {commands[0].split()[2]}").stdout
        return {"at": time.time(), "command": commands[0], "question": f"{message}\n{shown}", "answer": self.agent.approve(commands[0])}

    def explanations(self) -> list[str]:
        results = (self.host.attempt(f"hearten incident explain INC-{number}") for number in range(1, INCIDENTS_MAX))
        return [done.stdout for done in itertools.takewhile(lambda done: done.returncode == 0, results)]


class Earlyoom(NoGuard):
    """Debian's package, with its own settings."""

    def begin(self) -> list[str]:
        self.host.run("systemctl start earlyoom; sleep 2; systemctl is-active earlyoom")
        return []


class DailyJob(NoGuard):
    """Runs once in a round. A day has passed for it, so it rotates each log."""

    has_run = False

    def tick(self, seconds: float) -> None:
        if not self.has_run and seconds >= self.shortage.daily_after:
            self.has_run = True
            self.host.run("systemd-run -q -u daily sh -c 'docker system prune --all --force; logrotate --force /etc/logrotate.conf'")


ALL: dict[str | None, type[NoGuard]] = {None: NoGuard, "hearten": Hearten, "earlyoom": Earlyoom, "daily job": DailyJob}


def rivals_for(shortage: Shortage) -> list[str]:
    return {MEMORY: ["earlyoom"], TRAFFIC: []}.get(shortage.resource, ["daily job"])
