"""Compares the judge with the real systemd. `tests/fleet/debian-13` plays the same with systemd 257."""

import json
import time

from ..system import wait_for
from .scene import AFTERMATH, LONG, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import Unit, application, nginx, put, wait_until

situation = Topic()

# It counts its runs, and does what `tell` says.
PROGRAM = """echo >>/run/$1.runs; trap ". /run/$1.order" USR1
    [ -z "$NOTIFY_SOCKET" ] || systemd-notify --ready
    while :; do sleep infinity & wait; done"""
# `$u` is the unit of a row, and `$u-base` is one that it may depend on.
TOOLS = """send() { kill -$1 $(systemctl show -P MainPID $u); }
    tell() { echo "$1" >/run/$u.order; send USR1; sleep 1; }
    block() { touch /run/$1.blocked; systemctl kill -s KILL $1; sleep 12; rm /run/$1.blocked; }"""
NOTIFY = "Type=notify; NotifyAccess=all"
BOUND, REQUIRES = (f"[Unit]; After=%N-base.service; {key}=%N-base.service" for key in ("BindsTo", "Requires"))

# The rows follow `service_sigchld_event`, `service_dispatch_timer`, `service_notify_message`, `service_stop` and
# `unit_notify` in systemd. Each has the settings of a unit, and the script that ends it.
FAILURES = {
    "killed": ("", "send KILL"),
    "core-dump": ("", "send SEGV"),
    "error": ("", "tell 'exit 3'"),
    "sigpipe": ("IgnoreSIGPIPE=no; Restart=on-failure", "send PIPE"),
    "sighup": ("", "send HUP"),
    "announced-error": (NOTIFY, "tell 'systemd-notify STOPPING=1; sleep 1; exit 3'"),
    "watchdog": (f"{NOTIFY}; WatchdogSec=1h", "tell 'systemd-notify WATCHDOG=trigger'"),
    "other-policy": ("Restart=on-abort", "tell 'exit 3'"),
    "start-limit": ("Restart=always; [Unit]; StartLimitIntervalSec=1h; StartLimitBurst=1", "send KILL"),
    "slow-cleanup": ("ExecStopPost=sleep 3", "send KILL"),
    "slow-start": ("ExecStartPre=sleep 4", "send KILL"),
    "killed-in-reload": ("ExecReload=sleep 2", "systemctl reload --no-block $u; sleep 1; send KILL"),
    "empty-line": (r'ExecStartPost=printf "a\n\nb"', "send KILL"),
    "bound-to-failure": (BOUND, "block $u-base"),
    "slow-fall": (f"ExecStop=sleep 8; {BOUND}", "block $u-base"),
    "requires-failure": (f"Restart=always; RestartSec=4; {REQUIRES}", "block $u-base & tell 'exit 3'; wait"),
}
STOPS = {
    "stop": ("", "systemctl stop $u"),
    "success": ("", "tell 'exit 0'"),
    "sigterm": ("", "send TERM"),
    "exit-143": ("", "tell 'exit 143'"),
    "declared-success": ("SuccessExitStatus=3", "tell 'exit 3'"),
    "declared-signal": ("SuccessExitStatus=HUP", "send HUP"),
    "announced-success": (NOTIFY, "tell 'systemd-notify STOPPING=1; exit 0'"),
    "announced-hang": (f"{NOTIFY}; TimeoutStopSec=2", "tell 'systemd-notify STOPPING=1'"),
    "stop-with-error": ("", "tell 'trap \"exit 3\" TERM'; systemctl stop $u"),
    "stop-with-sighup": ("KillSignal=HUP", "systemctl stop $u"),
    "stop-with-sigkill": ("KillSignal=KILL", "systemctl stop $u"),
    "stop-too-slow": ("TimeoutStopSec=2", "tell 'trap \"\" TERM'; systemctl stop $u"),
    "stop-command-fails": ("ExecStop=false", "systemctl stop $u"),
    "stop-in-cleanup": ("ExecStopPost=sleep 8", "send KILL; sleep 1; systemctl stop $u"),
    "stop-before-restart": ("Restart=always; RestartSec=1h", "send KILL; sleep 1; systemctl stop $u"),
    "bound-to-stop": (BOUND, "systemctl stop $u-base $u; systemctl start $u-base"),
    "bound-to-success": (BOUND, "systemctl kill $u-base; sleep 3; systemctl start $u-base"),
    "requires-stop": (REQUIRES, "systemctl stop $u-base; systemctl start $u-base"),
    "stop-after-fall": (BOUND, "block $u-base & sleep 3; systemctl stop $u; wait"),
    "stop-during-fall": (f"ExecStop=sleep 8; {BOUND}", "block $u-base & sleep 3; systemctl stop $u; wait"),
    "conflict": ("", "systemd-run -p Conflicts=$u.service true"),
    "condition": ("ExecCondition=test ! -e /run/skip", "touch /run/skip; systemctl restart $u; rm /run/skip"),
}
# These are reported, but not started.
REPORTS = {
    "forbidden-code": ("Restart=always; RestartPreventExitStatus=3", "tell 'exit 3'"),
    "forbidden-signal": ("Restart=always; RestartPreventExitStatus=KILL", "send KILL"),
    "failed-restart": ("", "touch /run/$u.blocked; ! systemctl restart $u; rm /run/$u.blocked"),
    "no-resources": ("EnvironmentFile=/run/variables", "rm /run/variables; ! systemctl restart $u; touch /run/variables"),
}


def add_units(host, settings):
    put(host, "/opt/program", PROGRAM)
    files = (f"""cat >/etc/systemd/system/{name}.service <<'END'
        [Install]; WantedBy=multi-user.target; [Service]; ExecStartPre=test ! -e /run/%N.blocked; ExecStart=sh /opt/program %N; {own}
        \nEND\n""".replace("; ", "\n") for name, own in settings.items())
    host.run("sh -e", input="".join(files))
    host.run(f"touch /run/variables; systemctl enable --now {' '.join(settings)}")


@situation(seconds=150)
def every_ending(scene, host):
    """Many units end at once, each in another way."""
    rows = FAILURES | STOPS | REPORTS
    bases = {f"{name}-base": "Restart=on-failure; RestartSec=5" for name, (own, _) in rows.items() if "-base" in own}
    add_units(host, bases | {name: own for name, (own, _) in rows.items()})
    scene.protect()
    host.run("\n".join([TOOLS, *(f"(u={name}; {script}) &" for name, (_, script) in rows.items()), "wait"]))

    def started():
        return set(host.run("cd /run; grep -c '' *.runs | sed -n '/:1$/!s/.runs:.*//p'").split())

    def reported():
        return {name for name in rows if scene.problems(rf"(?<![\w-]){name}(?![\w-])")}

    happens(lambda: started() >= FAILURES.keys() and reported() >= REPORTS.keys(), 2 * LONG)
    time.sleep(AFTERMATH)
    if wrong := started() & (STOPS | REPORTS).keys():
        raise Harm(f"started: {sorted(wrong)}")
    if wrong := (FAILURES.keys() - started()) | (REPORTS.keys() - reported()):
        raise Missed(f"{sorted(wrong)}: {scene.messages()}")
    if wrong := reported() & STOPS.keys():
        raise FalseAlarm(f"{sorted(wrong)}: {scene.messages()}")
    return f"{len(rows)} endings"


@situation(seconds=250)
def dependency_stays_down(scene, host):
    """A unit falls with one that can't start for minutes. It is reported, and started when that one is back."""
    add_units(host, {"search-base": "", "search": BOUND})
    scene.protect()
    search = Unit(host, "search")
    search.end("touch /run/search-base.blocked; systemctl kill -s KILL search-base")
    scene.reports(search, r"search (is|has|keeps)", seconds=2 * LONG)
    host.run("rm /run/search-base.blocked; systemctl start search-base")
    scene.repairs(search)


@situation(ci=True)
def without_dbus_daemon(scene, host):
    """The host has no system bus, and its systemd was replaced."""
    web = nginx(host)
    host.run("systemctl mask --now dbus.socket dbus systemd-logind; systemctl reset-failed")
    scene.protect()
    host.run("systemctl daemon-reexec; sleep 5")
    web.crash()
    scene.repairs(web)


@situation()
def agent_of_a_user(scene, host):
    """An agent without root hears systemd on the system bus."""
    store = application(host, "store")
    host.run("""hearten up --service; systemctl stop hearten; useradd watcher; mkdir -p /etc/systemd/system/hearten.service.d
        printf '[Service]\\nUser=watcher\\n' >/etc/systemd/system/hearten.service.d/user.conf
        systemctl daemon-reload; systemctl start hearten""")
    wait_for("the agent", lambda: host.api("status"))
    scene.protect("[[check]]\nname = 'store'\nunit = 'store'\nevery = '1h'")
    store.crash()
    scene.reports(store, "is (failed|down)")


@situation(seconds=170)
def failed_connections(scene, host):
    """A socket starts a unit for each connection. Clients that hang up wake no one, but a missing program does."""
    put(host, "/etc/systemd/system/greeter.socket", "[Socket]", "ListenStream=127.0.0.1:6556", "Accept=yes")
    put(host, "/etc/systemd/system/greeter@.service", "[Service]", "ExecStart=/opt/greeter -c 'read name'", "StandardInput=socket")
    host.run("cp /bin/sh /opt/greeter; systemctl start greeter.socket")
    scene.protect()
    hang_up = "for n in 1 2 3; do bash -c ': >/dev/tcp/127.0.0.1/6556'; done"
    host.run(hang_up)
    happens(scene.problems, 70)
    scene.has_been_quiet()
    host.run(f"rm /opt/greeter; {hang_up}")
    scene.reports(Unit(host, "greeter"))


@situation()
def priority_is_not_inherited(scene, host):
    """The agent comes first on a busy host, but its checks and steps don't."""
    show = "echo $(nice) $(cat /proc/self/oom_score_adj) >/run"
    scene.protect(f"""check = [{{ name = "a", command = "{show}/check" }}]
        runbook = [{{ name = "b", on = {{ operator = true }}, step = [{{ name = "b", run = "{show}/step" }}] }}]""")
    host.run(f"hearten runbook run b --host {host.name} --reason test")
    wait_until(host, "test -s /run/step")
    if (found := host.run("cat /run/check /run/step").split()) != ["0"] * 4:
        raise Harm(f"a check and a step have {found}")
    # A container may not lower its OOM score, so `tests/fleet/kernel` checks that.
    wait_until(host, "test $(ps -o ni= $(systemctl show -P MainPID hearten)) = -10")


@situation(hosts=["db-1"], seconds=170)
def no_program_while_well(scene, host):
    """The agent of a healthy host starts no process."""
    scene.protect()
    time.sleep(45)
    traced = host.run("timeout 70 strace -qqf -e signal=none -e trace=execve -p $(systemctl show -P MainPID hearten) || test $? = 124")
    if traced.strip():
        raise Harm(f"it has started: {traced}")
    if "never passed" in (shown := host.run(f"hearten host show {host.name}")):
        raise Missed(f"a probe doesn't fit: {shown}")


@situation(seconds=420)
def unit_without_test(scene, host):
    """The unit of sshd has no test of its configuration, as on RHEL. An invalid edit is reported all the same."""
    put(host, "/etc/systemd/system/ssh.service.d/rhel.conf", "[Service]", "ExecStartPre=", "ExecReload=")
    sshd = Unit(host, "ssh").start()
    scene.protect()
    time.sleep(50)
    host.run("echo 'Portt 22' >>/etc/ssh/sshd_config")
    if not happens(lambda: [text for _, text in scene.fleet.provider.risks if sshd.word in text and "Portt" in text], 420):
        raise Missed(f"no risk names the edit: {scene.fleet.provider.risks}")


def cost_of_crowd(scene, host, units):
    """The host gets so many units, and twice as many sites. Returns the agent's share of a core, in percent."""
    add_units(host, {f"app-{number:03}": "" for number in range(units)})
    site = "server {{ listen 80; server_name s{0:03}.example; if (-f /run/broken-{0}) {{ return 500; }} return 200; }}"
    put(host, "/etc/nginx/sites-enabled/default", "server_names_hash_max_size 8192;", *map(site.format, range(2 * units)))
    host.run("systemctl restart nginx")
    scene.protect()

    def watched():
        names = [one["name"] for one in json.loads(host.run(f"hearten host show {host.name} --json"))["checks"]]
        return [sum(name.startswith(kind) for name in names) for kind in ("failed-units:app", "sites:")]

    def ticks():
        return int(host.run("awk '{ print $14 + $15 + $16 + $17 }' /proc/$(systemctl show -P MainPID hearten)/stat"))

    if not happens(lambda: watched() == [units, 2 * units]):
        raise Missed(f"it watches {watched()} units and sites")
    # The files of a service are found a second time after two minutes.
    time.sleep(130)
    before = ticks()
    time.sleep(120)
    percent = (ticks() - before) / 120
    scene.has_been_quiet()
    last = Unit(host, f"app-{units - 1:03}")
    host.run(f"touch /run/broken-{2 * units - 1}")
    last.crash()
    scene.repairs(last)
    scene.reports(Unit(host, "nginx", word=f"s{2 * units - 1:03}.example"), seconds=2 * LONG)
    return f"{percent:.1f} % of a core"


@situation(seconds=460, on_request=True)
def crowded_host(scene, host):
    """A host has 500 units and 1,000 sites. The last of each fails."""
    return cost_of_crowd(scene, host, 500)


@situation(seconds=460, on_request=True)
def half_crowded_host(scene, host):
    """A host has 250 units and 500 sites. The last of each fails."""
    return cost_of_crowd(scene, host, 250)


@situation(seconds=460, on_request=True)
def hardly_crowded_host(scene, host):
    """A host has 50 units and 100 sites. The last of each fails."""
    return cost_of_crowd(scene, host, 50)
