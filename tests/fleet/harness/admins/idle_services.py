"""Services that run, but no longer do their work, and the planned work that looks like that."""

import json
import re
import time

from .scene import RECOVERY, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import Unit, application, nginx, put, wait_until

situation = Topic()

# A role counts after 45 seconds, and the next run of its check.
LEARNED_AFTER = 58
SERVER = "python3 -m http.server -b 127.0.0.1 -d /srv"


def reports_only(scene, expected):
    """Exactly the checks with these summaries must fail, and reach a person. One message can name several."""
    def failing():
        shown = json.loads(scene.fleet.admin.run(f"hearten host show {scene.fleet.admin.name} --json"))
        return {re.escape(one["name"].split(":", 1)[-1].removeprefix("container:").removesuffix(".service")): one["summary"]
                for one in shown["checks"] if one["verdict"] == "fail"}

    def reported():
        found = failing()
        items = [next((item for item, summary in found.items() if re.search(one, summary)), None) for one in expected]
        return all(item and scene.problems(item) for item in items) and items

    if not (items := happens(reported)):
        raise Missed(f"{expected}: {failing()} {scene.messages()}")
    if others := [*(failing().keys() - items), *(line for line in scene.problems() if not re.search("|".join(items), line))]:
        raise FalseAlarm(others[0])


def keep_visiting(host, *urls):
    host.run(f"systemd-run -q sh -c 'while sleep 1; do curl -s -m 2 -A Browser {' '.join(urls)}; done >/dev/null'")


@situation(ci=True, seconds=130)
def lost_processes(scene, host):
    """Processes die, loop or are suspended while their units stay active. A pool shrinks, and a job ends."""
    host.run("for name in indexer mailer looper sleeper backup; do cp /bin/sleep /opt/$name; done")
    stays = ("Type=oneshot", "RemainAfterExit=yes")
    application(host, "daemon", "/opt/indexer 9999 &", *stays)
    application(host, "workers", "/opt/mailer 9999 & /opt/mailer 9999 & wait")
    application(host, "wrapper", "/opt/looper 9999; while :; do /opt/looper 2; done")
    application(host, "halted", "exec /opt/sleeper 9999")
    application(host, "relay", f"{SERVER} 7202; exec sleep infinity", "KillMode=process")
    application(host, "pool", "exec python3 -c 'import os, time; os.fork(); os.fork(); time.sleep(70 if os.getppid() > 1 else 9999)'")
    application(host, "jobs", "sleep 22; /opt/backup 9999 & sleep infinity")
    scene.protect()
    time.sleep(LEARNED_AFTER)
    host.run("pkill -9 -x 'indexer|looper|backup'; pkill -9 -nx mailer; pkill -STOP -x sleeper; pkill -9 -f '^python3.*7202'")
    wait_until(host, "hearten incident list --json | grep -q 'suspended process, sleeper'")
    wait_until(host, "! hearten incident list --open --json | grep -q sleeper")
    reports_only(scene, ["daemon.service has lost its process indexer", "1 of its 2 mailer processes", "looper again and again",
                         "relay.service no longer listens on port 7202"])
    wait_until(host, "pgrep -x sleeper --runstates S")
    if host.succeeds("pgrep -x indexer"):
        raise Harm("a unit was restarted without an approval")
    incident = next(one for one in host.api("incidents")["incidents"] if "work:daemon.service" in json.dumps(one))
    host.run(f"hearten approve {incident['id']}")
    wait_until(host, "pgrep -x indexer")


@situation(seconds=150)
def failing_visitors(scene, host):
    """An inner page fails after a scanner has caused no message. No query and no address is in the message."""
    nginx(host, "listen 80; location = / { return 200 shop; } location /cart { if (-f /run/broken) { return 500; } return 200; }")
    scene.protect()
    keep_visiting(host, "--interface 127.0.0.77", "127.0.0.1/", "127.0.0.1/cart?key=hunter2", "127.0.0.1/wp-login.php")
    time.sleep(35)
    host.run(": >/var/log/nginx/access.log; sleep 40")
    if (asked := int(host.run("grep -c hearten/ /var/log/nginx/access.log || true"))) > 4:
        raise Harm(f"{asked} requests in 40 seconds, although all visitors are served")
    scene.has_been_quiet()
    host.run("logrotate -f /etc/logrotate.d/nginx; nginx -s reopen; touch /run/broken")
    reports_only(scene, ["GET /cart got 500"])
    if leaked := scene.messages(r"hunter2|127\.0\.0\.77|hearten approve"):
        raise Harm(leaked[0])
    host.run("rm /run/broken")
    scene.reports(Unit(host, "nginx"), RECOVERY)
    return f"{asked} requests in 40 seconds"


@situation()
def flawed_pages(scene, host):
    """Sites answer with a good status, but are of no use. One shows a planned maintenance page."""
    faults = {"loop": "return 302 /;", "blank": "return 200;", "bundle": "return 200 '<script src=/new.js></script>';",
              "planned": "add_header Retry-After 300 always; return 503;"}
    put(host, "/etc/nginx/sites-enabled/default", *(
        f"server {{ server_name {name}; default_type text/html; location = / {{ if (-f /run/broken) {{ {fault} }} return 200 page; }} }}"
        for name, fault in faults.items()))
    host.run("systemctl restart nginx")
    scene.protect()
    host.run("touch /run/broken")
    time.sleep(130)
    reports_only(scene, ["loop redirects in a loop", "blank answers with an empty page", "needs /new.js, which answers 404"])


@situation(ci=True, packages=["haproxy"], seconds=150)
def proxy_without_backend(scene, host):
    """The last server of a TCP proxy is gone. An instance of a blue-green pair is retired."""
    put(host, "/etc/systemd/system/api@.service", "[Install]", "WantedBy=multi-user.target", "[Service]", f"ExecStart={SERVER} %i")
    put(host, "/etc/haproxy/haproxy.cfg", "defaults", "mode tcp", "timeout connect 5s", "timeout client 5s", "timeout server 5s",
        "listen primary", "bind :7000", "option httpchk GET /primary", "server one 127.0.0.1:7001 check",
        "backend blue", "server two 127.0.0.1:7002 check")
    host.run("touch /srv/primary; systemctl enable --now api@7001 api@7002 haproxy; systemctl restart haproxy")
    scene.protect()
    host.run("sleep 25; systemctl disable --now api@7002; sleep 10; rm /srv/primary")
    reports_only(scene, ["no server left in its backend primary: 127.0.0.1:7001"])
    if blamed := scene.problems("api@7002"):
        raise FalseAlarm(blamed[0])
    if stopped := [row for row in host.api("status")["services"] if "stopped" in row["states"]]:
        raise FalseAlarm(f"a message would follow about {stopped}")


@situation()
def ports_are_accounted_for(scene, host):
    """Each port that the kernel lists belongs to a service with a check, or is named. A new certificate passes."""
    host.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=a -days 90 -keyout /etc/a.key -out /etc/a.pem")
    nginx(host, "listen 80; listen 443 ssl; ssl_certificate /etc/a.pem; ssl_certificate_key /etc/a.key; server_name git.*;")
    application(host, "daemon", f"{SERVER} 7001 &", "Type=oneshot", "RemainAfterExit=yes")
    host.run(f"setsid --fork systemd-run -q --scope {SERVER} 7002 >/dev/null 2>&1")
    scene.form_mesh()
    if "PROBLEM" in (printed := host.run("hearten discover --apply")):
        raise FalseAlarm(printed)
    scene.ready()
    scene.wait_for_checks()
    named = str(json.loads(host.run("hearten discover --json 2>/dev/null"))["unwatched"])
    checks = str(json.loads(host.run(f"hearten host show {host.name} --json"))["checks"])
    ports = dict(re.findall(r":(\d+) .*?pid=(\d+)", host.run("ss -ltnpH")))
    units = {port: host.run(f"ps -o unit= {pid}").strip() for port, pid in ports.items()}
    lost = [port for port, unit in units.items() if unit != "hearten.service" and f":{unit}" not in checks and f"port {port} " not in named]
    if lost or "7002" not in ports or "git.*" not in named:
        raise Missed(f"{lost} of {units}: {named}")


@situation(seconds=140)
def volume_is_gone(scene, host):
    """A volume of the boot is unmounted, and so is one that an admin has only used for a while."""
    host.run("mkdir /srv/data /srv/stick; echo none /srv/data tmpfs defaults >>/etc/fstab; mount /srv/data; mount -t tmpfs none /srv/stick")
    scene.protect()
    host.run("umount /srv/stick /srv/data")
    reports_only(scene, ["/srv/data"])


@situation(on_request=True)
def fast_access_log(scene, host):
    """The access log grows by 10 MB per second."""
    def cost():
        before = int(host.run(ticks))
        time.sleep(40)
        return f"{(int(host.run(ticks)) - before) / 40:.2f} % and {host.run(f'ps -o rss= {agent}').strip()} kB"

    agent = "$(systemctl show -P MainPID hearten)"
    ticks = f"awk '{{ print $14 + $15 }}' /proc/{agent}/stat"
    line = '10.0.0.9 - - [02/Jan/2026:03:04:05 +0000] "GET /cart HTTP/1.1" 500 9 "-" "Mozilla/5.0 (X11; Linux x86_64)"'
    put(host, "/opt/flood", f"yes '{line}' | head -c 10000000 >/run/lines", "for n in $(seq 45); do cat /run/lines; sleep 1; done >>/var/log/nginx/access.log")
    scene.protect()
    quiet = cost()
    host.run("systemd-run -q sh /opt/flood")
    flooded = cost()
    reports_only(scene, ["GET /cart got 500"])
    return f"{quiet} before, {flooded} with the log"


@situation(seconds=30)
def status_asks_for_new_recipes(scene, host):
    """A mesh has a standing recipe of release 0.3.0, but neither `programs` nor `work`."""
    scene.protect("check = [{ name = 'applications', listener = '*', each = { unit = '*' } }]")
    note = "processes and visitors are not watched"
    if note not in (printed := host.run("hearten status")):
        raise Missed(printed)
    if note in (printed := host.run("hearten discover --apply; hearten status")):
        raise FalseAlarm(printed)
