"""The services on a host with systemd, and their clients."""

from ..system import Wrong, wait_for
from .situation import Harm

CURL = "curl -fsS --max-time 3"
SITE = "/etc/nginx/sites-enabled/default"


def put(host, path, *lines):
    host.run(f"install -D -m 644 /dev/stdin {path}", input="\n".join([*lines, ""]))


def wait_until(host, script):
    wait_for(f"`{script}`", lambda: host.succeeds(script), pause=1)


class Unit:
    def __init__(self, host, name, client="true", word=None):
        self.host, self.name, self.client = host, name, client
        # Messages about the unit contain this.
        self.word = word or name
        self.remember()

    def properties(self):
        lines = self.host.run(f"systemctl show -p InvocationID,ActiveState,ExecReload,MainPID {self.name}").splitlines()
        return dict(line.split("=", 1) for line in lines)

    def remember(self):
        self.left_as = self.properties()

    def change(self):
        """Describes what has happened to the unit since `remember`. A failed start counts too."""
        before, now = self.left_as, self.properties()
        was_active = before["ActiveState"] == "active"
        # systemd may unload a stopped unit, and then forgets its last run.
        if now["InvocationID"] not in ("", before["InvocationID"]):
            return "was restarted" if was_active else "was started"
        if was_active and now["ActiveState"] not in ("active", "reloading"):
            return "was stopped"
        if was_active and now.get("ExecReload") != before.get("ExecReload"):
            return "was reloaded"
        return None

    def works(self):
        return self.host.succeeds(f"systemctl is-active {self.name}; {self.client}")

    def start(self):
        self.host.run(f"systemctl daemon-reload; systemctl enable {self.name}; systemctl restart {self.name}")
        wait_for(f"an answer of {self.name}", self.works, pause=1)
        self.remember()
        return self

    def end(self, script):
        """Ends the current run. Even a start that follows at once counts as a change."""
        self.remember()
        self.host.run(script)
        wait_for(f"the end of {self.name}", self.change)
        self.left_as["ActiveState"] = "inactive"

    def stop(self):
        self.end(f"systemctl stop {self.name}")

    def crash(self):
        self.end(f"systemctl kill --signal KILL {self.name}")

    def freeze(self):
        self.host.run(f"systemctl kill --signal STOP {self.name}")

    def is_suspended(self):
        return self.host.run(f"ps -o stat= -p {self.properties()['MainPID']}").startswith("T")


def nginx(host, server=None, request="127.0.0.1/health"):
    unit = Unit(host, "nginx", f"{CURL} {request}")
    if server:
        write_site(host, server)
        unit.start()
    return unit


def write_site(host, server):
    put(host, SITE, f"server {{ root /var/www/html; location = /health {{ return 200; }} {server} }}")


def application(host, name, script="exec sleep infinity", *settings):
    """Starts an enabled unit that no recipe knows."""
    put(host, f"/opt/{name}", script)
    put(host, f"/etc/systemd/system/{name}.service",
        "[Install]", "WantedBy=multi-user.target", "[Service]", f"ExecStart=/bin/sh /opt/{name}", *settings)
    return Unit(host, name).start()


def php_unit(host):
    return host.run("basename /lib/systemd/system/php*-fpm.service .service").strip()


class Visitors:
    """Slow downloads that outlast the situation."""

    def __init__(self, host, count=1, address="127.0.0.1"):
        self.host = host
        host.run(f"""truncate --size 4G /var/www/html/video
            for n in $(seq {count}); do
                setsid --fork curl -fsS --limit-rate 400k {address}/video >/dev/null 2>>/run/visitors
                sleep 0.3
            done""")
        if errors := host.run("cat /run/visitors"):
            raise Wrong(f"the downloads did not begin: {errors}")

    def are_still_served(self):
        if errors := self.host.run("cat /run/visitors"):
            raise Harm(f"downloads were interrupted: {errors}")
