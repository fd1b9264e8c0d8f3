"""Other programs on the same hosts: Monit with an imported file, rpm, dnf, pacman and the journal."""

import time

from .. import monit
from .scene import happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import application, nginx, put, wait_until

situation = Topic()

# A daemon that needs three seconds to end. Its stop by pattern only sends the signal.
DAEMON = 'echo $$ >/run/$1.pid; trap "sleep 3; rm /run/$1.pid; exit" TERM; while sleep 1; do :; done'
CONTROL = """echo $1 $2 >>/run/calls
case $2 in
stop) rm -f /run/$1.sick; kill $(pgrep -of "$1-daemon") ;;
start) test -e /run/$1.blocked || test -d /proc/$(cat /run/$1.pid || echo none) || setsid -f sh /srv/daemon $1 $1-daemon >/dev/null 2>&1 ;;
esac"""
MONITRC = ["set daemon 5", *(
    f'check process {name} pidfile /run/{name}.pid start program "/bin/sh /srv/ctl {name} start" '
    f'stop program "/bin/sh /srv/ctl {name} stop" {more}'
    for name, more in [("db", ""), ("app", "depends on db"), ("retry", ""), ("slow", "if failed port 7007 protocol http then restart")]),
    'check process pool matching "pool-worker" restart program "/bin/sh /srv/ctl pool restart" if memory > 60 MB then restart',
    'check filesystem data path /srv/data if space usage > 80% then exec "/bin/rm /srv/data/junk"']
HEALTH = """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if os.path.exists("/run/slow.sick") else 200)
        self.send_header("content-length", "0")
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 7007), Handler).serve_forever()"""
ALL_RUN = "; ".join(f"kill -0 $(cat /run/{name}.pid)" for name in ("db", "app", "retry", "slow"))


@situation(hosts=["web-1", "web-2"], seconds=240, downloads=["monit"])
def imported_monit_file_acts_like_monit(scene, host, twin):
    """The same file and the same faults on two hosts. Both must make the same calls, in the same order."""
    del scene.fleet.hosts[twin.name]
    for one in (host, twin):
        for name, text in (("daemon", DAEMON), ("ctl", CONTROL), ("health", HEALTH), ("monitrc", "\n".join(MONITRC))):
            put(one, f"/srv/{name}", text)
        one.run("""mkdir /srv/data; mount -t tmpfs -o size=4m none /srv/data; systemd-run -q python3 /srv/health
            for name in db app retry slow; do systemd-run -q --scope sh /srv/ctl $name start; done
            for n in 1 2 3 4; do systemd-run -q python3 -c 'import time; x = b"x" * 20_000_000; time.sleep(999)' pool-worker; done""")
        wait_until(one, f"{ALL_RUN}; curl -fs 127.0.0.1:7007")
    monit.start(twin, *MONITRC)
    scene.protect(host.run("hearten import monit /srv/monitrc 2>/dev/null"))
    seen = []
    for fault, last in [
        ("kill -9 $(cat /run/db.pid)", "grep 'app start' /run/calls"),
        ("touch /run/slow.sick", "grep 'slow start' /run/calls"),
        ("touch /run/retry.blocked; kill -9 $(cat /run/retry.pid)", "test $(grep -c retry /run/calls) -ge 2; rm -f /run/retry.blocked"),
        ("head -c 9M /dev/zero >/srv/data/junk || true", "test ! -e /srv/data/junk"),
    ]:
        for one in (host, twin):
            one.run(f": >/run/calls; {fault}")
        if not happens(lambda last=last: all(one.succeeds(f"{last}; {ALL_RUN}") for one in (host, twin))):
            raise Missed(f"after `{fault}`: {[one.run('cat /run/calls') for one in (host, twin)]} {scene.messages()}")
        time.sleep(12)
        ours, theirs = (one.run("if grep -q retry /run/calls; then uniq; else cat; fi </run/calls").split("\n") for one in (host, twin))
        if ours != theirs:
            raise Harm(f"after `{fault}`: {ours}, but Monit: {theirs}")
        seen.append(ours)
    return f"{seen}"


@situation(seconds=200)
def imported_monit_file_holds_a_stop(scene, host):
    """A stop holds with a unit, a script that hides one, or only a pid file. A crash is repaired, also that of a database with a stopped client."""
    put(host, "/srv/daemon", DAEMON)
    put(host, "/srv/ctl", CONTROL)
    put(host, "/srv/up", "systemctl start $1")
    starts = {"bound": "/usr/bin/systemctl start bound", "sysv": "/usr/sbin/service sysv start", "hidden": "/bin/sh /srv/up hidden"}
    for name in starts:
        application(host, name, f"echo $$ >/run/{name}.pid; exec sleep infinity", f"PIDFile=/run/{name}.pid")
    put(host, "/srv/monitrc", *MONITRC[:3],
        *(f'check process {name} pidfile /run/{name}.pid start program "{start}"' for name, start in starts.items()))
    host.run("for name in db app; do systemd-run -q --scope sh /srv/ctl $name start; done")
    scene.protect(host.run("hearten import monit /srv/monitrc 2>/dev/null"))

    def running():
        return {name for name in [*starts, "db", "app"] if host.succeeds(f"kill -0 $(cat /run/{name}.pid)")}

    def crash(*names):
        before = running()
        host.run("; ".join(f"kill -9 $(cat /run/{name}.pid)" for name in names) + "; sleep 1")
        if not happens(lambda: running() >= before):
            raise Missed(f"only {running()} run after the crash of {names}: {scene.messages()}")
        scene.wait_for_checks()
        time.sleep(12)

    crash(*starts, "app")
    host.run(f"systemctl stop {' '.join(starts)}; sh /srv/ctl app stop; sleep 8; systemctl restart hearten")
    if happens(lambda: running() != {"db"}, 40):
        raise Harm(f"after the stops, {running()} run")
    host.run("kill -9 $(cat /run/db.pid); sleep 1")
    if not happens(running) or happens(lambda: running() != {"db"}, 20):
        raise Harm(f"after the crash of db, {running()} run")
    scene.has_been_quiet()


# The script of a package ends the server, and starts it again later.
SCRIPT = "sleep 3; pkill -9 nginx; sleep 25; systemctl is-active nginx >/run/found; systemctl start nginx"
RPM = f"""echo '%_dbpath /var/lib/rpm' | install -D /dev/stdin /etc/rpm/macros; rpm --initdb
    printf '%s\\n' 'Name: a' 'Version: 1' 'Release: 1' 'Summary: a' 'License: MIT' 'Provides: /bin/sh' %description %files %post '{SCRIPT}' >a.spec
    rpmbuild --quiet -bb a.spec; mv rpmbuild/RPMS/*/*.rpm a.rpm"""
PACMAN = f"""printf 'pkgname = a\\npkgver = 1-1\\narch = any\\n' >.PKGINFO; echo 'post_install() {{ {SCRIPT}; }}' >.INSTALL
    tar -czf a.pkg.tar.gz .PKGINFO .INSTALL; printf '[options]\\nSigLevel = Never\\n' >/etc/pacman.conf
    mkdir -p /var/lib/pacman; pacman --query || true"""


def add_manager(name, package, prepare, install):
    def play(scene, host):
        host.run(f"{prepare}; systemctl try-restart hearten")
        scene.protect()
        host.run(install)
        if (found := host.run("cat /run/found").strip()) != "failed":
            raise Harm(f"nginx was {found} during the installation")
        web = nginx(host)
        host.run("pkill -9 nginx")
        scene.repairs(web)

    play.__name__, play.__doc__ = f"{name}_installs", f"A package ends nginx while {name} installs it. Later, nginx crashes."
    situation(seconds=130, packages=[package])(play)


add_manager("rpm", "rpm", RPM, "rpm --install a.rpm")
add_manager("dnf", "dnf", RPM, "dnf --assumeyes --releasever 1 --nogpgcheck install ./a.rpm")
add_manager("pacman", "pacman-package-manager", PACMAN, "pacman --upgrade --noconfirm a.pkg.tar.gz")


@situation(seconds=40)
def log_of_a_misspelled_unit(scene, host):
    """A check of the journal names a unit that doesn't exist, one that is quiet, and one that has come and gone."""
    scene.form_mesh()
    host.run("systemd-run -q --wait --unit once echo done; journalctl --sync")
    scene.fleet.apply("".join(f"[[check]]\nname = '{unit}'\nlog = {{ unit = '{unit}', matches = 'ERROR' }}\n" for unit in ("ngnix", "database", "once")))
    if "there is no unit ngnix" not in (said := host.attempt("hearten check run ngnix").stdout):
        raise Missed(said)
    if not host.succeeds("hearten check run database; hearten check run once"):
        raise FalseAlarm("a unit that exists, or has existed, is not accepted")
