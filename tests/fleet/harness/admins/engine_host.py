"""A host with a real Docker or Podman. An engine needs writable cgroups, so this host doesn't use systemd-nspawn.

It has its own disk, /run and processes, and shares the network of its sandbox. It can't see an engine of this machine.
"""

import json
import os
import subprocess
from pathlib import Path

from .. import image
from ..host import Host
from ..system import Wrong, attempt, run, wait_for
from .units import put, wait_until

# The last shell is the first process, and collects orphans.
INIT = """mount -t proc none proc
    mount --rbind /sys sys
    for folder in dev run tmp var/lib/docker var/lib/containerd var/lib/containers etc/docker; do
        mkdir -p $folder
        mount -t tmpfs -o mode=755 none $folder
    done
    cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fd /dev/std* dev
    mkdir dev/shm
    hostname "$0"
    pivot_root . mnt
    umount --lazy /mnt
    echo booted
    while :; do sleep 1000; done"""

PODMAN = """[containers]
log_driver = "k8s-file"
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
"""
DOCKER = {"bridge": "none", "iptables": False, "storage-driver": "vfs", "exec-opts": ["native.cgroupdriver=cgroupfs"]}
SOCKETS = {"docker": "/run/docker.sock", "podman": "/run/podman/podman.sock"}


class EngineHost(Host):
    def __init__(self, fleet, engine):
        """Takes the place of the fleet's only host."""
        fleet.admin.folder.rmdir()
        super().__init__(fleet, fleet.admin.name, 1)
        fleet.admin = fleet.hosts[self.name] = self
        self.engine = engine
        self.curl = f"curl -fsS --unix-socket {SOCKETS[engine]}"

    def boot(self):
        self.insert_disk()
        run("ip", "netns", "attach", self.name, os.getpid())
        self.container = subprocess.Popen(
            [*image.in_cgroup(f"{self.fleet.cgroup}/{self.name}"),
             "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "sh", "-ec", INIT, self.name],
            cwd=self.folder / "root", text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if (line := self.container.stdout.readline()) != "booted\n":
            raise Wrong(f"{self.name} did not boot: {line}")
        self.init = int(run("pgrep", "--parent", self.container.pid))
        self.start_engine()
        self.run("hearten init --mesh prod --advertise 127.0.0.1:4327")
        self.start_agent()

    def spawn(self, command):
        self.run(f"setsid --fork {command} >>/var/log/daemons 2>&1")

    def start_engine(self):
        if self.engine == "docker":
            put(self, "/etc/docker/daemon.json", json.dumps(DOCKER))
            self.spawn("dockerd")
        else:
            put(self, "/etc/containers/containers.conf", PODMAN)
            put(self, "/etc/containers/storage.conf",
                "[storage]", 'driver = "vfs"', 'graphroot = "/var/lib/containers/storage"', 'runroot = "/run/containers"')
            self.run("mkdir /run/podman")
            self.spawn(f"podman system service --time 0 unix://{SOCKETS['podman']}")
        wait_until(self, f"{self.curl} localhost/_ping")
        self.run(f"""mkdir -p /run/shared /run/image/bin
            cp /bin/busybox /run/image/bin
            chroot /run/image /bin/busybox --install -s /bin
            tar -c -C /run/image . | {self.engine} import - localhost/tools""")

    def start_agent(self):
        self.spawn("sh -c 'echo $$ >/run/agent.pid; exec hearten run'")
        wait_for("the agent", self.fleet.is_complete)

    def stop_agent(self):
        self.run("kill $(cat /run/agent.pid)")
        wait_until(self, "! kill -0 $(cat /run/agent.pid)")

    def journal(self):
        return self.attempt("cat /var/log/daemons").stdout


def remove_cgroups(name):
    """With cgroup v1, an engine also creates the cgroup of this run under each controller."""
    def are_gone():
        folders = Path("/sys/fs/cgroup").glob(f"*/{name}")
        return all(attempt("find", folder, "-type", "d", "-delete").returncode == 0 for folder in folders)

    wait_for(f"the end of the cgroup {name}", are_gone)
