"""The same events for the programs of supervisord, pm2 and a lingering user. `tests/fleet/debian-13` plays them."""

import re
import time

from .idle_services import reports_only
from .risks import expect, risks
from .scene import APPROVAL, happens
from .situation import Harm, Missed
from .stored_state import wait_until_recorded
from .units import put, wait_until

# The manager restarts all but the first.
NAMES = ["crashed", "stopped", "frozen", "looping", "deployed", "batch"]
PROGRAM = """echo $$ >>/srv/runs/$1
    [ $1 != batch ] || exec sleep 7
    [ ! -e /srv/runs/$1.broken ] || { sleep 3; exit 1; }
    exec sleep 9999"""
AS_ANNA = "runuser -u anna -- env -C /home/anna XDG_RUNTIME_DIR=/run/user/1500 PM2_DISCRETE_MODE=true PM2_DISABLE_VERSION_CHECK=true"


def prepare(host):
    put(host, "/opt/program.sh", PROGRAM)
    host.run("useradd -m -u 1500 anna; install -d -o anna /srv/runs")


def name_anna(host):
    """Root names the user, whose programs serve no site."""
    host.run("""hearten document show check/programs | sed 's|^program .*|program = "*/anna/*"|' >/root/anna.toml; hearten apply /root/anna.toml""")


def play(scene, host, control, prefix):
    """A suspended program goes on, and a loop is reported. A stop holds. Restarts and batches wake no one.

    The start of a crashed one needs an approval if its settings forbid a restart. The default of systemd doesn't.
    """
    def runs(name):
        return int(host.run(f"wc -l </srv/runs/{name}"))

    wait_until(host, f"cd /srv/runs; cat {' '.join(NAMES)}")
    scene.protect()
    if "anna" in prefix:
        wait_until(host, f"hearten host show {host.name} --json | grep -q 'programs of {prefix}, which serve no site'")
        if host.succeeds(f"hearten host show {host.name} --json | grep -q {prefix}/"):
            raise Harm("the private programs of a user are watched")
        name_anna(host)
        wait_until(host, f"zgrep -q {prefix}/frozen /var/lib/hearten/services.json.gz")
    if prefix.startswith("systemd"):
        wait_until_recorded(host, f"{prefix}/crashed")
    host.run("cd /srv/runs; kill -9 $(cat crashed); kill -STOP $(cat frozen)")
    if not prefix.startswith("systemd"):
        if not (asked := happens(lambda: scene.problems(f"{prefix}/crashed", "forbid a restart", APPROVAL))) or runs("crashed") != 1:
            raise Harm(f"{runs('crashed')} runs without autorestart: {scene.messages()}")
        host.run(re.search(APPROVAL, asked[0])[1])
        scene.fleet.provider.notifications.remove(asked[0])
    host.run(f"""cd /srv/runs; {control} stop stopped; touch looping.broken; kill -9 $(cat looping)
        for n in 1 2 3 4 5; do {control} restart deployed; sleep 6; done""")
    if not happens(lambda: runs("crashed") == 2 and host.succeeds("ps -o stat= -p $(head -n 1 /srv/runs/frozen) | grep ^S")):
        raise Missed(f"{runs('crashed')} and {runs('frozen')} runs: {scene.messages()} {host.run(f'hearten host show {host.name}')}")
    wait_until(host, "! hearten incident list --open | grep -E 'frozen|crashed'")
    reports_only(scene, [f"{prefix}/looping"])
    states = {row["name"].removesuffix(".service"): row["states"] for row in host.api("status")["services"]}
    if runs("stopped") != 1 or "stopped" not in states.get(f"{prefix}/stopped", ""):
        raise Harm(f"the stop doesn't hold, or isn't shown: {states}")


def supervisord_programs(scene, host):
    """supervisord also gives a program up, which an approval starts."""
    prepare(host)
    put(host, "/etc/supervisor/conf.d/all.conf", "[program:fatal]", "command=sh -c 'test ! -e /run/broken && exec sleep 9999'", *(
        f"[program:{name}]\ncommand=sh /opt/program.sh {name}\nuser=anna\nautorestart={name != 'crashed'}" for name in NAMES))
    host.run("systemctl enable --now supervisor")
    play(scene, host, "supervisorctl", "supervisord")
    host.run("supervisorctl stop looping; touch /run/broken; supervisorctl restart fatal || true")
    if not (asked := happens(lambda: scene.problems("problem: supervisord/fatal ", APPROVAL))):
        raise Missed(f"a program was given up: {scene.messages()}")
    wait_until(host, "supervisorctl status fatal | grep FATAL")
    host.run(f"rm /run/broken; {re.search(APPROVAL, asked[0])[1]}")
    wait_until(host, "supervisorctl status fatal")


def supervisord_without_autostart(scene, host):
    """Only a program that runs, and that the next boot would not start, is a risk."""
    put(host, "/etc/supervisor/conf.d/all.conf", *(f"[program:{name}]\ncommand=sleep 9999\nautostart={name == 'usual'}"
                                                   for name in ["usual", "by-hand", "resting"]))
    host.run("systemctl enable --now supervisor")
    wait_until(host, "supervisorctl start by-hand")
    scene.protect()
    happens(lambda: risks(host))
    expect(risks(host), "by-hand won't come back.*autostart=false")


def pm2_programs(scene, host):
    """The daemon of pm2 has no unit. After its end, no check starts a new one."""
    prepare(host)
    for name in NAMES:
        host.run(f"systemd-run -q --scope {AS_ANNA} pm2 start /opt/program.sh -n {name} {'--no-autorestart' * (name == 'crashed')} -- {name}")
    play(scene, host, f"{AS_ANNA} pm2", "pm2/anna")
    host.run(f"{AS_ANNA} pm2 kill")
    time.sleep(12)
    if host.succeeds("pgrep ^PM2"):
        raise Harm("a check has started pm2")


def user_programs(scene, host):
    """The user has no bus."""
    prepare(host)
    for name in NAMES:
        put(host, f"/home/anna/.config/systemd/user/{name}.service", "[Install]", "WantedBy=default.target", "[Service]",
            f"ExecStart=sh /opt/program.sh {name}", "Restart=always" * (name != "crashed"))
    host.run(f"""chown -R anna: /home/anna; systemd-run -q --wait loginctl enable-linger anna; systemctl start user@1500
        {AS_ANNA} systemctl --user enable --now {' '.join(NAMES)}""")
    play(scene, host, f"{AS_ANNA} systemctl --user", "systemd/anna")
