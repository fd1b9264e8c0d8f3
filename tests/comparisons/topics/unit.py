"""The `unit` check against `systemctl is-active`, with a real systemd."""

import re
from concurrent.futures import ThreadPoolExecutor

from harness.agent import Agent, until
from harness.case import Case
from harness.systemd_container import Container

SLEEP = "/bin/sleep infinity"
RUNS = f"ExecStart={SLEEP}"
ENDS = "Type=oneshot\nExecStart=/bin/true"
CRASHES = "ExecStart=/bin/false"
SOCKET = "Service=never-started.service\nListenStream=/run/%n"

# For each unit: its settings, the commands that it gets, and the state that it must reach.
UNITS = {
    "running.service": (RUNS, "start", "active running"),
    "php8.2-fpm.service": (RUNS, "start", "active running"),
    "exited.service": (f"{ENDS}\nRemainAfterExit=yes", "start", "active exited"),
    "never-started.service": (RUNS, "", "inactive dead"),
    "stopped.service": (RUNS, "start stop", "inactive dead"),
    "oneshot-done.service": (ENDS, "start", "inactive dead"),
    "skipped.service": (f"{RUNS}\n[Unit]\nConditionPathExists=/none", "start", "inactive dead"),
    "crashed.service": (CRASHES, "start", "failed failed"),
    "no-program.service": ("ExecStart=/none", "start", "failed failed"),
    "start-limit.service": (f"{CRASHES}\nRestart=always\n[Unit]\nStartLimitBurst=1", "start", "failed failed"),
    "start-timeout.service": (f"{RUNS}\nType=notify\nTimeoutStartSec=10ms", "start", "failed failed"),
    "auto-restart.service": (f"{CRASHES}\nRestart=always\nRestartSec=1h", "start", "activating auto-restart"),
    "condition.service": (f"{RUNS}\nExecCondition={SLEEP}", "start", "activating condition"),
    "start-pre.service": (f"{RUNS}\nExecStartPre={SLEEP}", "start", "activating start-pre"),
    "start.service": (f"{RUNS}\nType=notify", "start", "activating start"),
    "start-post.service": (f"{RUNS}\nExecStartPost={SLEEP}", "start", "activating start-post"),
    "queued.service": (f"{RUNS}\n[Unit]\nAfter=start.service", "start", "inactive dead"),
    "reload.service": (f"{RUNS}\nExecReload={SLEEP}", "start reload", "reloading reload"),
    "reload-failed.service": (f"{RUNS}\nExecReload=/bin/false", "start reload", "active running"),
    "stop.service": (f"{RUNS}\nExecStop={SLEEP}", "start stop", "deactivating stop"),
    "stop-sigterm.service": (f"{RUNS}\nKillSignal=SIGCONT", "start stop", "deactivating stop-sigterm"),
    "stop-post.service": (f"{RUNS}\nExecStopPost={SLEEP}", "start stop", "deactivating stop-post"),
    "stop-watchdog.service": (f"{RUNS}\nWatchdogSec=1s\nWatchdogSignal=SIGCONT", "start", "deactivating stop-watchdog"),
    "bad-setting.service": ("Type=simple", "start", "inactive dead"),
    "masked.service": (RUNS, "", "inactive dead"),
    "masked-but-running.service": (RUNS, "start", "active running"),
    "removed-but-running.service": (RUNS, "start", "active running"),
    "removed-and-failed.service": (CRASHES, "start", "failed failed"),
    "broken-but-running.service": (RUNS, "start", "active running"),
    "worker@1.service": (None, "start", "active running"),
    r"worker@a\x2db:c.d.service": (None, "start", "active running"),
    "worker@2.service": (None, "", "inactive dead"),
    "listening.socket": (SOCKET, "start", "active listening"),
    "closed.socket": (SOCKET, "", "inactive dead"),
    "failed.socket": ("Service=never-started.service\nListenStream=/proc/none", "start", "failed failed"),
    "start-pre.socket": (f"{SOCKET}\nExecStartPre={SLEEP}", "start", "activating start-pre"),
    "waiting.timer": ("Unit=never-started.service\nOnActiveSec=1h", "start", "active waiting"),
    "elapsed.timer": ("Unit=never-started.service\nOnCalendar=2001-01-01", "start", "active elapsed"),
    "off.timer": ("Unit=never-started.service\nOnActiveSec=1h", "", "inactive dead"),
    "waiting.path": ("Unit=never-started.service\nPathExists=/none", "start", "active waiting"),
    "mnt-good.mount": ("What=none\nWhere=/mnt/good\nType=tmpfs", "start", "active mounted"),
    "mnt-bad.mount": ("What=none\nWhere=/mnt/bad\nType=none", "start", "failed failed"),
    "reached.target": ("Description=Reached", "start", "active active"),
}
OTHER_NAMES = ["alias.service", "alias-of-crashed.service", "missing.service", "init.scope", "system.slice"]
OTHER_NAMES += ["dev-none.device", "running", "crashed", "alias", "missing", "worker@1", "php8.2-fpm"]
OTHER_NAMES += ["worker@.service", "-.mount"]

WAITS = ("waits", "systemd is still working, and a restart would disturb it")
BUSY = ["condition.service", "start-pre.service", "start.service", "start-post.service", "queued.service"]
BUSY += ["reload.service", "stop.service", "stop-sigterm.service", "stop-post.service", "stop-watchdog.service"]
INTENDED = dict.fromkeys([*BUSY, "start-pre.socket"], WAITS)
INTENDED["auto-restart.service"] = ("waits", "systemd has queued a restart, which may help")
INTENDED["never-started.service"] = ("pass", "it waits for a timer, so it is not meant to run now")
INTENDED["worker@.service"] = ("unknown", "a template has no state")

# States that only newer versions of systemd have, or that are too short to hold. The sources are systemd's
# src/basic/unit-def.c, src/core/service.c and src/systemctl/systemctl-is-active.c.
REPORTED = {
    "activating auto-restart-queued": ("fail", None),
    "inactive dead-resources-pinned": ("fail", None),
    "reloading reload-notify": ("pass", WAITS),
    "refreshing mounting": ("pass", WAITS),
    "maintenance cleaning": ("fail", WAITS),
    "deactivating final-sigkill": ("fail", WAITS),
}


def write(container, name, settings):
    kind = name.rpartition(".")[2]
    section = "" if kind == "target" else f"[{kind.title()}]\n"
    if kind == "service":
        section += "StandardOutput=null\nTimeoutSec=infinity\n"
    (container.units / name).write_text(f"[Unit]\nDefaultDependencies=no\n{section}{settings}\n")


def states(container, names):
    shown = container.systemctl("show", "--property=ActiveState,SubState", "--", *names).stdout
    return dict(zip(names, (" ".join(re.findall("=(.*)", block)) for block in shown.split("\n\n"))))


def prepare(container):
    def having(command):
        return [name for name, (_, commands, _) in UNITS.items() if command in commands.split()]

    # The start of this unit must be queued behind that of another.
    container.systemctl("start", "--no-block", "start.service")
    container.systemctl("start", "--no-block", *having("start"))
    assert until(lambda: set(states(container, having("stop") + having("reload")).values()) == {"active running"})
    for command in ("stop", "reload"):
        container.systemctl(command, "--no-block", *having(command))
    late = list(UNITS)

    def have_all_arrived():
        late[:] = [name for name, state in states(container, late).items() if state != UNITS[name][2]]
        return not late

    assert until(have_all_arrived), states(container, late)
    for name in UNITS:
        if name.startswith(("masked", "removed")):
            (container.units / name).unlink()
        if name.startswith("masked"):
            (container.units / name).symlink_to("/dev/null")
    write(container, "broken-but-running.service", "Type=simple")
    container.systemctl("daemon-reload")


def ours(agent, check, refused):
    if check in refused:
        return "refused", refused[check].strip().splitlines()[0]
    found = agent.check(check)
    waits = found["verdict"] == "warn" or found["summary"].startswith("starting:")
    return "waits" if waits else found["verdict"], found["summary"]


def real_states(container):
    names = {f"unit-{number}": name for number, name in enumerate([*UNITS, *OTHER_NAMES])}
    with Agent(env={"PATH": container.path}) as agent:
        refused = agent.apply_checks({check: f"unit = '{name}'" for check, name in names.items()})
        # Checks that run together share one list of units.
        with ThreadPoolExecutor(4) as pool:
            results = list(pool.map(lambda check: ours(agent, check, refused), names))
        for name, (result, detail) in zip(names.values(), results):
            original = "pass" if container.systemctl("is-active", "--", name).returncode == 0 else "fail"
            yield Case(name, result, original, INTENDED.get(name), detail)


def reported_states(container):
    """Replaces `systemctl` with a script. Each unit is named after the state that the script reports."""
    script = container.folder / "bin/systemctl"
    lines = ["#!/bin/sh", "for name; do :; done", "case $name in"]
    checks = {state.replace(" ", "-"): state for state in REPORTED}
    for check, state in checks.items():
        active, sub = state.split()
        shown = f"Id={check}.service\nLoadState=loaded\nActiveState={active}\nSubState={sub}\nJob="
        lines.append(f"{check}.service) echo '{shown}';;")
    lines += ["slow.service) exec sleep 60;;", "no-bus.service) echo 'Failed to connect to bus' >&2; exit 1;;", "esac"]
    script.write_text("\n".join(lines))
    with Agent(env={"PATH": container.path}) as agent:
        documents = {check: f'unit = "{check}.service"' for check in [*checks, "no-bus"]}
        refused = agent.apply_checks(documents | {"slow": 'unit = "slow.service"\ntimeout = "1s"'})
        for check, state in checks.items():
            result, detail = ours(agent, check, refused)
            yield Case(state, result, *REPORTED[state], detail)
        for check in ("no-bus", "slow"):
            result, detail = ours(agent, check, refused)
            yield Case(check, result, "fail", ("unknown", "a silent systemd says nothing about the unit"), detail)


def cases():
    container = Container()
    for name, (settings, _, _) in UNITS.items():
        if settings:
            write(container, name, settings)
    write(container, "worker@.service", RUNS)
    (container.units / "alias.service").symlink_to("running.service")
    (container.units / "alias-of-crashed.service").symlink_to("crashed.service")
    with container:
        prepare(container)
        yield from real_states(container)
    yield from reported_states(container)
