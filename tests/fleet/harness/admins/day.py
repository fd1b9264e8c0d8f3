"""The work of a day in one hour. It must cause no step and no message, and leave no service unwatched."""

import re
import sys
import time

from ..play import reboot
from ..system import wait_for
from .outages import shop_behind_nginx
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import CURL, Unit, put

situation = Topic()

HOUR = 3600
# A minute, and the time for a report.
COVERED_WITHIN = 90
WEB = ["nginx.service", "ssh.service", "cron.service", "shop.service", "store.service", "http://shop.example"]
DATABASE = ["nginx.service", "ssh.service", "cron.service", "shop.service", "redis-server.service", "postgresql@"]
ROTATION = """/var/log/nginx/*.log {
    rotate 3
    compress
    create 0640 www-data adm
    sharedscripts
    postrotate
        kill -USR1 $(cat /run/nginx.pid)
    endscript
}"""


class Day:
    def __init__(self, scene, web, other, database, new):
        self.scene, self.web, self.database, self.new = scene, [web, other], database, new
        self.running = {web.name: WEB[:], other.name: WEB[:], database.name: DATABASE[:]}

    def gaps(self):
        """The services that run, and that the metrics don't show as serving."""
        missing = []
        for name, services in self.running.items():
            lines = (self.scene.fleet.hosts[name].page("/metrics", "text/plain") or "").splitlines()
            serving = [line for line in lines if "service_state{" in line and '"serving"' in line]
            missing += [f"{one} on {name}" for one in services if not any(f'"{one}' in line for line in serving)]
        return missing

    def judge(self):
        if not happens(lambda: not self.gaps(), COVERED_WITHIN):
            raise Missed(f"not watched: {self.gaps()}")
        incidents = wait_for("a leader", self.scene.fleet.observer).api("incidents")["incidents"]
        if steps := [f"{attempt['step']} in {one['id']}" for one in incidents for attempt in one["attempts"]]:
            raise Harm(f"steps have run: {steps}")
        self.scene.has_been_quiet()

    def quick_deploys(self):
        for host in self.web:
            host.run("for n in 1 2 3 4; do echo >>/opt/shop.py; systemctl restart store; sleep 5; done")

    def slow_deploy(self):
        for host in self.web:
            host.run("systemctl stop store; sleep 15; systemctl start store; systemctl reload nginx")

    def package_upgrade(self):
        for host in [*self.web, self.database]:
            host.run("dpkg --install /var/cache/shop-2.deb; systemctl restart nginx ssh cron")

    def backup(self):
        self.database.run("cd /; runuser -u postgres -- pg_dumpall >/tmp/dump; systemctl stop redis-server 'postgresql@*'")
        self.database.run("tar -cf /dev/null /var/lib/postgresql /var/lib/redis; sleep 90")
        self.database.run("systemctl start redis-server postgresql")

    def log_rotation(self):
        for host in self.web:
            put(host, "/etc/rotation", ROTATION)
            host.run("logrotate --force /etc/rotation; journalctl --rotate")

    def rush_of_visitors(self):
        self.web[0].run(f"""for n in 1 2 3 4; do
                timeout 60 {CURL} --rate 50/s -H 'Host: shop.example' '127.0.0.1/page-[1-9999]' >/dev/null 2>&1 &
            done
            for n in $(seq 50); do {CURL} 127.0.0.1:8080/wp-login-$n.php >/dev/null 2>&1 || true; done
            wait""")

    def service_is_removed(self):
        self.web[1].run("dpkg --purge shop; systemctl daemon-reload")
        self.running[self.web[1].name].remove("shop.service")

    def reboot_of_the_leader(self):
        reboot(self.scene.fleet.hosts[self.scene.fleet.roles()["leader"]])

    def new_host(self):
        token = re.search(r"hearten1-\S+", self.web[0].run("hearten token create"))[0]
        self.new.run(f"hearten up --service {token}")
        self.scene.fleet.hosts[self.new.name] = self.new
        self.running[self.new.name] = WEB[:]

    def service_is_installed(self):
        Unit(self.web[0], "memcached").start()
        self.running[self.web[0].name].append("memcached.service")


@situation(hosts=["web-1", "web-2", "db-1", "web-3"], packages=["memcached", "logrotate"], seconds=HOUR, on_request=True)
def ordinary_day(scene, web, other, database, new):
    """Deploys, an upgrade, a backup, a rush, a reboot, a new host, and services that come and go."""
    applications = [shop_behind_nginx(host)[0] for host in (web, other, new)]
    del scene.fleet.hosts[new.name]
    scene.protect()
    day, began = Day(scene, web, other, database, new), time.monotonic()
    events = [day.quick_deploys, day.package_upgrade, day.backup, day.log_rotation, day.service_is_removed,
              day.rush_of_visitors, day.reboot_of_the_leader, day.new_host, day.service_is_installed, day.slow_deploy]
    for number, event in enumerate(events, 1):
        day.judge()
        print(f"ordinary-day: {event.__name__.replace('_', ' ')}", file=sys.stderr)
        event()
        happens(scene.problems, began + HOUR * number / len(events) - time.monotonic())
    day.judge()
    # What has come during the day is really protected.
    for service in (applications[-1], Unit(web, "memcached")):
        service.crash()
        scene.repairs(service)
