"""A bad version of a package, with the real apt, unattended-upgrades and dnf."""

import json

from ..system import REPOSITORY, wait_for
from .bad_changes import THREE, expect, protect, serves
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import put

situation = Topic()

UPDATER = ("unattended-upgrades", "python3-distro-info")
DNF = ("libdrpm0", "libmodulemd2", "libzck1", "libcreaterepo-c0", "createrepo-c", "dnf-data", "python3-gpg", "librepo0", "libsolv1",
       "libsolvext1", "libdnf2-common", "libdnf2", "python3-libdnf", "python3-hawkey", "libcomps0", "python3-libcomps", "python3-rpm",
       "python3-dnf", "dnf")
SETTINGS = "/usr/share/shop/nginx.conf"
PREPARE = r"""mkdir -p /srv/packages /tmp/tool/DEBIAN /var/lib/apt/lists/partial /var/log/unattended-upgrades
    echo 'deb [trusted=yes] copy:/srv/packages ./' >/etc/apt/sources.list
    echo 'APT::Periodic::Unattended-Upgrade "always"; Unattended-Upgrade::Origins-Pattern { "origin=*"; };' >/etc/apt/apt.conf.d/20automatic
    cp /var/cache/shop-1.deb /var/cache/apt/archives/shop_1_all.deb
    dpkg-deb -R /var/cache/shop-1.deb /tmp/shop; sed -i /sleep/d /tmp/shop/DEBIAN/postinst
    sed s/shop/tool/ /tmp/shop/DEBIAN/control >/tmp/tool/DEBIAN/control
    dpkg-deb -b /tmp/tool /tmp/tool.deb; dpkg -i /tmp/tool.deb"""
PUBLISH = r"""cat >/tmp/shop/usr/share/shop/nginx.conf; cd /srv/packages
    for name in shop tool; do
        sed -i "s/^Version.*/Version: $version/" /tmp/$name/DEBIAN/control; dpkg-deb -b /tmp/$name $name.deb >&2
        dpkg-deb -f $name.deb
        printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %s\n\n' $name $(stat -c %s $name.deb) $(sha256sum $name.deb | cut -c -64)
    done >Packages
    apt-get -qq update"""
RPMS = r"""mkdir -p /tmp/rpms; cd /tmp
    for one in shop:1 shop:2 tool:2; do
        printf 'Name: %s\nVersion: %s\nRelease: 1\nSummary: a\nLicense: MIT\nBuildArch: noarch\n%%description\n%%files\n' ${one%:*} ${one#*:} >a.spec
        rpmbuild --quiet -bb --define '_rpmdir /tmp/rpms' a.spec
    done
    createrepo_c rpms; mkdir -p /usr/lib/python3/dist-packages/dnf-plugins; cat >/usr/lib/python3/dist-packages/dnf-plugins/hearten_holds.py"""
WITH_DNF = "dnf -y --installroot /tmp/fedora --releasever 1 --nogpgcheck --repofrompath own,/tmp/rpms"


def prepare(scene, hosts):
    """Returns the good settings of the shop."""
    for host in hosts:
        host.run(PREPARE)
    protect(scene, hosts)
    return hosts[0].run(f"cat {SETTINGS}")


def publish(hosts, version, settings):
    """The shop and a harmless tool get this version."""
    for host in hosts:
        host.run(f"version={version}; {PUBLISH}", input=settings)


def update(hosts):
    """The timers of all these hosts fire at once."""
    for host in hosts:
        host.run("systemctl start --no-block apt-daily-upgrade")
    for host in hosts:
        wait_for("the update", lambda host=host: not host.succeeds("systemctl list-jobs | grep apt-daily"), 900, 3)


def versions(host):
    return host.run("dpkg-query --show --showformat='${Version} ' shop tool").split()


def holds(host):
    return [(one["package"], one["version"]) for one in json.loads(host.run("hearten hold list --here --json"))["holds"]]


def must_have(hosts, *wanted):
    if (found := sorted(map(versions, hosts))) != list(wanted):
        raise Missed(f"{found} instead of {wanted}: " + " ".join(host.run("journalctl -o cat -u apt-daily-upgrade | tail") for host in hosts))


@situation(hosts=THREE, seconds=400, downloads=UPDATER)
def automatic_updates(scene, *hosts):
    """A bad version breaks one host, while another package reaches all. The next version is not held."""
    good = prepare(scene, hosts)
    publish(hosts, 2, good + "nonsense;\n")
    update(hosts)
    must_have(hosts, ["1", "2"], ["1", "2"], ["2", "2"])
    message = expect(lambda: scene.problems("leave out shop 2 until"), scene.messages)[0]
    publish(hosts, 3, good)
    update(hosts)
    must_have(hosts, *[["3", "3"]] * 3)
    expect(lambda: all(map(serves, hosts)), scene.messages)
    if holds(hosts[0]) != [("shop", "2")] or len(scene.problems()) > 1:
        raise FalseAlarm(f"{holds(hosts[0])} {scene.problems()}")
    return message


@situation(hosts=THREE, seconds=400, downloads=UPDATER)
def excluded_on_the_first_host(scene, first, *others):
    """The first host excludes the bad package, and installs another one. So the bad one still needs a first host."""
    good = prepare(scene, [first, *others])
    put(first, "/etc/apt/apt.conf.d/30excluded", 'Unattended-Upgrade::Package-Blacklist { "shop"; };')
    publish([first, *others], 2, good + "nonsense;\n")
    update([first])
    must_have([first], ["1", "2"])
    update(others)
    must_have(others, ["1", "2"], ["2", "2"])


@situation(hosts=THREE[:2], seconds=300, downloads=UPDATER)
def updates_from_cron(scene, *hosts):
    """unattended-upgrades takes turns without its unit too. Without a leader, it just runs."""
    good = prepare(scene, hosts)
    publish(hosts, 2, good + "nonsense;\n")
    for host in hosts:
        host.run("(set +e; unattended-upgrade; touch /tmp/done) >/tmp/log 2>&1 &")
    expect(lambda: all(host.succeeds("test -e /tmp/done; ! systemctl list-jobs | grep hearten-update") for host in hosts), scene.messages, 600)
    must_have(hosts, ["1", "2"], ["2", "2"])
    hosts[0].run("systemctl stop hearten")
    publish(hosts, 3, good)
    update(hosts)
    must_have(hosts, *[["3", "3"]] * 2)


@situation(hosts=THREE[:2], seconds=300, downloads=UPDATER)
def update_restarts_the_agents(scene, first, host):
    """The bad version kills the agent that leads and tries it. The waiting agent is restarted too."""
    good = prepare(scene, [first, host])
    first.run("sed -i '1a systemctl kill -s KILL hearten' /tmp/shop/DEBIAN/postinst")
    publish([first, host], 2, good + "nonsense;\n")
    first.run("systemctl start --no-block apt-daily-upgrade")
    expect(lambda: versions(first)[0] == "2", scene.messages)
    host.run("systemctl start --no-block apt-daily-upgrade")
    expect(lambda: host.succeeds("journalctl -u apt-daily-upgrade | grep Hearten:"), scene.messages)
    host.run("systemctl restart hearten")
    update([host])
    must_have([first, host], ["1", "2"], ["2", "2"])
    before, printed = first.run("hearten hold list"), first.run("hearten hold extend shop --for 7d")
    if (after := first.run("hearten hold list")) == before:
        raise Missed(f"the hold is not extended: {printed}")
    return printed + after


def break_first(scene, hosts):
    publish(hosts, "2-1", prepare(scene, hosts) + "nonsense;\n")
    hosts[0].attempt("apt-get -qq install shop")
    expect(lambda: scene.problems("hearten hold lift shop") and holds(hosts[1]), scene.messages, 240)


@situation(hosts=THREE[:2], seconds=260)
def held_package(scene, first, host):
    """A script gets an error, and a person a question. Each way past a hold works."""
    def installs(command, answer=""):
        # dpkg is not called, so the host stays as it is.
        command = command.replace("APT", "apt-get -y -o Dir::Bin::dpkg=/usr/local/bin/dpkg-log upgrade")
        done = host.attempt(f"rm -f /tmp/dpkg; {command}", input=answer)
        return host.succeeds("grep -q shop /tmp/dpkg"), done

    break_first(scene, [first, host])
    host.run("cat >/usr/local/bin/dpkg-log; chmod +x /usr/local/bin/dpkg-log", input='#!/bin/sh\necho "$@" >>/tmp/dpkg\n')
    has_installed, refusal = installs("APT")
    if has_installed or refusal.returncode == 0 or "HEARTEN_IGNORE_HOLDS=1" not in refusal.stdout:
        raise Missed(refusal.stdout)
    expect(lambda: "web-2 is paused" not in host.run("hearten status"), lambda: "the refusal has left a pause", 30)
    shown = first.run("hearten hold list; hearten status | grep -A 1 'shop 2-1 is held'")
    for command, answer, wanted in [
        ("script -qec 'APT' /dev/null", "\n", False),
        ("script -qec 'APT' /dev/null", "y\n", True),
        ("HEARTEN_IGNORE_HOLDS=1 APT", "", True),
        ("systemctl kill -s STOP hearten; APT; systemctl kill -s CONT hearten", "", True),
        ("systemctl stop hearten; test ! -e /etc/apt/apt.conf.d/81hearten-holds; APT; systemctl start hearten", "", True),
    ]:
        has_installed, done = installs(command, answer)
        if has_installed != wanted or ("is held" in done.stdout) != bool(answer):
            raise Harm(f"{command}: {done.stdout}")
    expect(lambda: holds(host), lambda: "the restart has ended the hold")
    shown += first.run("hearten hold lift shop")
    expect(lambda: installs("test ! -e /etc/apt/apt.conf.d/81hearten-holds; APT")[0], lambda: "the hold goes on")
    return f"{refusal.stdout[refusal.stdout.index('Hearten:'):]} {shown}"


@situation(hosts=THREE[:2], seconds=260)
def upgrade_beside_a_hold(scene, first, host):
    """A script upgrades all packages. It gets its error, but only the held one is left out. The pins of the admin still count."""
    break_first(scene, [first, host])
    put(host, "/etc/apt/preferences", "Package: tool", "Pin: version 2-1", "Pin-Priority: -1")
    host.attempt("apt-get -y upgrade")
    must_have([host], ["1", "1"])
    host.run("rm /etc/apt/preferences")
    host.attempt("apt-get -y install shop tool")
    must_have([host], ["1", "1"])
    for command in ["apt-get -y upgrade", "apt -y full-upgrade"]:
        done = host.attempt(f"dpkg -i /tmp/tool.deb >/dev/null 2>&1; {command}")
        if versions(host) != ["1", "2-1"] or done.returncode == 0 or host.run("dpkg --audit"):
            raise Missed(f"{versions(host)}: {done.stdout}")
    expect(lambda: "web-2 is paused" not in host.run("hearten status"), lambda: "apt has left a pause", 60)
    return done.stdout


@situation(hosts=THREE[:2], seconds=260, downloads=UPDATER)
def held_behind_a_newer_version(scene, first, host):
    """apt's candidate has an origin that unattended-upgrades may not use. So it chooses the held version."""
    break_first(scene, [first, host])
    host.run("""cp -r /srv/packages /srv/security; cd /srv/security
        printf 'Origin: security\\nSHA256:\\n %s %s Packages\\n' $(sha256sum Packages | cut -c -64) $(stat -c %s Packages) >Release
        echo 'deb [trusted=yes] copy:/srv/security ./' >>/etc/apt/sources.list
        sed -i 's/origin=[*]/origin=security/' /etc/apt/apt.conf.d/20automatic""")
    publish([host], 3, host.run(f"cat {SETTINGS}"))
    update([host])
    expect(lambda: not host.succeeds("systemctl list-jobs | grep hearten-update"), scene.messages, 400)
    must_have([host], ["1", "2-1"])


def hours_later(scene, hosts, hours):
    for host in hosts:
        preload = host.run("systemctl stop hearten; ls /usr/lib/*/faketime/libfaketimeMT.so.1").strip()
        put(host, "/run/systemd/system/hearten.service.d/clock.conf", "[Service]",
            f"Environment=LD_PRELOAD={preload} FAKETIME=+{hours}h FAKETIME_DONT_FAKE_MONOTONIC=1")
    for host in hosts:
        host.run("systemctl daemon-reload; systemctl start hearten")
    expect(scene.fleet.is_complete, scene.messages)


@situation(hosts=THREE[:2], seconds=600, packages=("libfaketime",), downloads=UPDATER)
def end_of_a_hold(scene, first, host):
    """After three days, only the first host tries the version again. The next version ends the hold."""
    hosts, good = [first, host], first.run(f"cat {SETTINGS}")
    break_first(scene, hosts)
    first.run("dpkg -i /var/cache/shop-1.deb")
    expect(lambda: scene.messages(" over: "), scene.messages)
    hours_later(scene, hosts, 50)
    expect(lambda: scene.messages("ends within a day"), scene.messages)
    hours_later(scene, hosts, 73)
    expect(lambda: not holds(first), scene.messages)
    update(hosts)
    must_have(hosts, ["1", "2-1"], ["2-1", "2-1"])
    expect(lambda: scene.messages("has failed again") and serves(host), scene.messages, 240)
    publish([first], 3, good)
    first.run("apt-get -qq install shop")
    expect(lambda: not holds(host), scene.messages, 300)
    return scene.messages()


@situation(hosts=THREE[:2], seconds=220, packages=("rpm",), downloads=DNF)
def held_for_dnf(scene, first, host):
    """The plugin keeps a held version from dnf 4, and names the override."""
    break_first(scene, [first, host])
    host.run(RPMS, input=(REPOSITORY / "node/packaging/hearten_holds.py").read_text())
    printed = host.run(f"{WITH_DNF} install shop tool")
    if not all(word in printed for word in ["shop-1-1", "tool-2-1", "HEARTEN_IGNORE_HOLDS=1"]) or "shop-2-1" in printed:
        raise Missed(printed)
    if "shop-2-1" not in (printed := host.run(f"HEARTEN_IGNORE_HOLDS=1 {WITH_DNF} upgrade")):
        raise Harm(printed)


@situation(hosts=THREE[:1], seconds=60)
def no_holds_for_dnf_5(scene, host):
    """Debian has no dnf 5, so the host only gets its link, as in Fedora."""
    def summary():
        return host.run("hearten check run updates")

    protect(scene, [host])
    host.run(": >/var/lib/dpkg/status; mkdir -p /usr/share/hearten; touch /usr/share/hearten/hearten_holds.py /usr/bin/dnf5 /usr/bin/dnf-3")
    for program, words in ("dnf-3", "leave out held versions"), ("dnf5", "doesn't leave them out"):
        host.run(f"ln -sf {program} /usr/bin/dnf")
        expect(lambda words=words: words in summary(), summary)
