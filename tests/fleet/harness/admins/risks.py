"""Faults that do no harm yet: the next start, the next boot, certificates, and jobs that fail quietly."""

import json
import re
import time

from ..system import wait_for
from .broken_servers import wait_for_record
from .scene import happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import CURL, Unit, application, nginx, put

situation = Topic()

# Without the agent's own files, and those that change by themselves.
STAMPS = """find /etc /run /var/lib/nginx /var/log/nginx /var/www -xdev -printf '%p %m %U %s %T@\\n' \\
    | grep -Ev 'hearten|journal|/run/systemd|access.log'"""
COST_SECONDS = 330


def risks(host, *options):
    return json.loads(host.attempt(f"hearten doctor --json {' '.join(options)} 2>/dev/null").stdout)["risks"]


def expect(found, *patterns):
    """Each pattern fits one risk, and there is no other."""
    texts = [f"{one['effect']}: {one['cause']}: {one['command']}" for one in found]
    if missing := [one for one in patterns if not any(re.search(one, text) for text in texts)]:
        raise Missed(f"no risk matches {missing}: {texts}")
    if len(texts) > len(patterns):
        raise FalseAlarm(str(texts))


def warnings(scene, *patterns):
    return [text for _, text in scene.fleet.provider.risks if all(re.search(one, text) for one in patterns)]


@situation(ci=True, seconds=110)
def before_reboot(scene, host):
    """Services run that would not come back. The look changes nothing, each printed command cures, and a suspended service is not restarted into its risk."""
    put(host, "/etc/till.env", "MODE=live")
    till = application(host, "till", "exec sleep infinity", "EnvironmentFile=/etc/till.env", "Restart=always")
    application(host, "feed")
    web = nginx(host, "location /api { proxy_pass http://localhost:9; }")
    host.run("systemctl disable feed")
    scene.protect()
    wait_for_record(host)
    if "feed won't come back after a reboot" not in " ".join(host.run("hearten discover 2>&1 >/dev/null").split()):
        raise Missed("discover doesn't show the unit that is not enabled")
    host.run("mv /etc/till.env /etc/till.env.old; echo 'gzipp on;' >/etc/nginx/conf.d/new.conf")
    before, found = set(host.run(STAMPS).splitlines()), risks(host, "--before-reboot")
    if changed := before ^ set(host.run(STAMPS).splitlines()):
        raise Harm(f"the look has changed {sorted(changed)}")
    expect(found, "feed.*systemctl enable feed", "till.*/etc/till.env was renamed.*mv ", "nginx.*new.conf was created.*gzipp.*hearten undo")
    if [host.attempt(f"hearten {command}").returncode for command in ("doctor --before-reboot", "status --check")] != [7, 0]:
        raise Missed("only --before-reboot may have another exit code")
    till.freeze()
    scene.continues(till)
    for one in found:
        host.run(one["command"] + " --yes" * ("undo" in one["command"]))
    host.run("hearten doctor --before-reboot")
    return web.change() or ""


@situation(seconds=110)
def set_up_by_hand(scene, host):
    """A mount and a folder in /run exist only until the next boot. Their twins are in fstab and in the unit. A job needs no boot."""
    server = "exec python3 -c 'import socket, time; s = socket.socket(socket.AF_UNIX); s.bind(\"/run/{}/s\"); s.listen(); time.sleep(9999)'"
    host.run("""mkdir -p /srv/a /srv/b; mount -t tmpfs none /srv/a; echo none /srv/b tmpfs defaults >>/etc/fstab; mount /srv/b
        install -d -o www-data /run/queue""")
    for name in "ab":
        application(host, f"on-{name}", "exec sleep infinity", f"WorkingDirectory=/srv/{name}", "Restart=always")
    application(host, "queue", server.format("queue"), "User=www-data", "Restart=always")
    application(host, "cache", server.format("cache"), "User=www-data", "Restart=always", "RuntimeDirectory=cache")
    application(host, "passing", "exec sleep infinity", "DynamicUser=yes", "Restart=always")
    put(host, "/etc/systemd/system/export.service", "[Service]", "ExecStart=/bin/sleep 9999")
    host.run("systemctl start export")
    scene.protect()
    wait_for_record(host)
    expect(found := risks(host), "on-a.*/srv/a.*fstab", "queue.*RuntimeDirectory=queue")
    host.run(f"hearten ignore {found[0]['id']}")
    expect(risks(host), "queue")
    return host.attempt("hearten doctor").stdout


@situation(hosts=["web-1", "web-2", "web-3"], seconds=300)
def invalid_edit(scene, host, other, third):
    """Two hosts get an invalid edit, and the other a valid one. None is loaded. A user owns two of the files."""
    scene.protect()
    for one in (host, other, third):
        wait_for_record(one)
    for one, line in [(host, "gzipp on;"), (other, "gzip_vary on; access_log /root/planted;"), (third, "gzipp on;")]:
        put(one, "/etc/nginx/conf.d/new.conf", line)
    for one in (other, third):
        one.run("chown www-data /etc/nginx/conf.d/new.conf")
    web = Unit(host, "nginx")
    if not happens(lambda: all(warnings(scene, "nginx won't survive", name, "gzipp") for name in ("web-1", "web-3")), 400):
        raise Missed(str(warnings(scene)))
    if other.succeeds("test -e /root/planted"):
        raise Harm("a test has created a file")
    if warnings(scene, "web-2") or scene.messages() or web.change():
        raise FalseAlarm(f"{warnings(scene)} {scene.messages()} {web.change()}")
    return warnings(scene)[0]


@situation(seconds=120)
def certificates_as_served(scene, host):
    """One site has a newer file that is not loaded. The other has a certificate for six days."""
    def certificate(name, age, days):
        host.run(f"""faketime '-{age} days' openssl req -x509 -newkey ed25519 -nodes -days {days} -subj /CN={name}.example \\
            -keyout /etc/nginx/{name}.key -out /etc/nginx/{name}.pem""")

    for name, age, days in [("shop", 80, 90), ("wiki", 4, 6)]:
        certificate(name, age, days)
        put(host, f"/etc/nginx/conf.d/{name}.conf", f"server {{ listen 443 ssl; server_name {name}.example; return 200 ok;",
            f"ssl_certificate /etc/nginx/{name}.pem; ssl_certificate_key /etc/nginx/{name}.key; }}")
    Unit(host, "nginx", f"{CURL} -k https://127.0.0.1").start()
    scene.protect()
    if not happens(lambda: warnings(scene, "certificate of shop.example expires in")):
        raise Missed(f"no warning: {warnings(scene)} {scene.messages()}")
    certificate("shop", 0, 90)
    expect(found := risks(host), "shop.example.*shop.pem is newer.*reload")
    host.run(found[0]["command"])
    wait_for("the new certificate", lambda: not risks(host), pause=3)
    scene.has_been_quiet()
    return warnings(scene)[0]


@situation(seconds=100)
def damaged_key_file(scene, host):
    """The record reads no line of a file with a key. The test of HAProxy still finds its damage."""
    pem = "/etc/ssl/private/shop.pem"
    host.run(f"umask 077; openssl req -x509 -newkey rsa:2048 -nodes -days 90 -subj /CN=shop -keyout - -out - 2>/dev/null >{pem}")
    host.run(f"printf 'frontend shop\\n bind :8443 ssl crt {pem}\\n' >>/etc/haproxy/haproxy.cfg")
    Unit(host, "haproxy").start()
    scene.protect()
    wait_for_record(host)
    expect(risks(host))
    host.run(f"sed -i 35d {pem}")
    expect(found := risks(host), "haproxy.*shop.pem changed.*unable to load")
    return found[0]["cause"]


@situation(seconds=150)
def watch_cron(scene, host):
    """One command watches two jobs that hide their errors, and another restores the crontabs."""
    put(host, "/etc/cron.d/shop", "* * * * * root ls /mnt/tape >/dev/null 2>&1")
    host.run("systemctl enable --now cron; echo '* * * * * cp /etc/hosts /mnt/backup/hosts >>/var/log/backup.log 2>&1' | crontab -")
    state = "cd /; stat -c '%n %a %U %G' etc/cron.d/* var/spool/cron/crontabs/*; cat etc/crontab etc/cron.d/* var/spool/cron/crontabs/*"
    scene.protect()
    before, printed = host.run(state), host.run("hearten watch --cron --yes 2>&1")
    if not happens(lambda: scene.problems("/mnt/tape.*No such file") and scene.problems("/mnt/backup.*No such file")):
        raise Missed(f"no message quotes the errors: {scene.messages()}\n{printed}")
    host.run("hearten unwatch --cron")
    if host.run(state) != before or "web-1-" in host.run("hearten document list"):
        raise Harm(f"the crontabs or the checks differ: {host.run(state)}")
    return printed


@situation(seconds=200)
def cron_line_is_added_again(scene, host):
    """A tool misses its own line, and adds it again, for root and for a user. A copy that cron skips stops no job."""
    again = ("grep -qxF '* * * * * root date >>/tmp/of-root' /etc/cron.d/shop || echo '* * * * * root date >>/tmp/of-root' >>/etc/cron.d/shop; "
             "(crontab -u www-data -l || true; echo '* * * * * date >>/tmp/of-user') | crontab -u www-data -")
    put(host, "/etc/cron.d/other", "* * * * * root date >>/tmp/of-other")
    host.run(again)
    scene.protect()
    host.run("cp /etc/cron.d/other /etc/cron.d/a.old; hearten watch --cron --yes; cat /etc/cron.d/other >>/etc/cron.d/a.old")
    host.run(f"{again}; systemctl enable --now cron")
    if not happens(lambda: all(name in "".join(scene.problems("a second time")) for name in ("shop-date", "www-data-date"))):
        raise Missed(f"no message tells of the second lines: {scene.messages()}")
    if not happens(lambda: host.succeeds("test -s /tmp/of-root -a -s /tmp/of-user -a -s /tmp/of-other")):
        raise Harm(f"a job has not run: {host.run('ls /tmp')}")
    if twice := host.run("for name in root user; do cut -d : -f 1,2 /tmp/of-$name | uniq -d; done").strip():
        raise Harm(f"a job has run twice at {twice}")
    return scene.problems()[0]


@situation(seconds=300, on_request=True)
def same_with_cron(scene, host):
    """Cron mails the same for watched jobs as before. A package's job, one of Ansible, and one that cron skips stay unwatched."""
    put(host, "/usr/sbin/sendmail", "#!/bin/sh", "grep -v -e ^Subject -e ^Date -e ^X-Cron-Env | paste -s >>/run/mails")
    put(host, "/usr/local/bin/guarded", "#!/bin/sh", "pgrep -cf guarded")
    host.run("chmod +x /usr/sbin/sendmail /usr/local/bin/guarded")
    jobs = ["guarded", r"echo \%s 'a\\b' && ls /mnt/tape >/dev/null 2>&1", "cat%one%two", "[ -d / ] && no-such-program"]
    lines = [f"* * * * * root {job}" for job in jobs]
    put(host, "/etc/cron.d/shop", "PATH=/usr/local/bin:/bin", *lines, "#Ansible: a", "* * * * * root echo managed")
    put(host, "/etc/cron.d/old.off", "* * * * * root true")
    host.run("echo '0 3 * * * root /srv/own' >>/etc/cron.d/e2scrub_all; systemctl enable --now cron")
    scene.protect()

    def mails():
        host.run("sleep $((75 - $(date +%-S) % 60)); : >/run/mails")
        wait_for("the mails", lambda: len(host.run("cat /run/mails").splitlines()) > len(jobs), 90, pause=2)
        return host.run("sort /run/mails")

    before, printed = mails(), host.run("hearten watch --cron --yes 2>&1")
    if (after := mails()) != before:
        raise Harm(f"the mails differ:\n{before}\n{after}")
    if host.run("cat /etc/cron.d/* | grep -c -e --cron").strip() != str(len(jobs)):
        raise Harm(f"other jobs are watched: {printed}")
    return printed


@situation(seconds=500, on_request=True)
def cost_of_risks(scene, host):
    """Measures the processor time of the looks, on a host with at least ten services."""
    for number in range(8):
        application(host, f"app-{number}", f"exec python3 -m http.server {7200 + number}", "Restart=always")
    put(host, "/etc/systemd/system/hearten.service.d/log.conf", "[Service]", "Environment=RUST_LOG=info,node_daemon::changes=debug")
    host.run("systemctl daemon-reload")
    scene.protect()
    # A service is examined a second time after two minutes.
    time.sleep(190 + COST_SECONDS)
    log = host.run(f"journalctl -u hearten -o cat --since=-{COST_SECONDS}s")
    ticks = [int(found) for found in re.findall(r"looked for risks.*ticks=(\d+)", log)]
    figures = f"{len(ticks)} looks, {sum(ticks) / COST_SECONDS:.3f} % of a core"
    if not ticks or sum(ticks) / COST_SECONDS > 0.05:
        raise Missed(figures)
    return figures
