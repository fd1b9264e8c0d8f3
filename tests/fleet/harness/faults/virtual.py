"""A host with its own kernel, in QEMU. It needs no KVM, and is many times slower than a container."""

import base64
import re
import socket
import subprocess
import uuid

from ..host import ENVIRONMENT, GATEWAY
from ..system import run, wait_for
from .hosts import StackHost

PACKAGES = "linux-image-cloud-amd64 udev apparmor"
BOOTS_WITHIN = 600

# Runs each line of the second serial port as a script, so the host needs no login.
CONSOLE = """#!/bin/sh
exec </dev/ttyS1 >/dev/ttyS1
stty raw -echo
while read -r name script; do
    sh -ec "$(echo "$script" | base64 -d)" >/run/console.out 2>&1 </dev/null
    echo "$name $? $(base64 -w 0 /run/console.out)"
done
"""
UNIT = """[Service]
ExecStartPre=sh -ec 'ip address add {address}/24 dev eth0; ip link set eth0 up; ip route add default via {gateway}'
ExecStart=/usr/local/sbin/console
WorkingDirectory=/root
Environment={environment}
[Install]
WantedBy=multi-user.target
"""
KERNEL_OPTIONS = "root=/dev/vda rw console=ttyS0 quiet net.ifnames=0 mitigations=off systemd.default_device_timeout_sec=600"


class VirtualHost(StackHost):
    console = None

    def insert(self, layers, saved=None):
        super().insert(layers, saved)
        for path, text in {"/usr/local/sbin/console": CONSOLE, "/etc/hostname": f"{self.name}\n",
                           "/etc/fstab": "/dev/vda / ext4 errors=remount-ro 0 0\n",
                           "/etc/systemd/system/console.service":
                               UNIT.format(address=self.address, gateway=GATEWAY, environment=" ".join(ENVIRONMENT))}.items():
            self.file(path).write_text(text)
        self.file("/usr/local/sbin/console").chmod(0o755)
        run("systemctl", "--root", self.file("/"), "enable", "console.service")
        run("mkfs.ext4", "-q", "-d", self.file("/"), self.folder / "disk", "3G")

    def power_on(self):
        run("ip", "-batch", "-", input=f"tuntap add {self.name} mode tap\nlink set {self.name} master switch up\n")
        self.console, other_end = socket.socketpair()
        with other_end:
            self.container = subprocess.Popen([
                "qemu-system-x86_64", "-nodefaults", "-display", "none", "-accel", "tcg",
                "-m", "1024", "-kernel", next(self.file("/boot").glob("vmlinuz-*")), "-initrd", next(self.file("/boot").glob("initrd.img-*")),
                "-append", KERNEL_OPTIONS, "-drive", f"file={self.folder}/disk,format=raw,if=virtio", "-device", "virtio-rng-pci",
                "-nic", f"tap,ifname={self.name},script=no,downscript=no,model=virtio-net-pci",
                "-serial", f"file:{self.folder}/boot.log", "-chardev", f"socket,id=console,fd={other_end.fileno()}", "-serial", "chardev:console",
            ], pass_fds=[other_end.fileno()], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def wait_for_boot(self):
        # A line that comes before the console has started is lost.
        wait_for(f"the console of {self.name}", lambda: self.attempt("true", timeout=5).returncode == 0, BOOTS_WITHIN)
        self.attempt("systemctl is-system-running --wait")

    def attempt(self, script, timeout=600):
        name, received = uuid.uuid4().hex, ""
        self.console.settimeout(timeout)
        self.console.sendall(f"{name} {base64.b64encode(script.encode()).decode()}\n".encode())
        while not (answer := re.search(rf"{name} (\d+) (\S*)\n", received)):
            try:
                part = self.console.recv(1 << 16)
            except TimeoutError:
                part = b""
            if not part:
                return subprocess.CompletedProcess(script, 255, "the console doesn't answer")
            received += part.decode(errors="replace")
        return subprocess.CompletedProcess(script, int(answer[1]), base64.b64decode(answer[2]).decode(errors="replace"))

    def page(self, path, accept="text/html"):
        done = self.attempt(f"curl -fs -H 'Accept: {accept}' 127.0.0.1:4328{path}")
        return done.stdout if done.returncode == 0 else None
