"""Hosts on one switch that form a mesh. The process must have its own namespaces, see `sandbox`."""

from . import image
from .controllers import start_controller
from .host import GATEWAY, Host
from .provider import Provider
from .system import Wrong, run, wait_for

HOSTS = ["web-1", "web-2", "web-3", "db-1"]


class Fleet:
    def __init__(self, image_folder, cgroup, names=HOSTS, labels=None, kind=Host):
        self.image, self.cgroup = image_folder, f"{image.cgroup(image_folder)}/{cgroup}"
        self.folder = image_folder / cgroup
        self.folder.mkdir()
        for folder in ("/run", self.folder):
            run("mount", "-t", "tmpfs", "none", folder)
        # The switch has no other link, so no packet leaves the fleet.
        run("ip", "-batch", "-", input=f"""link set lo up
            link add switch address 52:54:00:00:00:fe up type bridge
            address add {GATEWAY}/24 dev switch\n""")
        self.hosts = {name: kind(self, name, number) for number, name in enumerate(names, 1)}
        self.labels = labels or {}
        # This host has the operator's key.
        self.admin = self.hosts[names[0]]
        self.provider = Provider(self)

    def boot(self):
        for host in self.hosts.values():
            host.insert_disk()
            host.power_on()
        for host in self.hosts.values():
            host.wait_for_boot()
        for host in self.hosts.values():
            services = "curl -fs 127.0.0.1/health; systemctl is-active ssh cron shop"
            if host.name.startswith("db-"):
                services += "; pg_isready; redis-cli ping"
            wait_for(f"the services of {host.name}", lambda: host.succeeds(services))

    def form_mesh(self):
        """Follows the guide "Install Hearten". The first three hosts vote."""
        self.start_agent(self.admin, "init --mesh prod")
        wait_for("the first agent", lambda: (self.admin.api("status") or {}).get("quorum"))
        token = self.admin.run(f"hearten token create --uses {len(self.hosts)} 2>/dev/null").strip()
        for host in self.hosts.values():
            if host is not self.admin:
                self.start_agent(host, f"join {token}")
        wait_for("a complete mesh", self.is_complete)
        for host in self.hosts.values():
            wait_for(f"the shop on {host.name}", lambda: host.succeeds("curl -fs 127.0.0.1:8080/health"))

    def labels_of(self, name):
        return {"role": name.split("-")[0], **self.labels.get(name, {})}

    def start_agent(self, host, command):
        options = " ".join(f"--label {key}={value}" for key, value in self.labels_of(host.name).items())
        host.run(f"""hearten {command} {options}
            install -m 600 secrets.toml /var/lib/hearten
            systemctl start hearten""")

    def start_controllers(self):
        for host in self.hosts.values():
            start_controller(host)

    def is_complete(self):
        """Whether every host sees all hosts up, and enough voters."""
        for host in self.hosts.values():
            status = host.api("status")
            if not status or not status["quorum"]:
                return False
            up = [row["role"] for row in status["hosts"] if row["state"] == "up"]
            voters = up.count("leader") + up.count("voter")
            if len(up) != len(self.hosts) or voters != (3 if len(up) >= 3 else 1):
                return False
        return True

    def apply(self, text):
        self.admin.run("cat >documents.toml; hearten apply documents.toml", input=text)

    def wait_for_checks(self, names):
        """Waits until these hosts have the newest documents, and pass all their checks."""
        # Any host may have taken the documents, and the others learn of them later.
        revision = max(status["revision"] for host in self.hosts.values() if (status := host.api("status")))

        def passes(host):
            status = host.api("status")
            health = {row["name"]: row["health"] for row in status["hosts"]} if status else {}
            return status and status["revision"] >= revision and all(health[name] == "passing" for name in names)

        for host in self.hosts.values():
            try:
                wait_for(f"passing checks on {', '.join(names)}", lambda: passes(host))
            except Wrong as wrong:
                seen = host.attempt(f"hearten status; for name in {' '.join(names)}; do hearten host show $name; done").stdout
                raise Wrong(f"{wrong}, with revision {revision}. {host.name} says:\n{seen}") from wrong

    def wait_for_pings(self):
        """No host counts as dead before the voters have pinged it."""
        def has_pinged_all(host):
            return host.attempt("cat /var/lib/hearten/pings.json 2>/dev/null").stdout.count(":") == len(self.hosts) - 1

        voters = [self.hosts[name] for role, name in self.roles().items() if role != "admin"]
        wait_for("the first pings", lambda: all(map(has_pinged_all, voters)))

    def observer(self):
        """A host that knows the state of the mesh, or None. The last hosts are disturbed least often."""
        for host in reversed(list(self.hosts.values())):
            status = host.name != "clone" and host.api("status")
            if status and status["quorum"]:
                return host
        return None

    def roles(self):
        """The names that situations use for the hosts that vote now."""
        rows = wait_for("a leader", self.observer).api("status")["hosts"]
        leaders = [row["name"] for row in rows if row["role"] == "leader"]
        if not leaders:
            raise Wrong("the mesh has lost its leader before the situation began")
        followers = sorted(row["name"] for row in rows if row["role"] == "voter")
        return {"admin": self.admin.name, "leader": leaders[0], **dict(zip(["follower", "other"], followers))}

    def copy(self, original):
        """Adds the host "clone", switched off, with a copy of a disk."""
        clone = self.hosts["clone"] = Host(self, "clone", 99)
        clone.insert_disk(copy_of=original)
