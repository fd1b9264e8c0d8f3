"""Kills, freezes and misconfigures a service of Debian that `hearten discover` has found. No setting is changed."""

import re
import shutil
import time
from dataclasses import dataclass

from .host import GATEWAY
from .play import keep_logs
from .system import ROOT, Wrong, wait_for

# Cron takes longest: its check needs two minutes without a sign of life.
WITHIN = 420
MISTAKE = "nosuchdirective"


@dataclass
class Service:
    package: str
    program: str
    # A pattern, because some names have a version.
    unit: str
    # A real client. It shares nothing with the check of the recipe.
    proof: str
    # The file that gets a mistake, and the line if it can't be the word alone.
    configuration: str = ""
    wrong_line: str = f"{MISTAKE} 1 2;"
    prepare: str = ""
    asks_first: bool = False
    is_downloaded: bool = False
    # systemd reports its crash like a stop.
    hides_crash: bool = False


def talks(port, question, answer):
    return f"bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}; printf \"{question}\" >&3; head -n 1 <&3' | grep -q {answer}"


WEB, NO_NGINX = "curl -s 127.0.0.1", "systemctl disable --now nginx"

# From Debian 13, postfix.service is the server itself.
POSTFIX = "postfix@-" if ROOT.joinpath("etc/debian_version").read_text().startswith("12") else "postfix"

SERVICES = {
    "nginx": Service("nginx-light", "nginx", "nginx", WEB, "/etc/nginx/nginx.conf"),
    "apache": Service("apache2", "apache2", "apache2", WEB, "/etc/apache2/apache2.conf", prepare=NO_NGINX),
    "caddy": Service("caddy", "caddy", "caddy", WEB, "/etc/caddy/Caddyfile", f":81 {{\n{MISTAKE}\n}}", NO_NGINX),
    "haproxy": Service("haproxy", "haproxy", "haproxy", "curl -s 127.0.0.1:81", "/etc/haproxy/haproxy.cfg",
                       prepare=r"printf 'listen web\n bind :81\n server a 127.0.0.1:80\n' >>/etc/haproxy/haproxy.cfg"),
    "php-fpm": Service("php-fpm", "php", "php*-fpm", "curl -fs 127.0.0.1:81 | grep -q 42", "/etc/php/*/fpm/php-fpm.conf", f"{MISTAKE} = 1",
                       """echo '<?php echo 6 * 7;' >/srv/a.php
                       echo "server { listen 81; location / { include fastcgi_params; fastcgi_param SCRIPT_FILENAME /srv/a.php;
                           fastcgi_pass unix:/run/php/php-fpm.sock; } }" >/etc/nginx/conf.d/php.conf
                       systemctl reload nginx""", asks_first=True),
    "postgresql": Service("postgresql", "pg_createcluster", "postgresql@*-main", "runuser -u postgres -- psql -c 'select 1'",
                          "/etc/postgresql/*/main/postgresql.conf", f"{MISTAKE} = 1", asks_first=True),
    "mariadb": Service("mariadb-server", "mariadbd", "mariadb", "mariadb -e 'select 1'", "/etc/mysql/mariadb.cnf",
                       f"[mysqld]\n{MISTAKE} = 1", asks_first=True),
    "redis": Service("redis-server", "redis-server", "redis-server", "redis-cli set a 1", "/etc/redis/redis.conf", asks_first=True),
    "memcached": Service("memcached", "memcached", "memcached", talks(11211, r"get a\r\n", "END"), "/etc/memcached.conf", f"--{MISTAKE}"),
    "rabbitmq": Service("rabbitmq-server", "rabbitmqctl", "rabbitmq-server", "rabbitmqctl list_queues",
                        prepare="echo 127.0.1.1 db-1 >>/etc/hosts", asks_first=True),
    "postfix": Service("postfix", "postfix", POSTFIX, talks(25, "", "220"), "/etc/postfix/main.cf", MISTAKE,
                       hides_crash=POSTFIX != "postfix"),
    "sshd": Service("openssh-server", "sshd", "ssh", "ssh 127.0.0.1 true", "/etc/ssh/sshd_config"),
    "cron": Service("cron", "cron", "cron", "find /tmp/cron-has-run -newer /run/fault | grep -q .",
                    prepare="echo '* * * * * root touch /tmp/cron-has-run' >/etc/cron.d/proof"),
    # All hosts share the clock of this machine, so -x keeps chrony from setting it.
    "chrony": Service("chrony", "chronyd", "chrony", "chronyc -n activity", "/etc/chrony/chrony.conf",
                      prepare=r"""echo DAEMON_OPTS=-x >/etc/default/chrony
                      mkdir /etc/systemd/system/chrony.service.d
                      printf '[Unit]\nConditionCapability=\n' >/etc/systemd/system/chrony.service.d/container.conf"""),
    # Its package conflicts with chrony, so each run downloads it. The host may not set the clock.
    "timesyncd": Service("systemd-timesyncd", "dbus-daemon", "systemd-timesyncd", "timedatectl show-timesync", is_downloaded=True,
                         prepare=r"""systemctl unmask systemd-timesyncd
                         systemd-sysusers
                         mkdir /etc/systemd/system/systemd-timesyncd.service.d
                         printf '[Unit]\nConditionCapability=\nConditionVirtualization=\n[Service]\nAmbientCapabilities=\n' \
                             >/etc/systemd/system/systemd-timesyncd.service.d/container.conf
                         systemctl reload-or-restart dbus"""),
}


def unit_of(host, service):
    listed = host.run(f"systemctl list-units --all --plain --no-legend '{service.unit}.service'")
    return listed.split()[0] if listed else host.run(f"cd /lib/systemd/system; ls {service.unit}.service 2>/dev/null || echo {service.unit}").strip()


def fault(fleet, host, service, what):
    """Returns how the fault has ended."""
    def incidents():
        return [one for one in host.api("incidents")["incidents"] if one["id"] not in earlier]

    def works():
        return host.succeeds(f"timeout 20 sh -e <<'END'\n{service.proof}\nEND")

    def is_over():
        return all(one["state"] == "resolved" for one in incidents()) and works()

    def problems():
        # A site in front of a frozen service fails first, and rightly so.
        others = r'again and again|problem: localhost\b|check "sites:' if what == "frozen" else "again and again"
        return [line for line in fleet.provider.notifications if " problem: " in line and not re.search(others, line)]

    unit, earlier = unit_of(host, service), {one["id"] for one in host.api("incidents")["incidents"]}
    fleet.provider.notifications.clear()
    if what == "misconfigured":
        host.run(f"cat >>$(ls {service.configuration})", input=f"\n{service.wrong_line}\n")
    start = time.monotonic()
    host.run(f"systemctl kill --signal {'STOP' if what == 'frozen' else 'KILL'} {unit}; touch /run/fault")
    wait_for("the end of the service", lambda: not works() or not host.succeeds("find /run/fault -newermt '-3 seconds' | grep -q ."))
    wait_for("a repair or a message", lambda: problems() or is_over(), WITHIN, pause=2)
    # The start would load the mistake.
    if (service.hides_crash and what == "killed") or (what == "misconfigured" and "would then load" in " ".join(problems())):
        if not (asked := re.search(r"`(hearten approve \S+)`", " ".join(problems()))):
            raise Wrong(f"it did not ask first: {problems()}")
        fleet.provider.notifications.clear()
        fleet.admin.run(asked[1])
        wait_for("the approved start", lambda: problems() or is_over(), WITHIN, pause=2)
    steps = [attempt["step"] for one in incidents() for attempt in one["attempts"]]
    took, message = f"after {time.monotonic() - start:.0f} s", " ".join(problems())
    if what == "misconfigured":
        if not re.search(rf"{MISTAKE}|main.cf, line|line \d+ in file /etc/chrony", message):
            raise Wrong(f"the message doesn't quote the mistake: {message}")
        return f"the message quotes the mistake {took}"
    if what == "frozen" and service.asks_first:
        if steps or not (asked := re.search(r"`(hearten approve \S+)`", message)):
            raise Wrong(f"it did not ask first: {steps} {message}")
        fleet.admin.run(asked[1])
        wait_for("the approved restart", is_over, WITHIN, pause=2)
        return f"asked {took}, and restarted it after the approval"
    if message:
        raise Wrong(f"it was not repaired: {message}")
    return f"repaired by {' and '.join(steps) or 'systemd'} {took}"


def main(fleet_of, order, ready):
    """Returns a name, whether it was right, and what happened, for each fault."""
    name, service = order["name"], SERVICES[order["name"]]
    faults = ["killed", "frozen", *(["misconfigured"] if service.configuration else [])]
    fleet, results = fleet_of(["db-1"], {}), []
    host = fleet.admin
    try:
        if not shutil.which(service.program, path=f"{ROOT}/usr/bin:{ROOT}/usr/sbin"):
            raise Wrong(f"install the Debian package {service.package} first")
        fleet.boot()
        if service.is_downloaded:
            host.run(f"dpkg-deb --fsys-tarfile {order['packages']}/{service.package}_*.deb | tar -x --keep-directory-symlink -C /")
        host.run(f"{service.prepare}\nsystemctl daemon-reload")
        host.run(f"systemctl restart {unit_of(host, service)}")
        host.run(f"hearten up --service; hearten notifier add ntfy http://{GATEWAY}/ops")
        if not re.search(rf"^{name}\S* +passes ", printed := host.run("hearten discover --apply"), re.M):
            raise Wrong(f"it was not found:\n{printed}")
        fleet.wait_for_checks(fleet.hosts)
        ready()
        for what in faults:
            results.append([f"{name} {what}", True, fault(fleet, host, service, what)])
            fleet.wait_for_checks(fleet.hosts if what != "misconfigured" else [])
    except Wrong as wrong:
        results += [[f"{name} {what}", False, str(wrong)] for what in faults[len(results):]]
    keep_logs(fleet, order, name, all(is_right for _, is_right, _ in results))
    return results
