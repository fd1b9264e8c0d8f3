"""Repairs that need no one, the events that only look like their faults, and failures that return."""

import json
import re
import time

from ..play import reboot
from .scene import APPROVAL, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .stored_state import wait_until_recorded
from .units import CURL, SITE, Unit, application, nginx, put, wait_until

situation = Topic()

# A file /run/NAME sets off a bug or a job in the running process.
SHOP = """import http.server, os, socket, sys, threading, time
name, port, state = sys.argv[1], int(sys.argv[2]), ""
class Shop(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_): pass
    def do_GET(self):
        global state
        if os.path.exists(path := f"/run/{name}"):
            state = open(path).read().strip(); os.remove(path)
        end = time.time() + 90
        if state == "timer": threading.Event().wait(90)
        while state == "job" and time.time() < end: sum(range(100_000)); threading.Event().wait(0.02)
        while state == "poll" and time.time() < end: socket.create_connection(("127.0.0.1", 22)).close(); threading.Event().wait(2)
        if state == "deadlock": threading.Event().wait()
        if state == "upload": open("upload.txt", "w").write("Dear shop")
        if state in ("timer", "job", "poll", "upload"): state = ""
        self.send_response(500 if state == "stale" else 200); self.end_headers()
class Server(http.server.HTTPServer): request_queue_size = 99
pool = socket.create_connection(("127.0.0.1", 22))
Server((os.environ.get("ADDRESS", "127.0.0.1"), port), Shop).serve_forever()"""


def shops(host, *names, settings=()):
    """Each application has an idle connection, and a site of its name."""
    put(host, "/opt/shop.py", SHOP)
    put(host, SITE, *(f"server {{ listen 80; server_name {name}.example; location / {{ proxy_pass http://127.0.0.1:{port}; }} }}"
                      for port, name in enumerate(names, 7001)))
    all_units = [application(host, name, f"exec python3 /opt/shop.py {name} {port}", *settings) for port, name in enumerate(names, 7001)]
    host.run("systemctl restart nginx")
    for one in all_units:
        one.client = f"{CURL} -H 'Host: {one.name}.example' 127.0.0.1"
        wait_until(host, one.client)
    return all_units


def protect(scene, host, name):
    scene.protect()
    wait_until_recorded(host, f"{name}.service")
    time.sleep(10)


def question(scene, count, *patterns):
    """Waits for the question with this number, and returns its command."""
    if not (found := happens(lambda: scene.problems(APPROVAL)[count - 1:])) or not all(re.search(one, found[0]) for one in patterns):
        raise Missed(f"question {count} lacks {patterns}: {scene.messages()}")
    return re.search(APPROVAL, found[0])[1]


def offer_of_page(host, approval):
    """The command for a standing approval, from the page of the incident that this command approves."""
    path = "/incidents/" + re.search(r"INC-\d+", approval)[0]
    if not (found := happens(lambda: re.search(r"<code>(hearten approve [^<]* --always)</code>", host.page(path) or ""))):
        raise Missed(f"{path} offers no standing approval")
    return found[1]


def ends(scene, count):
    if not happens(lambda: len(scene.messages("^ops over: ")) >= count):
        raise Missed(f"outage {count} has no end: {scene.messages()}")


@situation(ci=True, seconds=140)
def serves_no_one(scene, host):
    """An application only answers with errors, and another one has a deadlock. Both are restarted, and no one is woken."""
    both = shops(host, "cart", "till")
    protect(scene, host, "till")
    host.run("echo stale >/run/cart; echo deadlock >/run/till")
    for one in both:
        scene.repairs(one)
    wait_until(host, "! hearten incident list --open | grep INC-")
    scene.has_been_quiet()


@situation(ci=True, seconds=160)
def serves_no_one_but_works(scene, host):
    """Applications run a long job, wait for a timer, poll a partner, or have an edit that no one has loaded. None is restarted."""
    all_units = shops(host, "cart", "till", "desk", "bank")
    put(host, "/etc/desk.env", "COLOR=red")
    put(host, "/etc/systemd/system/desk.service.d/color.conf", "[Service]", "EnvironmentFile=/etc/desk.env")
    all_units[2].start()
    protect(scene, host, "bank")
    host.run("echo job >/run/cart; echo timer >/run/till; echo poll >/run/bank; echo COLOR=blue >/etc/desk.env; echo stale >/run/desk")
    if changed := happens(lambda: [one.name for one in all_units if one.change()], 100):
        raise Harm(f"{changed} were restarted")
    # The question waits while the host looks at the other backends of this outage.
    if not happens(lambda: scene.problems(APPROVAL)):
        raise Missed(f"no question: {scene.messages()}")
    return str(scene.problems())


@situation(ci=True, seconds=140)
def deadlock_before_a_migration(scene, host):
    """Someone has copied a migration, which the next start would run. Then the application deadlocks. Its twin has only got an upload."""
    settings = ["WorkingDirectory=/srv/%N", "ExecStartPre=/bin/sh -c 'cat *.sql >/run/%N.migrated'"]
    host.run("mkdir /srv/cart /srv/till; touch /srv/cart/1.sql /srv/till/1.sql")
    cart, till = shops(host, "cart", "till", settings=settings)
    protect(scene, host, "till")
    host.run("echo upload >/run/till")
    wait_until(host, f"{till.client}; test -e /srv/till/upload.txt")
    host.run("echo drop table orders >/srv/cart/2.sql; echo deadlock | tee /run/cart /run/till")
    scene.repairs(till)
    scene.reports(cart, "would then load the change of /srv/cart/2.sql", APPROVAL)
    if cart.change() or host.succeeds("grep drop /run/cart.migrated"):
        raise Harm("the migration has run")


@situation(seconds=170)
def agent_killed_while_it_heals(scene, host):
    """The agent is killed while it looks for signs of work. The application gets one restart, and no one is woken."""
    [cart] = shops(host, "cart")
    protect(scene, host, "cart")
    host.run("echo stale >/run/cart")
    wait_until(host, "hearten incident list --open | grep acting")
    host.run("systemctl kill -s KILL hearten")
    scene.repairs(cart)
    wait_until(host, "! hearten incident list --open | grep INC-")
    if int(host.run("journalctl -u cart | grep -c 'Started cart'")) > 2:
        raise Harm("it was restarted twice")
    scene.has_been_quiet()


@situation(seconds=900)
def same_restart_again(scene, host):
    """The mesh asks before it heals. The second question says how to end the questions, and the next eight outages wake no one."""
    [cart] = shops(host, "cart")
    protect(scene, host, "cart")
    put(host, "/root/mesh.toml", "[mesh]", "ask_before_healing = true")
    host.run("hearten apply /root/mesh.toml")
    for count, patterns in enumerate([["Restart cart[?]"], ["ended with a restart of cart", "--always"], *[None] * 8], 1):
        cart.remember()
        host.run("echo stale >/run/cart")
        if patterns:
            host.run(question(scene, count, *patterns) + " --always" * (count == 2))
        scene.repairs(cart)
        ends(scene, count)
        time.sleep(45)
    if len(scene.problems()) != 2 or not scene.messages("use 8 of 10"):
        raise FalseAlarm(str(scene.messages()))
    listed = host.run("hearten approve --list")
    host.run("hearten approve --withdraw --service cart; echo stale >/run/cart")
    cart.remember()
    question(scene, 3)
    scene.leaves_alone(cart, seconds=1)
    return f"{scene.messages()} {listed}"


@situation(seconds=330)
def same_edit_again(scene, host):
    """The same bad edit returns, and is approved for good with the command on its page. Another edit still gets its question."""
    shops(host, "cart")
    protect(scene, host, "nginx")
    for count, port in enumerate([7009, 7009, 7009, 7008], 1):
        host.run(f"sleep 25; sed -i --follow-symlinks s/7001/{port}/ {SITE}; systemctl reload nginx")
        if count == 1:
            host.run(question(scene, count))
        elif count == 2:
            host.run(offer_of_page(host, question(scene, count, "ended with an undo", "--always")))
        if count <= 3:
            ends(scene, count)
    question(scene, 3, "7008")
    if len(scene.problems()) != 3 or not scene.messages("use 1 of 10") or not host.succeeds(f"grep 7008 {SITE}"):
        raise Harm(str(scene.messages()))
    return str(scene.messages())


def package(host, name, preinst):
    """A new version of the unit `name`. It starts nothing."""
    put(host, f"/root/{name}/DEBIAN/control", f"Package: {name}", "Version: 2", "Architecture: all", "Maintainer: Dev", "Description: Orders")
    put(host, f"/root/{name}/DEBIAN/preinst", "#!/bin/sh", preinst)
    host.run(f"cd /root/{name}; chmod +x DEBIAN/preinst; cp --parents /etc/systemd/system/{name}.service .; dpkg-deb -b . ../{name}.deb")
    return f"dpkg -i /root/{name}.deb"


@situation(ci=True, seconds=130)
def update_leaves_it_down(scene, host):
    """An update stops a service, and forgets to start it. An admin has stopped another one right before its update."""
    cart, till = (application(host, name, "exec sleep infinity", "Restart=on-failure") for name in ["cart", "till"])
    # Like Docker, it comes from a package, has no port, and is bound to another service.
    put(host, "/usr/lib/systemd/system/engine.service", "[Unit]", "BindsTo=cart.service", "After=cart.service",
        "[Service]", "ExecStart=sleep infinity", "Restart=always", "[Install]", "WantedBy=multi-user.target")
    host.run("systemctl enable --now engine")
    commands = package(host, "cart", "systemctl stop cart; sleep 1"), package(host, "till", "sleep 1")
    scene.protect()
    till.end(f"systemctl stop till; {commands[1]}")
    cart.end(commands[0])
    scene.repairs(cart)
    if not happens(Unit(host, "engine").works):
        raise Missed(f"engine stays down: {scene.messages()}")
    scene.ignores(till, seconds=20)
    if "stopped by the update of cart.service" not in (listed := host.run("hearten incident list --json")):
        raise Missed(listed)


@situation(seconds=300)
def boot_leaves_them_down(scene, host):
    """After a boot, one service has failed for a late mount, and one was never enabled. One was stopped, and a job has failed."""
    host.run("touch /run/mounted")
    cart = application(host, "cart", "test -e /run/mounted || exit 1; exec sleep infinity", "Restart=on-failure")
    for name in "till", "desk":
        put(host, f"/etc/systemd/system/{name}.service", "[Service]", "ExecStart=sleep infinity", "Restart=always", "[Install]", "WantedBy=multi-user.target")
    put(host, "/etc/systemd/system/acme.service", "[Service]", "Type=oneshot", "ExecStart=test -e /root/renewable")
    put(host, "/etc/systemd/system/acme.timer", "[Timer]", "OnCalendar=yearly", "[Install]", "WantedBy=multi-user.target")
    host.run("systemctl daemon-reload; systemctl start till desk; systemctl enable --now acme.timer")
    scene.protect()
    host.run("systemctl stop desk; systemctl start acme || true")
    scene.reports(Unit(host, "acme"), "^ops problem: ")
    reboot(host)
    host.run("sleep 10; touch /run/mounted")
    command = re.search(APPROVAL, scene.reports(Unit(host, "till"), "systemctl enable till.service", APPROVAL))[1]
    if not happens(cart.works):
        raise Missed(f"cart stays down: {scene.messages()}")
    host.run(command)
    wait_until(host, "systemctl is-active till")
    if wrong := scene.problems("^ops problem: (desk|cart)") + scene.messages("^ops over: .*acme"):
        raise FalseAlarm(wrong[0])
    host.run("touch /root/renewable; systemctl start acme")
    scene.reports(Unit(host, "acme"), "^ops over: ")
    return str(scene.messages())


@situation(seconds=200)
def lock_from_before_the_boot(scene, host):
    """Two services find their old pid files after a boot. One gives up, and one loops. Each file stays until its question is answered."""
    script = "f=/var/lib/{0}.pid; if test -e $f; then echo \"error: $f exists\"; exit 1; fi; echo $$ >$f; exec sleep infinity"
    both = [application(host, name, script.format(name), *settings)
            for name, settings in [("cart", ["Restart=on-failure"]), ("till", ["Restart=always", "RestartSec=5"])]]
    scene.protect()
    reboot(host)
    for one in both:
        path = f"/var/lib/{one.name}.pid"
        command = re.search(APPROVAL, scene.reports(one, f"moves {path} aside", APPROVAL))[1]
        if not host.succeeds(f"test -e {path}; test ! -e {path}.before-boot"):
            raise Harm(f"{path} was moved without an approval")
        host.run(command)
        wait_until(host, f"test -s {path}.before-boot; systemctl is-active {one.name}")
    return str(scene.messages())


@situation(seconds=300)
def one_service_takes_the_memory(scene, host):
    """The memory has a short peak. It is then full, first of nothing special, and then of one service. Only then is a restart offered."""
    leak = "import os, time; [time.sleep(1) for _ in iter(lambda: os.path.exists('/run/leak'), True)]; os.remove('/run/leak'); kept = b'x' * (150 << 20); time.sleep(9999)"
    cart = application(host, "cart", f'exec python3 -c "{leak}"', "Restart=always")
    meminfo = "printf 'MemTotal: 250000 kB\\nMemAvailable: {} kB\\n' >/run/meminfo".format
    host.run(f"{meminfo(200000)}; mount --bind /run/meminfo /proc/meminfo")
    scene.protect()
    host.run(f"hearten discover --apply; {meminfo(5000)}; sleep 25; {meminfo(200000)}; sleep 25")
    scene.has_been_quiet()
    host.run(meminfo(5000))
    if not happens(lambda: scene.problems("No step is left")):
        raise Missed(str(scene.messages()))
    host.run(meminfo(200000))
    ends(scene, 1)
    host.run(f"touch /run/leak; sleep 3; {meminfo(5000)}")
    command = question(scene, 1, "cart.service has 15. MiB", "Restart cart[?]", "loses what it holds in memory")
    scene.leaves_alone(cart, seconds=1)
    host.run(command)
    scene.repairs(cart)
    return str(scene.messages())


@situation(seconds=90)
def job_has_stopped_it(scene, host):
    """A backup stops a service, and hangs. The service stays down, and its state names the script."""
    cart = application(host, "cart", "exec sleep infinity", "Restart=always")
    put(host, "/usr/local/bin/backup", "#!/bin/sh", "systemctl stop cart", "sleep 9999", "systemctl start cart")
    scene.protect()
    cart.end("chmod +x /usr/local/bin/backup; systemd-run -u backup /usr/local/bin/backup; sleep 2")
    if not happens(lambda: "by /usr/local/bin/backup in backup.service" in host.run(f"hearten host show {host.name} --json")):
        raise Missed(host.run(f"hearten host show {host.name}"))
    scene.ignores(cart, seconds=30)


@situation(seconds=140)
def backend_has_moved(scene, host):
    """The name of a backend gets another address, and nginx keeps the old one. It is reloaded, and no one is woken."""
    put(host, "/opt/shop.py", SHOP)
    host.run("ip address add 10.99.0.1/32 dev lo; ip address add 10.99.0.2/32 dev lo; echo 10.99.0.1 orders >>/etc/hosts")
    start = "systemd-run -q --slice=elsewhere --scope setsid --fork env ADDRESS={} python3 /opt/shop.py cart 7001 >/dev/null 2>&1"
    host.run(start.format("10.99.0.1"))
    web = nginx(host, "listen 80; location / { proxy_pass http://orders:7001; }", "127.0.0.1/")
    protect(scene, host, "nginx")
    host.run(f"pkill -f '^python3 /opt/shop.py'; {start.format('10.99.0.2')}; sed s/10.99.0.1/10.99.0.2/ /etc/hosts >/run/hosts; cat /run/hosts >/etc/hosts")
    scene.repairs(web)
    wait_until(host, "! hearten incident list --open | grep INC-")
    scene.has_been_quiet()


@situation(seconds=780, on_request=True)
def crashes_that_systemd_hides(scene, host):
    """A service crashes every 5.5 minutes, and systemd restarts it. That is reported once."""
    cart = application(host, "cart", "exec sleep infinity", "Restart=always")
    scene.protect()
    for pause in 330, 330, 0:
        scene.has_been_quiet()
        host.run("systemctl kill -s SEGV cart")
        time.sleep(pause)
    found = scene.reports(cart, "crashed 3 times, about every [56]m")
    shown = json.loads(host.run(f"hearten host show {host.name} --json"))
    if len(scene.problems()) > 1 or not any("crashed 3 times" in one["summary"] for one in shown["checks"]):
        raise Missed(f"{scene.messages()} {shown['checks']}")
    return found
