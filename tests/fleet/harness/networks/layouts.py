"""Networks for the hosts one, two and three. The bridge `world` stands for the internet."""

from collections.abc import Callable
from dataclasses import dataclass, field

from ..system import run

NAMES = ["one", "two", "three"]
V4, V6 = "198.51.100.", "2001:db8:7::"
# The address of the notifier and of the providers.
OUTSIDE = V4 + "200"


def shell(script, place=None):
    return run(*(["ip", "netns", "exec", place] if place else []), "sh", "-ec", script)


def plug(place, bridge, *addresses, mtu=1500):
    """The device has the name of its bridge."""
    shell(f"""test -e /run/netns/{place} || {{ ip netns add {place}; ip -n {place} link set lo up; }}
        ip link show dev {bridge} || ip link add name {bridge} up type bridge
        ip link add name {place}-{bridge} mtu {mtu} master {bridge} up type veth peer name {bridge} mtu {mtu} netns {place}
        ip -n {place} link set dev {bridge} up""")
    for address in addresses:
        shell(f"ip address add {address} dev {bridge} {'nodad' * (':' in address)}", place)


def public(place, number, families=(V4,)):
    plug(place, "world", *(f"{net}{number}/{24 if net == V4 else 64}" for net in families))
    for net in families:
        shell(f"ip route add default via {net}200", place)


def behind_router(place, number, inside, is_one_to_one=False):
    """The router answers pings itself, unless it passes everything on."""
    router = f"r{number}"
    public(router, number)
    plug(router, f"in{number}", f"{inside}.1/24")
    plug(place, f"in{number}", f"{inside}.5/24")
    shell(f"ip route add default via {inside}.1", place)
    shell(f"""sysctl -q net.ipv4.ip_forward=1; nft 'table ip router {{
        chain inbound {{ type nat hook prerouting priority dstnat; {f"iifname world dnat to {inside}.5;" * is_one_to_one} }}
        chain own {{ type filter hook input priority filter; iifname world ip protocol != icmp drop; }}
        chain outbound {{ type nat hook postrouting priority srcnat; oifname world masquerade; }}; }}'""", router)


def vpn(place, number):
    behind_router(place, number, f"192.168.{number}")
    plug(place, "tunnel", f"100.64.0.{number}/10", mtu=1280)


def interfaces(place, number):
    """The default route leads nowhere near the others, and all hosts have the same bridge for containers."""
    behind_router(place, number, f"192.168.{number}")
    plug(place, f"dock{number}", "172.17.0.1/16")
    # Each pair of hosts has a cable of its own.
    for other in {1, 2, 3} - {number}:
        plug(place, f"pair{number + other}", f"10.{number + other}.0.{number}/24")


def two_cables(place, number):
    public(place, number)
    plug(place, "back", f"10.9.0.{number}/24")


def cloud(place, number):
    behind_router(place, number, f"10.{number}.0", is_one_to_one=True)


def homes(networks):
    """The private network of each host that is behind a router."""
    return lambda place, number: behind_router(place, number, networks[number]) if number in networks else public(place, number)


@dataclass
class Layout:
    connect: Callable
    # The options of `hearten up`, by host.
    hints: dict = field(default_factory=dict)
    # The host that the mesh can't lose.
    single_point: str = ""
    notifier: str = OUTSIDE
    # What is needed besides if the first host runs release 0.3.0.
    old_hints: dict = field(default_factory=dict)
    # That release doesn't tell the others where it sees them.
    old_single_point: str = ""


ON_IPV6 = {"notifier": f"[{V6}200]", "old_hints": {"one": ["--listen", "[::]:4327", "--advertise", f"{V6}1"]}}
LAYOUTS = {
    "lan": Layout(public),
    "no-gateway": Layout(lambda place, number: plug(place, "world", f"{V4}{number}/24"), old_hints={"one": ["--advertise", f"{V4}1"]}),
    "ipv6-only": Layout(lambda place, number: public(place, number, [V6]), **ON_IPV6),
    "both-families": Layout(lambda place, number: public(place, number, [V6] if number == 2 else [V4, V6]), **ON_IPV6),
    "vpn": Layout(vpn, old_hints={"one": ["--advertise", "100.64.0.1"]}),
    "interfaces": Layout(interfaces, old_hints={"two": ["--via", "10.3.0.1:4327"], "three": ["--via", "10.4.0.1:4327"]}),
    "clouds-advertise": Layout(cloud, {"one": ["--advertise", f"{V4}1"]}, old_single_point="one"),
    "clouds-via": Layout(cloud, {name: ["--via", f"{V4}1:4327"] for name in NAMES[1:]}, old_single_point="one"),
    "one-home": Layout(homes({3: "192.168.1"})),
    "two-homes": Layout(homes({2: "192.168.1", 3: "192.168.1"}), single_point="one"),
    "home-and-office": Layout(homes({2: "192.168.1", 3: "192.168.2"}), single_point="one"),
}
