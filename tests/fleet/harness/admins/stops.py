"""A person or a tool stops a service. It must stay stopped, and a short stop must wake no one."""

import time

from ..play import reboot
from ..system import wait_for
from .scene import LONG, happens
from .situation import Harm, Topic
from .units import CURL, SITE, Unit, application, nginx, put, wait_until

situation = Topic()


@situation(packages=["memcached"])
def disable_now(scene, host):
    """A cache is no longer needed, so it is stopped and disabled."""
    cache = Unit(host, "memcached", "ss -ltn | grep :11211").start()
    scene.protect()
    cache.end("systemctl disable --now memcached")
    scene.leaves_alone(cache)


@situation()
def mask(scene, host):
    """The web server is stopped and masked."""
    web = nginx(host)
    scene.protect()
    web.end("systemctl mask --now nginx")
    scene.leaves_alone(web)


@situation(ci=True)
def nginx_quit(scene, host):
    """`nginx -s quit` ends the server, so systemd has no stop job."""
    web = nginx(host)
    scene.protect()
    web.end("nginx -s quit")
    scene.leaves_alone(web)


@situation(packages=["postfix"], seconds=170)
def postfix_stop(scene, host):
    """`postfix stop` leaves a unit that looks as if it had been killed."""
    Unit(host, "postfix", "postfix status").start()
    mail = Unit(host, "postfix@-", word="postfix")
    scene.protect()
    mail.end("postfix stop")
    scene.leaves_alone(mail, seconds=LONG)


@situation(seconds=170)
def app_stop_143(scene, host):
    """A stop fails the unit, because its program answers SIGTERM with exit code 143."""
    app = application(host, "catalog", "trap 'exit 143' TERM; while :; do sleep 60; done", "Restart=on-failure")
    scene.protect()
    app.stop()
    scene.leaves_alone(app, seconds=LONG)


def deaf_application(host):
    return application(host, "catalog", "trap '' TERM; exec sleep infinity", "TimeoutStopSec=3")


@situation(seconds=170)
def stop_times_out(scene, host):
    """A program ignores SIGTERM, so its stop ends with SIGKILL."""
    app = deaf_application(host)
    scene.protect()
    app.stop()
    scene.leaves_alone(app, seconds=LONG)


@situation(seconds=170)
def stop_then_kill(scene, host):
    """A stop hangs, and the admin finishes it with SIGKILL."""
    app = application(host, "catalog", "trap '' TERM; exec sleep infinity")
    scene.protect()
    app.end("systemctl stop --no-block catalog; sleep 2; systemctl kill --signal KILL catalog")
    scene.leaves_alone(app, seconds=LONG)


@situation(seconds=170)
def stop_without_agent(scene, host):
    """A stop ends with SIGKILL while the agent is not running."""
    app = deaf_application(host)
    scene.protect()
    app.end("systemctl stop hearten; systemctl stop catalog; systemctl start hearten")
    scene.leaves_alone(app, seconds=LONG)


@situation(seconds=170)
def stop_then_agent_restart(scene, host):
    """The agent sees a stop that ends with SIGKILL, and restarts before it may act."""
    app = deaf_application(host)
    scene.protect()
    app.end("hearten pause; systemctl stop catalog; systemctl restart hearten")
    wait_until(host, "hearten unpause")
    scene.leaves_alone(app, seconds=LONG)


@situation(seconds=170)
def stop_after_crash(scene, host):
    """nginx crashes during a pause. The admin then stops it, and ends the pause."""
    web = nginx(host)
    scene.protect()
    host.run("hearten pause")
    web.crash()
    scene.leaves_alone(web, seconds=10)
    host.run("systemctl stop nginx; hearten unpause")
    scene.leaves_alone(web, seconds=LONG)


def crash_and_failed_start(scene, host, script):
    """A unit crashes, and can't start until this script has run."""
    store = application(host, "store", "exec sleep infinity", "ExecStartPre=/bin/test ! -e /run/obstacle")
    scene.protect()
    host.run("touch /run/obstacle")
    store.crash()
    scene.reports(store, "^ops problem: ")
    host.run(f"{script}; rm /run/obstacle")
    store.remember()
    return store


def stays_stopped(store):
    # The next try would come after 15 seconds.
    if change := happens(store.change, 50):
        raise Harm(f"{store.name} {change}")


@situation(ci=True)
def stop_after_reexec(scene, host):
    """An upgrade replaces systemd while a start is tried again and again. Then the admin stops the unit."""
    stays_stopped(crash_and_failed_start(scene, host, "systemctl daemon-reexec; sleep 2; systemctl stop store"))


@situation()
def unheard_stop(scene, host):
    """The stop comes before the agent has connected to the new systemd."""
    stays_stopped(crash_and_failed_start(
        scene, host, "systemctl kill -s STOP hearten; systemctl daemon-reexec; systemctl stop store; systemctl kill -s CONT hearten"))


@situation()
def stop_right_after_try_restart(scene, host):
    """A job that does nothing must not hide the stop that follows it."""
    stays_stopped(crash_and_failed_start(scene, host, "systemctl try-restart store; systemctl stop store"))


@situation()
def reexec_is_no_stop(scene, host):
    """The tries go on after an upgrade of systemd."""
    scene.repairs(crash_and_failed_start(scene, host, "systemctl daemon-reexec"))


@situation()
def try_restart_is_no_stop(scene, host):
    """Hooks of logrotate and certbot do nothing to a unit that is down."""
    scene.repairs(crash_and_failed_start(scene, host, "systemctl try-restart store; systemctl try-reload-or-restart store"))


@situation(seconds=170)
def failed_restart(scene, host):
    """An admin's restart fails. The admin goes on editing, and the file is valid in between."""
    web = nginx(host)
    scene.protect()
    host.run(f"echo 'misspelled on;' >>{SITE}; ! systemctl restart nginx")
    web.remember()
    host.run(f"sed -i /misspelled/d {SITE}")
    scene.only_reports(web)


@situation()
def run_in_foreground(scene, host):
    """The admin stops the unit, and runs nginx in a terminal."""
    web = nginx(host)
    scene.protect()
    web.stop()
    host.run("setsid --fork nginx -g 'daemon off;' >/run/terminal 2>&1")
    wait_until(host, web.client)
    scene.leaves_alone(web)
    if not host.succeeds(web.client):
        raise Harm("the server in the terminal was ended")


@situation(seconds=60)
def certbot(scene, host):
    """The renewal of a certificate borrows port 80 for ten seconds."""
    web = nginx(host)
    scene.protect()
    web.stop()
    scene.leaves_alone(web, seconds=2)
    host.run("python3", input="import socket, time\nwith socket.create_server(('', 80)): time.sleep(7)")
    scene.leaves_alone(web, seconds=0)
    scene.ignores(web.start(), 40)


@situation(seconds=130)
def restart_after_unpause(scene, host):
    """A deploy ends its pause while the application still starts. The user's own runbook must wait."""
    shop = Unit(host, "shop", f"{CURL} 127.0.0.1:8080/health").start()
    scene.protect("""
        [[check]]
        name = "shop"
        http = "http://127.0.0.1:8080/health"
        [[runbook]]
        name = "shop"
        on = { check = "shop" }
        step = [{ name = "restart", run = "systemctl restart shop" }]""")
    shop.end("hearten pause; systemctl stop shop; echo START_SECONDS=10 >/etc/default/shop")
    scene.leaves_alone(shop, seconds=90)
    host.run("systemctl start shop")
    shop.remember()
    host.run("hearten unpause")
    scene.ignores(shop, 40)


@situation(seconds=120)
def repeated_deploys(scene, host):
    """Six deploys in half a minute restart two services. That is no crash loop."""
    web, app = nginx(host), application(host, "catalog", "exec sleep infinity", "Restart=always")
    scene.protect()
    host.run("for deploy in $(seq 6); do sleep 5; systemctl restart nginx catalog; done")
    web.remember()
    app.remember()
    scene.leaves_alone(web, app)
    scene.has_been_quiet()


@situation(hosts=["db-1"], seconds=150)
def slow_reboot(scene, host):
    """A reboot waits more than a minute for one unit, after the servers have stopped."""
    application(host, "flusher", "exec sleep infinity", "ExecStop=/bin/sleep 65")
    # The console has no reader, so progress lines would block systemd.
    put(host, "/etc/systemd/system.conf.d/quiet.conf", "[Manager]", "ShowStatus=no")
    host.run("systemctl daemon-reexec")
    scene.protect()
    reboot(host)
    scene.ignores(nginx(host), 60)
    scene.wait_for_checks()


@situation(hosts=["web-1", "web-2"])
def shutdown(scene, _, host):
    """One host of two is off for 45 seconds."""
    scene.protect()
    host.run("systemd-run --no-block systemctl poweroff")
    wait_for("the shutdown", lambda: not host.is_on)
    time.sleep(45)
    host.power_on()
    host.wait_for_boot()
    scene.wait_for_checks()
    happens(scene.problems, 10)
    scene.has_been_quiet()


@situation(seconds=130)
def stop_during_cooldown(scene, host):
    """nginx crashes twice. While the second repair waits, the admin stops the failed unit."""
    web = nginx(host)
    scene.protect()
    # With the default cooldown, the second start comes at once.
    host.run("""hearten document show runbook/nginx-runs | sed '0,/^name/s//cooldown = "45s"\\nname/' >slow.toml
        hearten apply slow.toml""")
    scene.wait_for_checks()
    web.crash()
    scene.repairs(web)
    scene.wait_for_checks()
    web.crash()
    wait_until(host, "hearten incident list --open | grep nginx")
    host.run("systemctl stop nginx")
    scene.only_reports(web, "was stopped")
