"""A host has no quorum. It must still start what crashes, leave a stop alone, and tell someone."""

from ..system import wait_for
from .scene import happens
from .situation import Missed, Topic
from .units import Unit, nginx, put

situation = Topic()


def loses_quorum(host):
    wait_for("the end of the quorum", lambda: not (host.api("status") or {"quorum": True})["quorum"])


def logs_starts(host, count):
    def starts():
        incidents = (host.api("incidents") or {}).get("incidents", [])
        return [one for one in incidents if "nginx" in str(one["trigger"]) and one["attempts"] and one["state"] == "resolved"]

    if not happens(lambda: len(starts()) == count):
        raise Missed(f"the log has {len(starts())} of {count} starts: {host.run('hearten incident list --all')}")


def crashes_and_is_started(scene, service):
    service.crash()
    scene.repairs(service)


@situation(hosts=["web-1", "web-2"], seconds=220)
def partner_is_down(scene, first, host):
    """The only voter is down. nginx crashes three times, once after the agent has restarted, and the shop is stopped."""
    web, shop = nginx(host), Unit(host, "shop")
    scene.protect()
    first.power_off()
    loses_quorum(host)
    shop.stop()
    crashes_and_is_started(scene, web)
    crashes_and_is_started(scene, web)
    host.run("systemctl restart hearten")
    crashes_and_is_started(scene, web)
    if not happens(lambda: scene.problems("^ops problem: web-1 is down")):
        raise Missed(f"no message leads with the lost host: {scene.messages()}")
    first.power_on()
    logs_starts(host, 3)
    scene.leaves_alone(shop, seconds=1)


@situation(hosts=["web-1", "web-2", "web-3"], seconds=90)
def cut_off(scene, first, _second, host):
    """One of three hosts is cut off, and its nginx crashes."""
    web = nginx(host)
    scene.protect()
    host.unplug()
    crashes_and_is_started(scene, web)
    host.plug()
    logs_starts(first, 1)


@situation(seconds=150)
def only_disk_is_full(scene, host):
    """The disk of a single host is full, so its log has stopped. Then nginx crashes."""
    put(host, "/etc/nginx/conf.d/quiet.conf", "access_log off;")
    web = nginx(host).start()
    scene.protect()
    # Ordinary writes would use up the reserve of the agent too, but slowly.
    host.run("systemd-run --quiet --unit filler sh -c 'while sleep 0.2; do cat /dev/zero >>/var/filler 2>/dev/null; done'")
    fill = "printf '[[check]]\\nname = \"c\"\\ncommand = \"true %s\"' $(openssl rand -hex 1500) >/run/c.toml; hearten apply /run/c.toml"
    wait_for("a stopped log", lambda: not host.succeeds(fill) and not (host.api("status") or {"quorum": True})["quorum"], 150)
    crashes_and_is_started(scene, web)
    if not happens(lambda: scene.problems("^ops problem: web-1: the disk .* is full")):
        raise Missed(f"no message leads with the disk: {scene.messages()}")
    host.run("systemctl stop filler; rm /var/filler")
    logs_starts(host, 1)
