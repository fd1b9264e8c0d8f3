"""`hearten try`: a bad change goes back without a message, and a harmless one stays."""

import re
import time

from ..system import FLEET
from . import compose
from .approval import UNDO, differences, disk
from .bad_changes import THREE
from .deploys import APPLICATION, VISIT, as_deployer, store
from .deploys import protect as protect_store
from .lockouts import is_reached, nftables
from .safe_undo import page, program, protect, serves
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import put, wait_until
from .whole_changes import DEFAULT, site

situation = Topic()

GUIDE = FLEET / "../../node/book/guides/trials.md"
NOT_PROVEN = 10
# The message about a failure comes at most this long after a quiet pause.
MESSAGE_SECONDS = 60
WRONG_PORT = f"sed -i '2a location / {{ proxy_pass http://127.0.0.1:7001; }}' {DEFAULT}; systemctl reload nginx"
CLOSED = f"sed -i '2a deny all;' {DEFAULT}; systemctl reload nginx"
SETTINGS = "/etc/blog/main.conf"


def trial(host, script, code, words, options=""):
    """Returns its output, and how long it has taken."""
    put(host, "/tmp/change.sh", script)
    began = time.monotonic()
    done = host.attempt(f"hearten try {options} -- sh /tmp/change.sh")
    said = " ".join(done.stdout.split())
    if done.returncode != code or words not in said:
        raise Missed(f"`{script}` has ended with {done.returncode}: {said}")
    return f"[{time.monotonic() - began:.0f} s] {said}"


def goes_back(host, script, options=""):
    before = disk(host)
    said = trial(host, script, 1, "works again", options)
    if changed := differences(before, disk(host)):
        raise Harm(f"{changed} are not as before: {said}")
    return said


def stays_quiet(scene):
    happens(scene.problems, MESSAGE_SECONDS)
    scene.has_been_quiet()


@situation(ci=True, seconds=150)
def trial_of_a_site(scene, host):
    """A wrong port goes back with the new file beside it, and a header stays. No one is woken."""
    site(scene, host)
    bad = goes_back(host, f"echo 'gzip_vary on;' >/etc/nginx/conf.d/new.conf; {WRONG_PORT}")
    good = trial(host, f"sed -i '2a add_header Edition second;' {DEFAULT}; systemctl reload nginx", 0, "has worked in nginx.service")
    host.run("curl -sI -H Host:default.example 127.0.0.1 | grep Edition")
    stays_quiet(scene)
    return f"{bad} {good}"


@situation(seconds=200)
def trial_without_a_proof(scene, host):
    """Nothing goes back if all works. A service that has failed before doesn't count, and a second trial doesn't run."""
    program(host, "blog", SETTINGS)
    site(scene, host)
    host.attempt(f"sed -i s/^workers/wrokers/ {SETTINGS}; systemctl restart blog")
    said = [
        trial(host, f"sed -i '2a gzip off;' {DEFAULT}", NOT_PROVEN, f"nginx.service has not loaded {DEFAULT}"),
        trial(host, "echo hello >/etc/motd", NOT_PROVEN, "touched no watched service"),
        trial(host, "systemctl reload nginx; exit 3", 3, "the change stays"),
        trial(host, "hearten try -- touch /run/second || exit", 5, "another trial runs"),
        trial(host, f"sed -i s/^wrokers/workers/ {SETTINGS}; systemctl reset-failed; systemctl restart blog", 0, "has worked in blog.service"),
    ]
    host.run(f"grep 'gzip off' {DEFAULT}; grep hello /etc/motd; test ! -e /run/second")
    if (passed := host.run("echo in | hearten try -- tr a-z A-Z 2>/dev/null || :")) != "IN\n":
        raise Missed(f"the output is {passed!r}")
    return " ".join(said)


@situation(seconds=200)
def trial_with_a_new_password(scene, host):
    """A typo alone goes back. With a new password, the change stays, and a person is asked."""
    put(host, SETTINGS, "workers: 4", "password: first-quince")
    blog = program(host, "blog", SETTINGS)
    protect(scene, host, "blog")
    typo = f"sed -i s/^workers/wrokers/ {SETTINGS}; systemctl restart blog"
    plain = goes_back(host, typo)
    said = trial(host, f"sed -i s/first/second/ {SETTINGS}; {typo}", 1, f"an old password, key or user in {SETTINGS}")
    if host.succeeds(f"grep first {SETTINGS}"):
        raise Harm(f"the old password is back: {said}")
    return f"{plain} {said} {scene.reports(blog, UNDO, 'an old password')}"


@situation(seconds=250)
def trial_outlives_its_terminal_and_its_agent(scene, host):
    """The caller is killed while its command runs. Then the agent is killed: before its verdict, and in its undo."""
    site(scene, host)
    before = disk(host)
    put(host, "/tmp/change.sh", f"kill -9 $PPID; sleep 15; {CLOSED}; touch /run/changed")
    host.attempt("hearten try -- sh /tmp/change.sh >/dev/null 2>&1")
    wait_until(host, "test -e /run/changed")
    wait_until(host, "journalctl -u hearten | grep 'a trial has ended.*TakenBack'")
    said = [goes_back(host, f"{CLOSED}; systemctl kill -s KILL hearten")]
    kill = f"while grep -q deny {DEFAULT}; do :; done; systemctl kill -s KILL hearten"
    said.append(goes_back(host, f"{CLOSED}; systemd-run -q sh -c '{kill}'"))
    if differences(before, disk(host)) or not serves(host, "default"):
        raise Harm(f"the site is not as before: {said}")
    stays_quiet(scene)
    return " ".join(said)


@situation(seconds=150)
def trial_of_a_release(scene, host):
    """The link goes back, and the new release stays on the disk."""
    store(host, "/srv/store/current", "mkdir -p releases/41; cp /opt/app.py releases/41; ln -s releases/41 current")
    protect_store(scene, host)
    as_deployer(host, "mkdir releases/42; echo import leftpad >releases/42/app.py")
    said = goes_back(host, "runuser -u deploy -- ln -sfn releases/42 /srv/store/current; systemctl restart store")
    host.run(VISIT)
    stays_quiet(scene)
    return said


@situation(hosts=THREE, seconds=200)
def trial_of_a_firewall(scene, admin, _, host):
    """New rules cut the host off. They go back with their file, although no recipe guards it."""
    page(host, "default")
    put(host, "/etc/nftables.conf", "flush ruleset")
    scene.protect()
    said = goes_back(host, nftables("iif lo accept"))
    if not is_reached(admin, host):
        raise Missed(f"it stays cut off: {said}")
    return f"{said} {trial(host, 'nft add table inet t; nft add chain inet t c; nft add rule inet t c counter', 0, 'stays')} {scene.messages()}"


@situation(seconds=150)
def trial_beside_another_terminal(scene, host):
    """Root edits a file in a second terminal, while its command breaks the site. That edit stays."""
    put(host, "/etc/motd", "first")
    site(scene, host)
    put(host, "/tmp/editor.sh", "until test -e /run/begun; do sleep 0.1; done; echo second >/etc/motd; sleep 5")
    put(host, "/tmp/inner.sh", f"touch /run/begun; sleep 2; {CLOSED}")
    host.run("setsid -f script -qc 'sh /tmp/editor.sh' /dev/null </dev/null >/dev/null 2>&1")
    said = " ".join(host.attempt("script -qec 'hearten try -- sh /tmp/inner.sh' /dev/null").stdout.split())
    if not host.succeeds("grep second /etc/motd") or not serves(host, "default"):
        raise Harm(f"the other edit is gone, or the site is down: {said}")
    return said


@situation(seconds=200)
def trial_of_a_package(scene, host):
    """apt-get installs a broken version, and then a good one. Its script restarts the service."""
    def install(version, text):
        put(host, "/tmp/new/usr/share/orders/app.py", text, f"# {version}")
        put(host, "/tmp/new/DEBIAN/control", "Package: orders", f"Version: {version}", "Architecture: all", "Maintainer: Dev", "Description: Orders")
        put(host, "/tmp/new/DEBIAN/postinst", "#!/bin/sh", "systemctl restart store || :")
        file = f"/var/cache/apt/archives/orders_{version}_all.deb"
        host.run(f"chmod +x /tmp/new/DEBIAN/postinst; mkdir -p /var/cache/apt/archives/partial; dpkg-deb -b /tmp/new {file}")
        return f"apt-get -qq install {file}"

    host.run(install(1, APPLICATION))
    store(host, "/usr/share/orders", "true")
    protect_store(scene, host)
    bad = trial(host, install(2, "import leftpad"), 1, "restored orders")
    host.run(f"{VISIT}; dpkg -s orders | grep 'Version: 1'")
    good = trial(host, install(3, APPLICATION), 0, "has worked in store.service")
    stays_quiet(scene)
    return f"{bad} {good}"


@situation(packages=["ansible-core"], seconds=200)
def trial_by_ansible(scene, host):
    """The play of the guide fails for a bad file, and its host gets the earlier one back."""
    site(scene, host)
    play = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text(), re.DOTALL)[0]
    put(host, "/root/play.yml", play.replace("sites-enabled/shop", "sites-enabled/default"))
    put(host, "/root/hosts", "[web]", "localhost ansible_connection=local")
    said = []
    for line, code in [("deny all;", 2), ("gzip off;", 0)]:
        host.run(f"sed '2a {line}' {DEFAULT} >/root/shop.conf.j2")
        done = host.attempt("LC_ALL=C.UTF-8 ansible-playbook -v -i hosts play.yml </dev/null")
        said += re.findall(r'"stderr": "(.*?)", "stderr_lines', done.stdout)
        if done.returncode != code or not serves(host, "default"):
            raise Missed(f"the play has ended with {done.returncode}: {done.stdout}")
    host.run(f"grep 'gzip off' {DEFAULT}")
    return " ".join(said)


def trial_of_compose(scene, host):
    """A bad `up` goes back, and a good one stays."""
    compose.project(scene, host)
    bad = trial(host, f"sed -i s/PORT=7000/PORT=99999/ /srv/store/.env; {compose.UP}", 1, "works again", "--accept-migration")
    host.run(f"{compose.VISIT}; grep PORT=7000 /srv/store/.env")
    good = trial(host, f"echo EDITION=2 >>/srv/store/.env; {compose.UP}", 0, "has worked in store-app-1")
    stays_quiet(scene)
    return f"{bad} {good}"
