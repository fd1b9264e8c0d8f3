"""Installs Debian 13 and the software of each stack. The results stay in a cache, and all hosts share them.

Only this module uses the network. It asks the sources for which this machine is set up.
"""

import fcntl
import hashlib
import os
import shutil
import sys

from .. import system
from ..system import Wrong, run

CACHE = system.CACHE / "debian-13"
BASE = "systemd-sysv dbus libpam-systemd iproute2 procps curl ca-certificates openssl cron logrotate nftables git"
INSTALL = "apt-get -qq install -y --no-install-recommends"
# PyPI's packages are in this virtual environment, and those of npm in this folder.
VENV, NODE_MODULES = "/opt/venv", "/usr/local/lib/node_modules"
# The programs from conda-forge. Each must be one static file, with the name of its package.
CONDA = "/opt/conda/bin"

FIRST = f"""printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
    printf 'force-unsafe-io\\npath-exclude /usr/share/locale/*\\npath-exclude /usr/share/man/*\\n' >/etc/dpkg/dpkg.cfg.d/tests
    apt-get -qq update; {INSTALL} {BASE}; apt-get clean
    : >/etc/machine-id; rm -f /etc/hostname /var/lib/dbus/machine-id; mkdir -p /var/log/journal
    systemctl -q mask getty.target timers.target ldconfig.service \\
        systemd-firstboot.service systemd-update-done.service systemd-journal-catalog-update.service"""

# Packages enable their services. Each stack decides which of its hosts runs which.
ENABLED = "find /etc/systemd/system -type l \\( -path '*/multi-user.target.wants/*' -o -path '*/sockets.target.wants/*' \\) | sort"

# The settings for the network come from this machine, and don't stay in the layer.
ENTER = """root=$1 script=$2
    if [ -n "$3" ]; then mount -t overlay -o "$3" none "$root"; fi
    mount -t proc none "$root/proc"; mount --rbind /dev "$root/dev"; mount -t tmpfs none "$root/run"
    for file in resolv.conf hosts; do touch "$root/etc/$file"; mount --bind "/etc/$file" "$root/etc/$file"; done
    cp /etc/ssl/certs/ca-certificates.crt "$root/run/authorities"
    unset PYTHONPATH PIP_FIND_LINKS CURL_CA_BUNDLE
    export DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8 HOME=/run PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin
    for name in PIP_CERT REQUESTS_CA_BUNDLE SSL_CERT_FILE NODE_EXTRA_CA_CERTS; do export $name=/run/authorities; done
    chroot "$root" sh -ec "$script" """


def enter(root, script, overlay=""):
    run("unshare", "--mount", "--pid", "--fork", "sh", "-ec", ENTER, "-", root, script, overlay, timeout=3600)


def cached(name, recipe, build):
    """Returns the folder that `build` has filled. It builds it again if the recipe has changed."""
    digest = hashlib.sha256(recipe.encode()).hexdigest()[:12]
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{digest}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        # Stacks with the same packages share a folder.
        folder = next(CACHE.glob(f"*-{digest}"), CACHE / f"{name}-{digest}")
        if not folder.exists():
            print(f"Installing {name} into {CACHE} ...", file=sys.stderr, flush=True)
            unfinished = CACHE / f"{name}.unfinished"
            if unfinished.exists():
                shutil.rmtree(unfinished)
            unfinished.mkdir()
            build(unfinished)
            unfinished.rename(folder)
    return folder


def mirror():
    known = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()
    if not (found := os.environ.get("DEBIAN_MIRROR") or next(iter(known), None)):
        raise Wrong("this machine has no source of Debian's packages; run `apt-get update`, or set DEBIAN_MIRROR")
    return found


def base():
    def build(folder):
        run("debootstrap", "--variant=minbase", "trixie", folder, mirror(), timeout=3600)
        enter(folder, FIRST)
        (folder / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (folder / "etc/resolv.conf").write_text("")

    return cached("base", FIRST, build)


def programs(name, packages):
    def build(folder):
        if not shutil.which("micromamba"):
            raise Wrong(f"the stack {name} needs {packages} from conda-forge; install micromamba")
        run("micromamba", "create", "-qy", "-p", folder / "all", "-c", "conda-forge", *packages.split(), timeout=3600)
        (target := folder / f"upper{CONDA}").mkdir(parents=True)
        for program in packages.split():
            shutil.copy(folder / "all/bin" / program, target)
        shutil.rmtree(folder / "all")

    return cached(f"{name}-programs", packages, build) / "upper"


def software(name, debian="", pypi="", npm="", conda=""):
    """Returns the layers of a host that has these packages, top first."""
    below = base()
    debian += " python3-venv" * bool(pypi) + " nodejs npm" * bool(npm)
    script = f"{ENABLED} >/run/enabled; apt-get -qq update; {INSTALL} {debian}; apt-get clean\n"
    if pypi:
        script += f"python3 -m venv {VENV}; {VENV}/bin/pip install --quiet --no-cache-dir {pypi}\n"
    if npm:
        script += f"npm install --silent --global {npm}\n"
    script += f"{ENABLED} | comm -13 /run/enabled - | xargs -r rm; rm /usr/sbin/policy-rc.d"

    def build(folder):
        for part in ("upper", "work", "root"):
            (folder / part).mkdir()
        enter(folder / "root", script, f"lowerdir={below},upperdir={folder}/upper,workdir={folder}/work")

    return [cached(name, f"{below.name}\n{script}", build) / "upper", *([programs(name, conda)] if conda else []), below]
