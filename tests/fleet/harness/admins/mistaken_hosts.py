"""A healthy host looks like a dead or a moved one. It must keep running."""

from ..host import GATEWAY, Host
from ..system import wait_for
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import Unit

situation = Topic()

THREE = ["web-1", "web-2", "web-3"]
RESET = """check = [{ name = "cron", unit = "cron.service" }]
[[runbook]]
name = "dead"
on.host = "unreachable"
step = [{ name = "reset", by = "neighbor", run = "touch /run/reset" }]"""
ONLY_THE_AGENT = """nft 'table inet group { chain input { type filter hook input priority 0; policy drop;
    iif lo accept; ct state established,related accept; udp dport 4327 accept; }; }'"""


def was_reset(*hosts):
    return any(host.succeeds("test -e /run/reset") for host in hosts)


@situation(hosts=THREE, seconds=150, packages=["nftables"])
def hung_agent_behind_a_firewall(scene, first, second, host):
    """The firewall only opens the port of the agent. Then that agent hangs."""
    host.run(ONLY_THE_AGENT)
    scene.protect(RESET)
    for voter in (first, second):
        if not happens(lambda voter=voter: "no ping is answered by web-3" in voter.attempt("hearten doctor").stdout):
            raise Missed(f"`doctor` doesn't warn on {voter.name}")
    agent = Unit(host, "hearten", word="web-3")
    agent.freeze()
    happens(lambda: was_reset(first, second) or scene.problems("web-3"))
    if was_reset(first, second):
        raise Harm("the healthy host was reset")
    return scene.reports(agent, "no ping")


@situation(hosts=THREE)
def dead_host_that_answered_pings(scene, first, second, host):
    """Without the firewall, the silence of a host is proof."""
    scene.protect(RESET)
    host.power_off()
    if not happens(lambda: was_reset(first, second)):
        raise Missed(f"it was not reset: {scene.messages()}")


@situation(hosts=THREE[:2], seconds=150)
def corrected_address(scene, _first, host):
    """A typo in an address is corrected. Then the host gets the marker that 0.4.0 wrote in that case."""
    scene.form_mesh()
    scene.ready()
    move = "ip address flush dev eth0; ip address add {}/24 dev eth0"
    host.run(f"{move.format('10.0.1.2')}; ip route add default via {GATEWAY} dev eth0 onlink")
    wait_for("its silence", lambda: not scene.fleet.is_complete())
    for script in (f"sleep 30; {move.format(host.address)}",
                   "systemctl stop hearten; echo copied >/var/lib/hearten/farewell; systemctl start hearten"):
        host.run(script)
        if not happens(scene.fleet.is_complete) or happens(lambda: host.succeeds("test -e /var/lib/hearten/farewell"), 20):
            raise Harm(f"it is out of the mesh: {host.journal()[-1000:]}")


def clone(name, summary, prepare):
    def play(scene, _first, _second, original):
        scene.form_mesh()
        scene.ready()
        agent, copy = Unit(original, "hearten"), Host(scene.fleet, "copy", 77)
        copy.insert_disk(copy_of=original)
        for link in (copy.folder / "root/etc/systemd/system").glob("*.wants/hearten.service"):
            link.unlink()
        copy.power_on()
        copy.wait_for_boot()
        copy.run(prepare)
        copy.attempt(f"systemctl start hearten; sleep 4; nft flush ruleset; ping -c 1 {GATEWAY}")
        has_yielded = happens(lambda: agent.change() or copy.succeeds("journalctl -u hearten | grep 'was copied'"), 60)
        if happens(agent.change, 10):
            raise Harm(f"the original {agent.change()}: {scene.messages()}")
        if not has_yielded:
            raise Missed(f"the copy still runs: {copy.journal()[-1000:]}")
        wait_for("a complete mesh", scene.fleet.is_complete)

    play.__name__, play.__doc__ = name, summary
    situation(hosts=THREE, packages=["nftables"])(play)


clone("clone_without_a_ledger", "A disk is copied right after the join, before the ledger was saved.", "rm -f /var/lib/hearten/replica* /var/lib/hearten/slice*")
clone("clone_with_a_late_network", "The network of a copy comes after its agent.",
      "nft 'table inet down { chain input { type filter hook input priority 0; policy drop; iif lo accept; }; }'")
