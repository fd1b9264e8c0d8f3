"""Hosts die, or lose one direction of their network."""

import re
import time

from ..system import Wrong
from . import power
from .layouts import LAYOUTS, Layout, public, shell, two_cables
from .mesh import expect, until

DEAF = "three: nothing reaches the host"
LOST = "down there, but still on one, two: shop."
# The hook, its rules, and the beginning of the right message.
FIREWALLS = {
    "drops-input": ("input", "iifname != lo drop", DEAF),
    "drops-new-input": ("input", "ct state established accept; iifname != lo drop", DEAF),
    "drops-one-cable": ("input", "iifname world drop", DEAF),
    "drops-output": ("output", "oifname != lo drop", "three: the host is unreachable"),
}


def wall(host, hook, rules):
    shell(f"nft 'table inet wall {{ chain wall {{ type filter hook {hook} priority filter; {rules}; }}; }}'", host.name)


def only(pattern, messages):
    if false := [text for text in messages if not re.match(pattern, text)]:
        raise Wrong(f"false messages: {false}")


def each_host(mesh, layout):
    hosts = list(mesh.set_up(layout))
    single_point = layout.single_point or (layout.old_single_point if mesh.old else "")
    for host in hosts:
        host.crash_and_recover()
    warning = f"most repairs stop if {single_point}"
    if single_point:
        until("the warning", lambda: warning in hosts[1].says("status", "--check"))
    true = "the mesh is less protected" if single_point else "$"
    only(true, mesh.messages)
    for place, host in enumerate(hosts):
        mesh.settle()
        host.power_off()
        true += f"|{host.name}: the host (is unreachable|answers again|leads)"
        if host.name == single_point:
            until("the lost quorum", lambda: not hosts[1].status()["quorum"])
            true += "|.*quorum"
        else:
            hosts[place - 1].crash_and_recover()
            mesh.message(f"{host.name}: the host is unreachable")
        host.power_on()
    mesh.settle()
    only(true, mesh.messages)
    if not single_point and warning in hosts[1].says("status", "--check"):
        raise Wrong("a false warning")
    warned = int(bool(single_point))
    return f"3 joined, 3 repaired, {3 - warned} survived, {warned} warned, no false message"


def surveyed(host):
    """Waits until both other hosts have asked its kernel. If a reset comes at once, they may send no ping."""
    shell("""nft 'table ip seen { set pings { type ipv4_addr; flags dynamic; }
        chain seen { type filter hook input priority -1;
            ct state new icmp type echo-request add @pings { ip saddr }; tcp dport 4327 add @pings { ip saddr }; }; }'""", host.name)
    until("the pings of the voters", lambda: "," in shell("nft list set ip seen pings", host.name))
    shell("nft flush set ip seen pings", host.name)


def firewall(mesh, name):
    hook, rules, beginning = FIREWALLS[name]
    one, _, three = mesh.set_up(Layout(two_cables if name == "drops-one-cable" else public))
    if beginning == DEAF:
        power.add(one, "hetzner")
    surveyed(three)
    wall(three, hook, rules)
    began = time.monotonic()
    expect(LOST, mesh.message(beginning).lower())
    took = time.monotonic() - began
    if beginning != DEAF:
        until("its own attempt to notify", lambda: "could not deliver" in three.log.read_text())
    only(beginning, mesh.messages)
    shell("nft delete table inet wall", three.name)
    mesh.settle()
    mesh.message("three: the host answers again")
    only("three: |three was cut off|.*quorum again", mesh.messages)
    if mesh.outside.switched:
        raise Wrong("a host that still sends was switched")
    return f"reported after {took:.0f} s"


def harmless_firewall(mesh):
    """One host stops answering pings, and one closes all ports except that of its service."""
    one, two, three = mesh.set_up(LAYOUTS["lan"])
    surveyed(three)
    wall(two, "input", "ct state established accept; udp dport 4327 accept; iifname != lo drop")
    wall(three, "input", "ct state established accept; ip protocol icmp accept; tcp dport 8080 accept; iifname != lo drop")
    until("the advice", lambda: "no ping is answered by two," in one.says("doctor"))
    surveyed(three)
    mesh.settle()
    only("$", mesh.messages)
    return "no message"


def spare_voter(mesh):
    """Follows the advice for a mesh that depends on one host."""
    one, _, _ = mesh.set_up(LAYOUTS["two-homes"])
    public("four", 4)
    four = mesh.join("four", re.search(r"hearten1-\S+", one.run("token", "create"))[0])
    until("the advice", lambda: "hearten host promote four" in one.says("status", "--check"))
    one.run("host", "promote", "four")
    until("the end of the warning", lambda: "most repairs stop" not in one.says("status", "--check"))
    mesh.settle()
    one.power_off()
    until("the only leader that reaches all", lambda: four.status().get("leader") == "four")
    for name in "two", "three":
        mesh.hosts[name].crash_and_recover()
    return "the new voter leads, and both homes are repaired"
