"""Situations for systemd 257, Podman 5, supervisord and pm2, on a host with Debian 13."""

import subprocess

from ..admins import (
    compose,
    deploys,
    kept_data,
    logins,
    managers,
    programs,
    stops,
    trials,
)
from ..admins.scene import Scene, happens
from ..admins.situation import Finding, Harm, Missed
from ..admins.units import Unit, put
from ..play import keep_logs
from ..system import Wrong
from .hosts import StackHost
from .world import boot

RUN = "podman run -d --network host"


def add_image(host):
    put(host, "/etc/containers/containers.conf", "[containers]", "pids_limit = 0")
    host.run("""install -D /bin/busybox image/bin/busybox; ln -s busybox image/bin/sh
        tar -C image -c . | podman import -q - tiny""")


def podman_without_socket(scene, host):
    """A container is watched and started although `podman.socket` is off. It outlives the agent."""
    add_image(host)
    host.run(f"{RUN} --name cache tiny busybox sleep 9999; ! systemctl -q is-active podman.socket")
    scene.protect()
    pid = "podman inspect -f '{{.State.Pid}}' cache"
    killed = host.run(f"{pid}; kill -9 $({pid})").strip()
    if not happens(lambda: host.run(pid).strip() not in ("0", killed)):
        raise Missed(f"the container stays down: {scene.messages()}")
    host.run("systemctl stop hearten; sleep 5")
    if not host.succeeds(f"test -e /proc/$({pid}); test ! -e /run/hearten-podman.sock; test ! -e /run/podman/podman.sock"):
        raise Harm("the stop of the agent has ended the container, or left a socket")


def quadlet_stop(scene, host):
    """`podman stop` holds, however the container takes it. A crash is repaired."""
    add_image(host)
    scripts = {"deaf": "exec sleep 9999", "sulky": "trap 'exit 3' TERM; sleep 9999 & wait",
               "slow": "trap : TERM; while :; do sleep 9; done", "crashed": "exec sleep 9999"}
    for name, script in scripts.items():
        put(host, f"/etc/containers/systemd/{name}.container", "[Container]", "Image=localhost/tiny",
            f"ContainerName={name}", "Network=host", f'Exec=sh -c "{script}"', "StopTimeout=1")
    host.run(f"systemctl daemon-reload; systemctl start {' '.join(scripts)}")
    scene.protect()
    *stopped, crashed = (Unit(host, name) for name in scripts)
    for unit in stopped:
        unit.end(f"podman stop {unit.name}")
    crashed.end("kill -9 $(podman inspect -f '{{.State.Pid}}' crashed)")
    scene.repairs(crashed)
    scene.leaves_alone(*stopped, seconds=70)
    scene.has_been_quiet()


def podman_health_check(scene, host):
    """The failed health checks of a container that starts wake no one. One that becomes unhealthy does."""
    add_image(host)
    scene.protect()
    host.run(f"{RUN} --name cache --health-cmd 'test -e /ready' --health-interval 5s --health-start-period 80s tiny busybox sleep 9999")
    happens(scene.problems, 60)
    host.run("podman exec cache busybox touch /ready")
    happens(scene.problems, 20)
    scene.has_been_quiet()
    host.run("podman exec cache busybox rm /ready")
    # It is restarted once, and then has its start period again.
    scene.reports(Unit(host, "cache"), "unhealthy", seconds=330)


def rootless_container(scene, host):
    """The containers of a user's own engine are listed as not watched."""
    put(host, "/etc/containers/containers.conf", "[containers]", "pids_limit = 0")
    host.run("""useradd -m -K SUB_UID_COUNT=0 -K SUB_GID_COUNT=0 robin; install -D /bin/busybox ~robin/image/busybox; chown -R robin: ~robin; cd /
        runuser -u robin -- podman --cgroup-manager cgroupfs --storage-driver vfs \\
            run -d --cgroups disabled --network host --rootfs ~robin/image /busybox sleep 9999
        pgrep -u robin -x busybox""")
    scene.protect()
    if "the containers of robin" not in (listing := host.run("hearten discover")):
        raise Missed(listing)


SITUATIONS = {play.__name__.replace("_", "-"): play for play in [
    managers.every_ending, managers.dependency_stays_down, managers.failed_connections, stops.stop_after_reexec, stops.unheard_stop,
    stops.reexec_is_no_stop, stops.try_restart_is_no_stop, podman_without_socket, quadlet_stop, podman_health_check,
    rootless_container, programs.supervisord_programs, programs.supervisord_without_autostart,
    programs.pm2_programs, programs.user_programs,
    compose.compose_shared_network, compose.compose_shared_network_fails,
    deploys.deploy_by_image, deploys.image_with_another_password, deploys.image_on_a_busy_engine, deploys.deploy_of_a_program,
    kept_data.image_saves_data_at_its_stop, kept_data.image_saves_a_temporary_file, kept_data.image_undo_is_killed,
    compose.compose_port_from_a_typo, compose.compose_good_deploys, compose.compose_fault_after_a_deploy, compose.compose_invalid_edit,
    compose.compose_engine_stopped_in_a_pause, compose.compose_prune_in_a_pause,
    compose.compose_wrong_variable, compose.compose_frozen_container, compose.compose_frozen_engine,
    compose.compose_backend_hangs, compose.compose_killed_engine, compose.compose_failed_start,
    compose.compose_broken_engine, compose.compose_pruned_image, compose.compose_unhealthy_container, compose.compose_down,
    compose.compose_backup_stops_container, compose.compose_swarm_service, compose.compose_ordinary_work,
    compose.compose_stopped_database, compose.compose_database_exits_with_zero, compose.compose_cost_of_fifty,
    compose.compose_with_containerd_and_sqlite, trials.trial_of_compose, logins.damaged_logins]}
# The others get the software of "quadlet".
STACKS = {"damaged-logins": "mail", "supervisord-without-autostart": "supervisor",
          "supervisord-programs": "supervisor", "pm2-programs": "pm2", "deploy-of-a-program": "supervisor",
          **{name: "compose" for name in SITUATIONS if "image" in name or "compose" in name}}


def main(fleet_of, order, ready):
    """Returns the result and its details."""
    fleet = fleet_of(["web-1"], {}, kind=StackHost)
    try:
        fleet.admin.insert(order["layers"])
        boot([fleet.admin])
        result, details = "right", SITUATIONS[order["name"]](Scene(fleet, ready, None), fleet.admin) or ""
    except Finding as finding:
        result, details = finding.result, str(finding)
    except (Wrong, subprocess.TimeoutExpired) as error:
        result, details = "setup", str(error)
    keep_logs(fleet, order, order["name"], result == "right")
    return result, details
