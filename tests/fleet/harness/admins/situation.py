"""The description of a situation, and the ways in which it can end badly."""

from collections.abc import Callable
from dataclasses import dataclass


class Finding(Exception):
    """Ends a situation with another result than "right"."""


class Harm(Finding):
    result = "harm"


class FalseAlarm(Finding):
    result = "false alarm"


class Missed(Finding):
    result = "missed"


class Skipped(Finding):
    result = "skipped"


@dataclass
class Situation:
    # It gets the scene, and then each host. It can return a remark.
    play: Callable
    hosts: tuple = ("web-1",)
    # A rough duration, which only decides the order.
    seconds: int = 100
    ci: bool = False
    # Debian packages that must be installed, and those that are only unpacked on the hosts.
    packages: tuple = ()
    downloads: tuple = ()
    # With "docker" or "podman", the host runs this engine instead of systemd.
    engine: str = ""
    # It is only played if `--only` has its whole name.
    on_request: bool = False
    needs_old: bool = False
    needs_cgroup2: bool = False

    @property
    def name(self):
        return f"{self.engine}-{self.play.__name__}".replace("_", "-").strip("-")

    @property
    def summary(self):
        return self.play.__doc__


class Topic(list):
    """The situations of a module. Calling it gives a decorator that adds one."""

    def __call__(self, **settings):
        def add(play):
            self.append(Situation(play, **settings))
            return play
        return add
