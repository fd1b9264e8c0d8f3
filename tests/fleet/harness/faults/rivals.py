"""What admins use today against an application that has gone bad. Each takes the place of Hearten on a further side."""

from ..host import GATEWAY
from .site import Site


class RestartAlways:
    """systemd restarts the application whenever it ends. It tells no one."""

    def __init__(self, _fleet: object, site: Site) -> None:
        self.site = site

    def wait_until_ready(self) -> None:
        self.site.put(f"/etc/systemd/system/{self.site.name}.service.d/always.conf", "[Service]\nRestart=always")
        self.site.run("systemctl daemon-reload")

    def learn_of(self, _plan: object) -> None:
        """It is told nothing."""

    def question_in(self, _message: str) -> None:
        """It never asks."""


class Monit(RestartAlways):
    """Restarts the application after three failed requests, ten seconds apart. It pages only if that doesn't help."""

    def wait_until_ready(self) -> None:
        site = self.site
        test = f"if failed port 80 protocol http with http headers [Host: {site.domain}] with timeout 9 seconds"
        site.put("/etc/rival.monitrc", f"""
            set daemon 10
            set statefile /run/monit.state
            set idfile /run/monit.id
            check host {site.name} with address 127.0.0.1
                restart program = "/usr/bin/systemctl restart {site.name}"
                {test} for 3 cycles then restart
                if 3 restarts within 9 cycles then exec "/usr/bin/curl -H 'Tags: warning' -d '{site.domain} is down' {GATEWAY}/ops"
            """, mode="600")
        site.unit("rival", "ExecStartPre=/usr/bin/monit -t -c /etc/rival.monitrc\nExecStart=/usr/bin/monit -I -c /etc/rival.monitrc")
        site.enable("rival")


ALL = {"Restart=always": RestartAlways, "Monit": Monit}
