"""A host has no quorum. It must still start what crashes, leave a stop alone, and tell someone."""

import random
import time

from ..system import wait_for
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import Unit, application, nginx, put, wait_until

situation = Topic()


def loses_quorum(host):
    wait_for("the end of the quorum", lambda: not (host.api("status") or {"quorum": True})["quorum"])


def logs_starts(host, count):
    def starts():
        incidents = (host.api("incidents") or {}).get("incidents", [])
        return [one for one in incidents if "nginx" in str(one["trigger"]) and one["attempts"] and one["state"] == "resolved"]

    if not happens(lambda: len(starts()) == count):
        raise Missed(f"the log has {len(starts())} of {count} starts: {host.run('hearten incident list')}")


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
    fill_disk(host)
    fill = "printf '[[check]]\\nname = \"c\"\\ncommand = \"true %s\"' $(openssl rand -hex 1500) >/run/c.toml; hearten apply /run/c.toml"
    wait_for("a stopped log", lambda: not host.succeeds(fill) and not (host.api("status") or {"quorum": True})["quorum"], 150)
    crashes_and_is_started(scene, web)
    if not happens(lambda: scene.problems("^ops problem: web-1: the disk .* is full")):
        raise Missed(f"no message leads with the disk: {scene.messages()}")
    host.run("systemctl stop filler; rm /var/log/debug.log")
    logs_starts(host, 1)


def fill_disk(host):
    host.run("systemd-run --quiet --unit filler sh -c 'while sleep 0.2; do cat /dev/zero >>/var/log/debug.log 2>/dev/null; done'")


def dies_of_full_disk(host):
    """PostgreSQL crashes, and needs space to start again."""
    unit = host.run("systemctl list-units --plain --no-legend 'postgresql@*' | cut -d ' ' -f 1").strip()
    database = Unit(host, unit, "pg_isready", "postgresql")
    fill_disk(host)
    wait_until(host, "test $(df --output=avail / | tail -n 1) = 0")
    database.crash()
    wait_for("a failed start", lambda: database.change() and not database.works() and host.succeeds(f"systemctl is-failed {unit}"), 120, pause=1)
    database.remember()
    return database


@situation(hosts=["db-1"], seconds=260)
def disk_has_space_again(scene, host):
    """A worker and PostgreSQL die of a full disk. Minutes later, a person removes the log."""
    worker = application(host, "worker", "while head -c 9000 /dev/zero >>/srv/out; do sleep 2; done; exit 1", "Restart=on-failure")
    scene.protect()
    database = dies_of_full_disk(host)
    time.sleep(150)
    host.run("systemctl stop filler; rm /var/log/debug.log")
    if not happens(lambda: worker.works() and database.works(), 90):
        raise Missed(f"there is space, but: {host.attempt('systemctl --failed').stdout} {scene.messages()}")


@situation(hosts=["db-1"], seconds=200)
def restore_frees_the_disk(scene, host):
    """PostgreSQL dies of a full disk. A person removes the log, and begins a restore."""
    scene.protect()
    database = dies_of_full_disk(host)
    time.sleep(20)
    host.run("systemctl stop filler; rm -r /var/lib/postgresql/*/main/base/1 /var/log/debug.log")
    if change := happens(database.change, 90):
        raise Harm(f"the database {change}")


@situation(hosts=["web-1", "web-2", "web-3"], seconds=120)
def short_gap(scene, first, host, _third):
    """The network of a host is down for three seconds, and later for longer."""
    scene.protect()
    host.unplug()
    time.sleep(3)
    host.plug()
    time.sleep(40)
    scene.has_been_quiet()
    recorded = len(first.api("incidents")["incidents"])
    host.unplug()
    if not happens(lambda: scene.problems("web-2")):
        raise Missed("the long gap was not reported")
    host.plug()
    if not happens(lambda: scene.messages("^ops over: web-2", r"The incident lasted \d+s")):
        raise Missed(f"no all-clear has the duration: {scene.messages()}")
    return f"incidents after the short gap: {recorded}"


@situation(seconds=120)
def uninstall(scene, host):
    """Hearten has started nginx, and a cron job is wrapped. Then the package is purged."""
    web = nginx(host)
    scene.protect()
    crashes_and_is_started(scene, web)
    web.remember()
    put(host, "/etc/cron.d/stamp", "* * * * * root hearten job run stamp -- touch /run/stamp")
    host.run("dpkg --purge hearten; rm -f /run/stamp")
    wait_for("the next run of the job", lambda: host.succeeds("test -e /run/stamp"), 90, pause=1)
    if (change := web.change()) or not web.works():
        raise Harm(f"nginx {change or 'does not answer'}")


# The step of the recipe, without its growing waits.
EAGER = """
[[check]]
name     = "nginx"
unit     = "nginx"
service  = true
flapping = false

[[runbook]]
name     = "nginx"
on       = { check = "nginx" }
cooldown = "1s"
repeat   = { within = "0s" }
step     = [{ name = "start", run = ["hearten", "repair", "start", "nginx.service"], timeout = "5s" }]
"""


@situation(hosts=["web-1", "web-2", "web-3"], seconds=1200, on_request=True)
def hundred_cuts(scene, *hosts):
    """A host is cut off shortly before or after a crash, 100 times. Each crash has one start, and the log has it."""
    scene.protect(EAGER)
    chance, rounds = random.Random(1), 100
    for host in hosts:
        put(host, "/etc/systemd/system/nginx.service.d/count.conf", "[Service]", "ExecStartPre=sh -c 'echo >>/run/starts'")
        host.run("systemctl daemon-reload")
    for number in range(rounds):
        host = hosts[number % len(hosts)]
        first, second = chance.sample([host.unplug, lambda host=host: host.run("systemctl kill --signal KILL nginx")], 2)
        first()
        time.sleep(chance.choice([0, 0.02, 0.05, 0.1, 1]))
        second()
        time.sleep(chance.choice([0.2, 1, 3, 4, 5, 7]))
        host.plug()
        wait_until(host, "curl -fs 127.0.0.1/health")
        wait_for("a complete mesh", scene.fleet.is_complete)

    def attempts():
        incidents = hosts[0].api("incidents?limit=1000")["incidents"]
        return [attempt for incident in incidents for attempt in incident["attempts"]]

    happens(lambda: sum(one["outcome"] == "succeeded" for one in attempts()) >= rounds, 60)
    outcomes = [one["outcome"] for one in attempts()]
    counts = {outcome: outcomes.count(outcome) for outcome in set(outcomes)}
    if (starts := sum(int(host.run("wc -l </run/starts")) for host in hosts)) != rounds:
        raise Harm(f"{starts} starts for {rounds} crashes; the log has {counts}")
    if counts.get("succeeded") != rounds:
        raise Missed(f"the log has {counts} for {rounds} starts")
    return f"{starts} starts; the log has {counts}"
