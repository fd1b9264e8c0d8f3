"""Real crashes, freezes and crash loops. Caution must not leave them unrepaired or unreported."""

import re

from ..play import reboot
from .approval import UNDO
from .broken_servers import wait_for_record
from .scene import APPROVAL, happens
from .situation import Topic
from .units import (
    CURL,
    Unit,
    application,
    nginx,
    php_unit,
    put,
    wait_until,
    write_site,
)

situation = Topic()

PRIVATE = "location /private { auth_basic a; auth_basic_user_file /srv/users; }"


@situation(seconds=120)
def crashes(scene, host):
    """SIGKILL ends nginx, and then an application without a recipe."""
    scene.protect()
    for service in [nginx(host), Unit(host, "shop", f"{CURL} 127.0.0.1:8080/health")]:
        service.crash()
        scene.repairs(service)


@situation(seconds=60)
def crash_after_stop_and_start(scene, host):
    """An earlier stop must not excuse the crash of the next run."""
    web = nginx(host)
    scene.protect()
    web.stop()
    scene.leaves_alone(web, seconds=4)
    scene.leaves_alone(web.start(), seconds=4)
    web.crash()
    scene.repairs(web)


@situation(seconds=120)
def crash_soon_after_a_boot(scene, host):
    """A worker is still starting when its check runs, and crashes before the next run."""
    put(host, "/etc/systemd/system/worker.service", "[Install]", "WantedBy=multi-user.target", "[Service]",
        "ExecStartPre=/bin/sh -c 'while test -e /srv/hold; do sleep 0.2; done'", "ExecStart=/bin/sleep 9999")
    worker = Unit(host, "worker").start()
    scene.protect()
    host.run("touch /srv/hold; systemctl -q disable worker")
    reboot(host)
    host.run("systemctl -q enable worker; systemctl start --no-block worker; systemctl restart hearten")
    wait_until(host, "zgrep -q $(systemctl show --value -p InvocationID worker) /var/lib/hearten/services.json.gz")
    host.run("rm /srv/hold; systemctl start worker")
    worker.crash()
    scene.repairs(worker)


@situation()
def crash_during_pause(scene, host):
    """nginx is killed while an admin works under a pause. That may be a part of the work, so a person decides."""
    web = nginx(host)
    scene.protect()
    host.run("hearten pause")
    web.crash()
    scene.leaves_alone(web, seconds=4)
    host.run("systemctl restart hearten")
    wait_until(host, "hearten unpause")
    scene.repairs_after_approval(web)


@situation(seconds=40)
def crash_without_agent(scene, host):
    """nginx crashes while the agent is down. The agent still knows that it ran."""
    web = nginx(host)
    scene.protect()
    wait_until(host, "zgrep nginx.service /var/lib/hearten/services.json.gz")
    host.run("systemctl stop hearten")
    web.crash()
    host.run("systemctl start hearten")
    scene.repairs(web)


@situation(seconds=40, ci=True)
def crash_with_edit(scene, host):
    """The start after a crash would load an edit. A person decides, and the question names its file."""
    web = nginx(host)
    scene.protect()
    write_site(host, "listen 80; listen 8099;")
    web.crash()
    scene.reports(web, "would then load the change of /etc/nginx/sites-", APPROVAL)
    scene.repairs_after_approval(web)


@situation(seconds=120)
def crash_with_broken_edit(scene, host):
    """The approved start loads an edit that nginx rejects. A question about its undo follows."""
    web = nginx(host)
    scene.protect()
    wait_for_record(host)
    write_site(host, "listen 80; lisen 8099;")
    web.crash()
    question = scene.reports(web, APPROVAL)
    if not re.search(UNDO, question):
        host.attempt(re.search(APPROVAL, question)[1])
    host.run(re.search(UNDO, scene.reports(web, UNDO))[1])
    scene.repairs(web)


@situation(hosts=["web-1", "web-2"], seconds=170)
def crash_beside_stop(scene, first, second):
    """The open question about a stopped nginx blocks neither another host, nor the next repair on its own."""
    stopped, other = nginx(first), nginx(second)
    scene.protect()
    stopped.stop()
    scene.only_reports(stopped)
    other.crash()
    scene.repairs(other)
    stopped.start()
    scene.wait_for_checks()
    stopped.crash()
    scene.repairs(stopped)


@situation(seconds=60)
def crash_with_companion(scene, host):
    """A crash also stops a unit that is bound to the application. Both come back."""
    app = application(host, "resizer")
    queue = application(host, "queue", "exec sleep infinity", "[Unit]", "BindsTo=resizer.service", "[Install]", "WantedBy=resizer.service")
    scene.protect()
    app.crash()
    scene.repairs(app)
    scene.repairs(queue)


def nginx_that_can_hang(host):
    """After the returned script, its only worker blocks forever in a call, without any signal."""
    host.run("sed -i 's/^worker_processes.*/worker_processes 1;/' /etc/nginx/nginx.conf; mkfifo -m 666 /srv/users")
    return nginx(host, f"listen 80; {PRIVATE}"), f"! {CURL} -u a:b 127.0.0.1/private"


@situation(seconds=130)
def deadlock(scene, host):
    """nginx hangs. It is restarted without a person."""
    web, hang = nginx_that_can_hang(host)
    scene.protect()
    host.run(hang)
    scene.repairs(web)


@situation(seconds=40, ci=True)
def nginx_own_config(scene, host):
    """nginx crashes. Its configuration has another path, so a plain `nginx -t` fails."""
    put(host, "/etc/systemd/system/nginx.service.d/path.conf",
        "[Service]", "ExecStartPre=", "ExecStart=", "ExecStart=/usr/sbin/nginx -c /srv/front.conf")
    host.run("mv /etc/nginx/nginx.conf /srv/front.conf")
    web = nginx(host).start()
    scene.protect()
    web.crash()
    scene.repairs(web)


@situation(packages=["php-fpm"], seconds=40)
def php_other_name(scene, host):
    """PHP-FPM crashes. The name of its program doesn't follow from that of its unit."""
    host.run(f"""grep -v ^Restart= /lib/systemd/system/{php_unit(host)}.service >/etc/systemd/system/php83-php-fpm.service
        echo 'listen = 127.0.0.1:9000' | tee -a /etc/php/*/fpm/pool.d/www.conf""")
    php = Unit(host, "php83-php-fpm", "ss -ltn | grep :9000", "php").start()
    scene.protect()
    php.crash()
    scene.repairs(php)


@situation(seconds=130)
def suspended(scene, host):
    """A signal suspends nginx. It goes on without a person, and without loading an edit."""
    web = nginx(host)
    scene.protect()
    write_site(host, "listen 80; listen 8099;")
    web.freeze()
    scene.continues(web)


@situation(seconds=130)
def frozen_with_edit(scene, host):
    """nginx hangs, and a restart would load an edit. A person decides."""
    web, hang = nginx_that_can_hang(host)
    scene.protect()
    write_site(host, "listen 80; listen 8099;")
    host.run(hang)
    scene.repairs_after_approval(web)


@situation(seconds=130)
def frozen_after_reload(scene, host):
    """nginx hangs after it has loaded an edit. Nothing is pending, so it is restarted."""
    web, hang = nginx_that_can_hang(host)
    scene.protect()
    write_site(host, f"listen 80; listen 8099; {PRIVATE}")
    host.run("systemctl reload nginx")
    wait_until(host, f"{CURL} 127.0.0.1:8099/health")
    web.remember()
    host.run(hang)
    scene.repairs(web)


def start_loop(scene, host, policy, documents=None):
    script = "while [ ! -e /run/overload ]; do sleep 1; done; sleep 12; kill -KILL $$"
    app = application(host, "resizer", script, f"Restart={policy}")
    scene.protect(documents)
    host.run("touch /run/overload")
    return app


@situation(seconds=170)
def oom_loop(scene, host):
    """Each run of a daemon ends with SIGKILL, and only Hearten starts it."""
    app = start_loop(scene, host, "no")
    happens(lambda: app.change() == "was restarted" or scene.messages(app.word))
    scene.reports(app)


@situation(seconds=220)
def oom_loop_restart_always(scene, host):
    """systemd restarts a daemon every 12 seconds. Only the pattern of a recipe covers it."""
    scene.reports_one_lasting_failure(start_loop(scene, host, "always"))


@situation(seconds=180)
def loop_named(scene, host):
    """systemd restarts a daemon every 12 seconds. A check names its unit."""
    scene.reports_one_lasting_failure(start_loop(scene, host, "always", '[[check]]\nname = "resizer"\nunit = "resizer"'))


@situation(seconds=220)
def loop_ends(scene, host):
    """The cause of a crash loop goes away, and the all-clear follows."""
    app = start_loop(scene, host, "always", '[[check]]\nname = "resizer"\nunit = "resizer"')
    scene.reports(app, "crash loop")
    host.run("rm /run/overload")
    scene.reports(app, "^ops over: ")


@situation(seconds=170)
def batch_worker(scene, host):
    """A worker exits with 0 after each batch, and systemd starts the next one. That is no crash loop."""
    application(host, "batches", "sleep 8", "Restart=always")
    scene.protect()
    happens(scene.problems)
    scene.has_been_quiet()
