"""Builds the two layers that all hosts share. Below them is the root directory of this machine, or $FLEET_ROOT."""

import contextlib
import os
import shutil
import sys
import tempfile
from pathlib import Path

from .system import FLEET, REPOSITORY, ROOT, cgroup_hierarchies, isolate, remove_cgroup, run

PROGRAMS = {
    "systemd-nspawn": "systemd-container", "nginx": "nginx-light", "pg_createcluster": "postgresql",
    "redis-server": "redis-server", "cron": "cron", "sshd": "openssh-server", "ssh": "openssh-client",
    "ipmi_sim": "openipmi", "ipmitool": "ipmitool", "fence_ipmilan": "fence-agents", "ip": "iproute2",
    "arping": "iputils-arping", "ping": "iputils-ping", "curl": "curl", "pgrep": "procps",
    "faketime": "faketime", "nft": "nftables", "dnsmasq": "dnsmasq-base", "openssl": "openssl",
}

NSPAWN = ["systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--link-journal=no",
          "--resolv-conf=off", "--timezone=off"]


def mount_overlay(folder, layers):
    """Mounts a writable view of the layers, top first, at FOLDER/root. Changes go to FOLDER/upper."""
    for name in ("upper", "work", "root"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    lower = ":".join(map(str, [*layers, ROOT]))
    options = f"lowerdir={lower},upperdir={folder}/upper,workdir={folder}/work"
    run("mount", "-t", "overlay", "-o", options, "none", folder / "root")


def layers(image, wiped):
    return [image / name / "upper" for name in (["system"] if wiped else ["installed", "system"])]


def cgroup(image):
    """The name of the cgroup that contains all hosts of this run."""
    return image.parent.name


def build_package(binary, output, scratch):
    run(REPOSITORY / "node/packaging/build-deb", binary, "--fast", "--compress-type", "gzip",
        "--compress-system", "--output", output,
        env={**os.environ, "CARGO_TARGET_DIR": f"{scratch}/target"}, timeout=600)


@contextlib.contextmanager
def prepared(binary, package=None):
    """Moves this process into its own namespaces, and yields the folder of an image with the binary or the package."""
    if os.geteuid() != 0:
        sys.exit("The fleet needs root.")
    if missing := [package for program, package in PROGRAMS.items() if not shutil.which(program)]:
        sys.exit(f"Install these Debian packages first: {' '.join(missing)}")
    with tempfile.TemporaryDirectory(prefix="hearten-fleet-") as name:
        files, image = Path(name, "files"), Path(name, "image")
        shutil.copytree(FLEET / "image", files)
        if package:
            shutil.copy(package, files / "hearten.deb")
        else:
            build_package(binary, files / "hearten.deb", name)
        isolate()
        image.mkdir()
        run("mount", "-t", "tmpfs", "none", image)
        try:
            build_layer(image / "system", [], files)
            build_layer(image / "installed", layers(image, wiped=True), files)
            yield image
        finally:
            run("umount", "--recursive", image)
            remove_cgroup(cgroup(image))


def build_layer(folder, below, files):
    mount_overlay(folder, below)
    run(*in_cgroup(f"{cgroup(folder.parent)}/{folder.name}"), *NSPAWN, "--private-network", "--console=pipe",
        "--bind-ro", f"{files}:/mnt", "--directory", folder / "root", f"/mnt/{folder.name}")
    run("umount", folder / "root")


def in_cgroup(name):
    """A prefix for a command. In a shared cgroup, each systemd would stop the services of other hosts."""
    script = ""
    for hierarchy in cgroup_hierarchies():
        (hierarchy / name).mkdir(parents=True)
        script += f"echo 0 >{hierarchy / name}/cgroup.procs; "
    return ["sh", "-ec", script + 'exec "$@"', "-"]
