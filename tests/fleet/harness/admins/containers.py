"""Containers of a real Docker and a real Podman."""

import shlex

from ..system import Wrong
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import put, wait_until

situation = Topic()
DOCKER = {"engine": "docker", "packages": ["docker.io", "busybox-static"]}
PODMAN = {"engine": "podman", "packages": ["podman", "runc", "busybox-static"]}
# The first process of a container ignores SIGTERM unless it has a handler.
DEAF = "exec sleep 9000"
# Without a port or a restart policy, a container may be a job.
SERVES = "--publish 127.0.0.1:8080:80"
AWAIT_FAULT = "while [ ! -e /shared/fault ]; do sleep 1; done"


def compose(name, is_one_off=False):
    labels = {"project": "shop", "service": name, "oneoff": is_one_off}
    return " ".join(f"--label com.docker.compose.{key}={value}" for key, value in labels.items())


class Container:
    """It counts its own starts, so the judgment doesn't depend on the engine."""

    def __init__(self, host, name, script=DEAF, options="", network="none"):
        self.host, self.name, self.word = host, name, name
        # Podman drops the ports of a container without a network.
        if host.engine == "podman" and SERVES in options:
            put(host, "/etc/cni/net.d/own.conflist", '{"cniVersion": "0.4.0", "name": "own", "plugins": [{"type": "loopback"}]}')
            network = "own"
        host.run(f"""{host.engine} run --detach --name {name} --network {network} --cgroup-parent /{host.fleet.cgroup}/containers \
            --volume /run/shared:/shared {options} localhost/tools sh -c {shlex.quote(f'echo start >>/shared/{name}; {script}')}""")
        wait_until(host, f"test -s /run/shared/{name}")
        self.remember()

    def command(self, words):
        return self.host.run(f"{self.host.engine} {words} {self.name}").strip()

    def starts(self):
        return int(self.host.run(f"wc -l </run/shared/{self.name}"))

    def remember(self):
        self.known_starts = self.starts()

    def change(self):
        return "was started again" if self.starts() > self.known_starts else None

    def works(self):
        return self.command("inspect --format '{{.State.Status}}'") == "running"

    def crash(self):
        if not (pid := int(self.command("inspect --format '{{.State.Pid}}'"))):
            raise Wrong(f"{self.name} doesn't run")
        self.host.run(f"kill -KILL {pid}")


@situation(**DOCKER, seconds=40, ci=True)
@situation(**PODMAN, seconds=40)
def crash(scene, host):
    """SIGKILL from outside the engine ends a service of Compose."""
    app = Container(host, "storefront", options=f"{compose('storefront')} {SERVES}")
    scene.protect()
    app.crash()
    scene.repairs(app)


@situation(**DOCKER)
@situation(**PODMAN)
def stop(scene, host):
    """Three services are stopped through the API, as by Compose. They exit with 137, 143 and 0."""
    scripts = {"storefront": DEAF, "basket": "trap 'exit 143' TERM; sleep 9000 & wait", "search": "trap 'exit 0' TERM; sleep 9000 & wait"}
    apps = [Container(host, name, script, compose(name)) for name, script in scripts.items()]
    scene.protect()
    for app in apps:
        host.run(f"{host.curl} -X POST 'localhost/containers/{app.name}/stop?t=1'")
    scene.leaves_alone(*apps)


@situation(**DOCKER, ci=True)
@situation(**PODMAN)
def kill(scene, host):
    """The admin ends a container with the engine's `kill`."""
    app = Container(host, "storefront")
    scene.protect()
    app.command("kill")
    scene.leaves_alone(app)


@situation(**DOCKER, seconds=60)
def crash_after_reload(scene, host):
    """`kill --signal HUP` only reloads a container. A later crash is still a crash."""
    app = Container(host, "storefront", options=f"{compose('storefront')} {SERVES}")
    scene.protect()
    app.command("kill --signal HUP")
    scene.leaves_alone(app, seconds=20)
    app.crash()
    scene.repairs(app)


@situation(**DOCKER, seconds=120)
def lost_shared_network(scene, host):
    """A VPN restarts. One of its two guests restarts after it, and the other one stays in the old network."""
    vpn = Container(host, "vpn", options="--restart always")
    left, following = (Container(host, name, options="--restart always", network="container:vpn") for name in ["wiki", "storefront"])
    scene.protect()
    for one in [vpn, following]:
        one.command("restart --time 1")
        one.remember()
    scene.repairs(left)
    if len({host.run(f"docker exec {one.name} busybox readlink /proc/self/ns/net") for one in [vpn, left]}) > 1:
        raise Missed("it is still in the old network")
    if vpn.change() or following.change():
        raise Harm("a container with a network was restarted")


def stop_and_forget(host, app):
    app.command("stop --time 1")
    host.run(f"{host.curl} -X POST 'localhost/images/localhost/tools/tag?repo=build&tag=[1-300]'")
    if events := host.run(f"docker events --since 1 --until 0s --filter container={app.name}"):
        raise Wrong(f"Docker still knows the stop: {events}")


@situation(**DOCKER, seconds=170)
def forgotten_stop(scene, host):
    """Newer events push a stop out of the 256 that Docker keeps. Then the agent restarts."""
    app = Container(host, "storefront", options="--restart unless-stopped")
    scene.protect()
    stop_and_forget(host, app)
    scene.leaves_alone(app, seconds=70)
    host.stop_agent()
    host.start_agent()
    scene.leaves_alone(app)


@situation(**DOCKER)
def unseen_stop(scene, host):
    """Docker stops a container and forgets that, all while the agent is not running."""
    app = Container(host, "storefront")
    scene.protect()
    host.stop_agent()
    stop_and_forget(host, app)
    host.start_agent()
    scene.leaves_alone(app)


@situation(**DOCKER)
@situation(**PODMAN)
def one_off(scene, host):
    """A migration with the labels of `compose run` fails with exit code 255."""
    job = Container(host, "migration", f"{AWAIT_FAULT}; exit 255", compose("storefront", is_one_off=True))
    scene.protect()
    host.run("touch /run/shared/fault")
    scene.leaves_alone(job)


def loop(scene, host, documents=None):
    app = Container(host, "resizer", f"{AWAIT_FAULT}; sleep 12; exit 1", "--restart always")
    scene.protect(documents)
    host.run("touch /run/shared/fault")
    scene.reports_one_lasting_failure(app)


@situation(**DOCKER, seconds=180)
@situation(**PODMAN, seconds=180)
def loop_pattern(scene, host):
    """The engine restarts a container every 12 seconds. Only the pattern of the recipe covers it."""
    loop(scene, host)


@situation(**DOCKER, seconds=180)
@situation(**PODMAN, seconds=180)
def loop_named(scene, host):
    """The engine restarts a container every 12 seconds. A check names it."""
    loop(scene, host, '[[check]]\nname = "resizer"\ncontainer = "resizer"')


@situation(**DOCKER)
@situation(**PODMAN)
def unhealthy(scene, host):
    """A container runs, but fails its health check. It is restarted once, and no one is woken."""
    app = Container(host, "storefront", f"rm -f /shared/fault; {DEAF}",
                    f"{SERVES} --stop-timeout 1 --health-cmd 'test ! -e /shared/fault' --health-interval 5s --health-retries 1")
    if host.engine == "podman":
        # Podman leaves this to a timer of systemd.
        host.spawn(f"sh -c 'while :; do podman healthcheck run {app.name}; sleep 5; done'")
    wait_until(host, f"{host.engine} ps | grep -F '(healthy)'")
    scene.protect()
    host.run("touch /run/shared/fault")
    scene.repairs(app)
    wait_until(host, f"{host.engine} ps | grep -F '(healthy)'")
    if (restarts := app.starts() - app.known_starts) > 1:
        raise Harm(f"{app.name} was started {restarts} times")
    app.remember()
    scene.ignores(app, seconds=40)


@situation(**DOCKER)
@situation(**PODMAN)
def paused_and_removed(scene, host):
    """One container is paused. Of two with `--rm`, one crashes, and one is stopped."""
    paused = Container(host, "storefront")
    crashed, stopped = (Container(host, name, options="--rm") for name in ["basket", "search"])
    scene.protect()
    paused.command("pause")
    stopped.command("stop --time 2")
    crashed.crash()
    try:
        # The message about the pause only comes after ten minutes.
        wait_until(host, f"hearten incident list --open | grep basket; hearten host show {host.name} | grep 'storefront  *unknown'")
        scene.leaves_alone(paused, seconds=40)
    finally:
        paused.command("unpause")
    if not scene.problems():
        raise Missed("no one was notified")
    if host.succeeds("hearten incident list | grep 'INC-.*search'"):
        raise FalseAlarm("the stopped container has an incident")


@situation(**DOCKER, seconds=60)
@situation(**PODMAN, seconds=60)
def unseen_crash(scene, host):
    """A container crashes while the agent is not running."""
    app = Container(host, "storefront", options=SERVES)
    scene.protect()
    wait_until(host, "zgrep storefront /var/lib/hearten/services.json.gz")
    host.stop_agent()
    app.crash()
    host.start_agent()
    scene.repairs(app)
