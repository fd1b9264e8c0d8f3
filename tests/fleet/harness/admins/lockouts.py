"""Changes of the firewall and the routes that cut a host off, and events that only look like them."""

import re
import time
from dataclasses import dataclass

from ..play import reboot
from ..system import Wrong, run, wait_for
from .approval import UNDO, differences, disk
from .bad_changes import THREE, expect
from .scene import happens
from .situation import Harm, Missed, Topic

situation = Topic()

FIREWALLD = ("firewalld", "python3-firewall", "python3-nftables")
# A lockout would have been taken back by then.
LEFT_ALONE_SECONDS = 50
STATE = "nft -s list ruleset 2>/dev/null; iptables-legacy -S; ip -4 -o address; ip route; ip rule"
CLEAR = """systemctl stop firewalld || :; ufw disable || :; nft flush ruleset; iptables-legacy -P INPUT ACCEPT; iptables-legacy -F
    ip link set eth0 up; ip address replace 10.0.0.3/24 dev eth0; ip route replace default via 10.0.0.254"""
UFW = "cp /usr/share/ufw/ufw.conf /usr/share/ufw/iptables/*.rules /etc/ufw"
START_FIREWALLD = """(cd /usr/share/polkit-1/actions; cp *FirewallD1.server.policy.choice org.fedoraproject.FirewallD1.policy)
    systemctl reload-or-restart dbus; systemctl start firewalld"""
BAN = "iptables -N f2b-sshd; iptables -A f2b-sshd -s 192.0.2.7 -j REJECT; iptables -I INPUT -p tcp --dport 22 -j f2b-sshd"
STATEFUL = "ct state established,related accept; iif lo accept"
UPDATE = r"""mkdir -p /tmp/net/DEBIAN; cd /tmp; dpkg-deb -f /var/cache/shop-1.deb | sed s/shop/net/ >net/DEBIAN/control
    printf '#!/bin/sh\nip route flush table main; systemctl restart --no-block hearten\n' >net/DEBIAN/postinst; chmod +x net/DEBIAN/postinst
    dpkg-deb -b net net.deb; apt-get -qq install ./net.deb"""


def nftables(rules):
    text = f"flush ruleset\ntable inet filter {{ chain input {{ type filter hook input priority 0; policy drop; {rules}; }}; }}"
    return f"echo '{text}' >/etc/nftables.conf; nft -f /etc/nftables.conf"


@dataclass
class Lockout:
    name: str
    change: str
    before: str = ":"
    # The file that the message must name.
    file: str = ""
    # Without it, the state must be exactly the earlier one.
    proof: str = ""


def is_reached(admin, host):
    return admin.succeeds(f"ssh -o ConnectTimeout=3 {host.address} true")


def guard(scene):
    scene.protect()
    if "Add --with lockout" not in (printed := scene.fleet.admin.run("hearten discover")):
        raise Missed(f"the recipe is not offered: {printed}")
    scene.fleet.admin.run("hearten discover --with lockout --apply")


def begin(scene, host, before):
    """Returns when the neighbors have confirmed the new state. The agent saves each look, and any event of the kernel causes one."""
    host.run(f"{CLEAR}; {before}")
    wait_for("a complete mesh", scene.fleet.is_complete, 170, 1)
    for _ in range(3):
        host.run(f"touch /tmp/since; ip address change {host.address}/24 dev eth0")
        wait_for("a look", lambda: host.succeeds("test /var/lib/hearten/lockout-watch -nt /tmp/since"), pause=1)
    scene.fleet.provider.notifications.clear()


def end_all(scene, admin, host, *lockouts):
    guard(scene)
    results, missed = [], []
    for one in lockouts:
        begin(scene, host, one.before)
        good = host.run(STATE)
        host.run(one.change)
        start, files = time.monotonic(), disk(host)
        if is_reached(admin, host) and not scene.messages("locked itself"):
            raise Wrong(f"{one.name} locks no one out")
        has_ended, seconds = happens(lambda: is_reached(admin, host)), time.monotonic() - start
        if not has_ended or not (told := happens(lambda one=one: scene.messages("has taken the change back", one.file, "Both versions"))):
            missed.append(f"{one.name}: {scene.messages()}")
            continue
        if (changed := differences(files, disk(host)) - {"/etc/ufw/ufw.conf"}) or not (host.succeeds(one.proof) if one.proof else host.run(STATE) == good):
            raise Harm(f"{one.name}: {changed} {set(host.run(STATE).splitlines()) ^ set(good.splitlines())}")
        results.append(f"{one.name} after {seconds:.0f} s")
    if missed:
        raise Missed(f"{missed}; ended: {results}")
    return f"{', '.join(results)}. {told[0]}"


@situation(hosts=THREE, seconds=170, ci=True)
def lockout_beside_a_ban(scene, admin, _other, host):
    """A file of nftables drops all, and removes the rules of iptables. The ban and the route that follow stay."""
    return end_all(scene, admin, host, Lockout(
        "a file of nftables", f"{nftables('iif lo accept')}; {BAN}; ip route add 10.8.0.0/24 dev eth0",
        "iptables -t nat -A POSTROUTING -s 172.17.0.0/16 -j MASQUERADE", "/etc/nftables.conf",
        "iptables -S f2b-sshd | grep 192.0.2.7; iptables -t nat -S | grep MASQ; ip route | grep 10.8.0.0; ! nft list table inet filter"))


@situation(hosts=THREE, seconds=400)
def lockouts_by_rules(scene, admin, _other, host):
    """Rules of nftables and of both kinds of iptables."""
    return end_all(
        scene, admin, host,
        Lockout("a wrong network", nftables(f"{STATEFUL}; ip saddr 10.0.1.0/24 tcp dport 443 accept"),
                nftables(f"{STATEFUL}; ip saddr 10.0.0.0/24 accept"), "/etc/nftables.conf"),
        Lockout("a flush below policy DROP", "iptables -F", f"{BAN}; iptables -A INPUT -m conntrack ! --ctstate INVALID -j ACCEPT; iptables -P INPUT DROP; iptables -S >/tmp/rules",
                proof="iptables -S | diff /tmp/rules -"),
        Lockout("all output dropped", f"iptables -A OUTPUT -o eth0 -j DROP; {BAN}", proof="iptables -S INPUT | grep f2b; ! iptables -S | grep DROP"),
        Lockout("a chain among those of iptables", "nft add rule ip filter own iif eth0 drop",
                f"{BAN}; nft 'add chain ip filter own {{ type filter hook input priority 1; }}'",
                proof="iptables -S f2b-sshd | grep REJECT; nft list chain ip filter own"),
        Lockout("the legacy iptables", "iptables-legacy -A INPUT ! -i lo -j REJECT"))


@situation(hosts=THREE, seconds=400, downloads=("ufw",))
def lockouts_by_ufw(scene, admin, _other, host):
    """ufw still works afterward."""
    return end_all(
        scene, admin, host,
        Lockout("ufw without a rule", "ufw --force enable", UFW, "/etc/ufw/ufw.conf",
                """test -z "$(iptables -S | grep -e ufw -e DROP)"; ufw allow ssh; ufw allow 4327; ufw status | grep inactive
                ufw --force enable; iptables -S INPUT | grep ufw-before-input"""),
        Lockout("ufw denies the network", "ufw insert 1 deny from 10.0.0.0/8", "ufw --force enable", "/etc/ufw/user.rules",
                "iptables -S ufw-user-input | grep 4327; ufw --force delete 1; ufw reload; iptables -S INPUT | grep DROP"))


@situation(hosts=THREE, seconds=400, downloads=FIREWALLD)
def lockouts_by_firewalld(scene, admin, _other, host):
    """Its zone `drop`, and its panic mode."""
    before = f"{START_FIREWALLD}; firewall-cmd --set-default-zone public; firewall-cmd --add-port 4327/udp"
    return end_all(
        scene, admin, host,
        Lockout("the zone drop", "firewall-cmd --set-default-zone drop", before, "/etc/firewalld/firewalld.conf",
                "nft list chain inet firewalld filter_IN_public_allow | grep 4327"),
        Lockout("the panic mode", "firewall-cmd --panic-on", before, proof="nft list table inet firewalld; ! nft list tables | grep policy_drop"))


@situation(hosts=THREE, seconds=400)
def lockouts_by_routing(scene, admin, _other, host):
    """Routes, an address and the link. The update also restarts the agent."""
    return end_all(
        scene, admin, host,
        Lockout("an update removes the routes", UPDATE),
        Lockout("a wrong address", "ip address flush dev eth0; ip address add 10.0.1.3/24 dev eth0"),
        Lockout("the link is set down", "ip link set eth0 down"),
        Lockout("a routing rule", "ip route add blackhole default table 7; ip rule add lookup 7"))


@situation(hosts=THREE, seconds=300)
def lockout_and_reboot(scene, admin, _other, host):
    """The boot loads the rules. The file that the message names is all that has to be corrected."""
    host.run("systemctl enable nftables; cp /etc/nftables.conf /root/good")
    message = end_all(scene, admin, host, Lockout("a file of nftables", nftables("iif lo accept"), file="/etc/nftables.conf"))
    admin.run(f"ssh {host.address} cp /root/good /etc/nftables.conf")
    reboot(host)
    expect(lambda: host.succeeds("systemctl is-active nftables") and is_reached(admin, host) and scene.fleet.is_complete(), scene.messages)
    return message


@situation(hosts=THREE, seconds=200)
def lockout_of_all_hosts(scene, *hosts):
    """A deploy brings the same rule to one host after the other."""
    guard(scene)
    begin(scene, hosts[-1], ":")
    for host in hosts:
        host.run("iptables -A INPUT ! -i lo -j DROP; sleep 10")
    expect(lambda: len(scene.messages("has taken the change back")) == len(hosts) and scene.fleet.is_complete(), scene.messages)


def leave_all(scene, host, events):
    """Each event is what happens outside, what the host does then, and what ends the former."""
    for name, (outside, change, end) in events.items():
        begin(scene, host, ":")
        attempts = host.attempt("ls /var/lib/hearten/lockouts").stdout
        run("sh", "-ec", outside)
        host.run(change)
        state = host.run(STATE).replace(" linkdown", "")
        if happens(lambda state=state: host.run(STATE).replace(" linkdown", "") != state, LEFT_ALONE_SECONDS) \
                or attempts != host.attempt("ls /var/lib/hearten/lockouts").stdout:
            raise Harm(f"{name} was touched")
        run("sh", "-ec", end)
    return ", ".join(events)


def elsewhere(rule):
    return f"nft 'table bridge b {{ chain c {{ type filter hook forward priority 0; {rule}; }}; }}'"


@situation(hosts=THREE, seconds=500)
def no_lockout_from_outside(scene, _admin, _other, host):
    """The cause is not on the host, although something changes there."""
    guard(scene)
    unplug, plug, mend = "ip link set web-3 down", "ip link set web-3 up", "nft flush ruleset"
    return leave_all(scene, host, {
        "a pulled cable": (unplug, ":", plug),
        "a manager removes the address without a carrier": (unplug, "ip address flush dev eth0", plug),
        "a dead switch": ("ip link set switch down", ":", "ip link set switch up"),
        "a firewall elsewhere, and a ban": (elsewhere("ip daddr 10.0.0.3 drop"), BAN, mend),
        "a new firewall after the loss": (elsewhere("ip daddr 10.0.0.3 drop"), f"sleep 90; {nftables(STATEFUL)}", mend),
    })


@situation(hosts=THREE, seconds=500)
def no_lockout_if_intended(scene, _admin, _other, host):
    """The host is meant to be closed."""
    guard(scene)
    bastion = f"{STATEFUL}; ip saddr 192.0.2.1 tcp dport 22 accept"
    return leave_all(scene, host, {name: (":", change, ":") for name, change in {
        "ssh only from a bastion": nftables(f"{bastion}; udp dport 4327 accept"),
        "nothing but ssh from a bastion": nftables(bastion),
        "nothing but ssh": nftables(f"{STATEFUL}; tcp dport 22 accept"),
        "nothing but a VPN": "ip link add vpn0 up type veth peer laptop; ip link set laptop up; ip address add 10.64.0.2/24 dev vpn0; "
                             f"{nftables(f'{STATEFUL}; iifname vpn0 accept')}; systemctl restart hearten",
        "one neighbor is blocked": "iptables -A INPUT -s 10.0.0.2 -j DROP",
        "a quarantine during a pause": f"hearten pause --for 10s; {nftables('iif lo accept')}",
    }.items()})


@situation(hosts=THREE, seconds=500)
def lockout_limits(scene, admin, _other, host):
    """A repeated change stays. One that was not the cause comes back. A broken sshd gets the usual question."""
    lock = "iptables -A INPUT ! -i lo -j DROP"
    end_all(scene, admin, host, Lockout("the first time", lock, proof=":"))
    leave_all(scene, host, {"the second time": (":", lock, ":")})
    begin(scene, host, ":")
    run("sh", "-ec", elsewhere("ip daddr 10.0.0.3 drop"))
    state = host.run(f"{nftables('tcp dport != 3306 accept; meta l4proto != tcp accept')}; {STATE}")
    expect(lambda: scene.messages("did not help"), scene.messages)
    if host.run(STATE) != state:
        raise Harm(f"the change is not back: {host.run(STATE)}")
    run("nft", "flush", "ruleset")
    begin(scene, host, ":")
    host.attempt("echo Nonsense yes >>/etc/ssh/sshd_config; systemctl restart ssh")
    question = expect(lambda: scene.problems("sshd_config", UNDO), scene.messages)[0]
    if is_reached(admin, host):
        raise Harm("sshd was repaired without an approval")
    admin.run(re.search(UNDO, question)[1])
    expect(lambda: is_reached(admin, host), scene.messages)
