"""The safeguards of an undo, its approval from a phone, and what the record of changes costs and reveals."""

import re
import time

from ..browser import Browser
from ..system import wait_for
from .broken_servers import (
    FAULTS,
    INSTALL,
    PASSWORD,
    Fault,
    break_server,
    incident_of,
    keep_visiting,
    keeps_password,
    orders,
    wait_for_record,
)
from .containers import DOCKER, PODMAN, Container
from .databases import mariadb
from .scene import APPROVAL, RECOVERY, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .stored_state import recorded_services
from .units import CURL, SITE, Unit, application, php_unit, put, wait_until

situation = Topic()

COST_SECONDS = 300
REPLACED, PUT_BACK, RELOADS = f"grep -q 7000 {SITE}", f"grep -q 7001 {SITE}", "/run/reloads"
CART = """import http.server, socket, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            socket.create_connection(("ADDRESS", 6379), 2).close()
            self.send_response(200)
        except OSError as error:
            print(f"Error {error.errno} connecting to ADDRESS:6379.", file=sys.stderr, flush=True)
            self.send_response(500)
        self.end_headers()

    def log_message(self, *_):
        pass

http.server.HTTPServer(("127.0.0.1", 7000), Handler).serve_forever()
"""
BACKEND = next(one for one in FAULTS if one.name == "backend")


def versions(host):
    """The ports in the site, and in the copies of an undo."""
    return set(re.findall(r":(700\d)", host.attempt(f"cat {SITE}; grep -rh proxy_pass /var/lib/hearten/changes/undone").stdout))


@situation(hosts=["db-1"], seconds=100)
def edit_right_after_setup(scene, host):
    """The site is broken as soon as `discover --apply` returns. The good file must be on record by then."""
    BACKEND.prepare(host)
    wait_until(host, BACKEND.client)
    scene.form_mesh()
    host.run("hearten discover --apply")
    scene.ready()
    host.attempt(f"set +e; {BACKEND.script}")
    host.run(re.search(APPROVAL, scene.reports(Unit(host, "nginx"), APPROVAL))[1])
    if not happens(lambda: host.succeeds(f"{REPLACED} && {BACKEND.client}")):
        raise Missed(f"the site has {versions(host)}")


@situation(hosts=["db-1"], seconds=200)
def undo_after_another_edit(scene, host):
    """The file is edited between the question and the approval, and again before the step."""
    message = break_server(scene, host, BACKEND)
    host.run(f"sed -i s/7001/7002/ {SITE}; systemctl reload nginx")
    for command in [re.search(APPROVAL, message)[1], f"hearten approve {incident_of(message)}"]:
        if host.succeeds(command):
            raise Harm(f"`{command}` was accepted")
    # A new offer needs an error that names the new edit.
    explain = f"hearten incident explain {incident_of(message)}"
    if not (offer := happens(lambda: re.search("(hearten approve .* --change (.*))", host.run(explain)), 60)):
        raise Missed(f"no new offer: {host.run(explain)}")
    command, digest = offer.groups()
    if not happens(lambda: f'name="change" value="{digest}"' in (host.page(f"/incidents/{incident_of(message)}") or ""), 30):
        raise Missed("the button of the page doesn't name the change")
    host.run(f"hearten freeze --reason test; {command}")
    host.run(f"sed -i s/7002/7003/ {SITE}; hearten unfreeze")
    scene.reports(Unit(host, "nginx", word="changed again"))
    if versions(host) != {"7003"}:
        raise Harm(f"the site has {versions(host)}")


@situation(hosts=["db-1"], seconds=260)
def undo_does_not_help(scene, host):
    """The application is stopped too, so the undo can't help. The edit must come back, and the application stay stopped."""
    message = break_server(scene, host, BACKEND)
    application = Unit(host, "orders")
    application.stop()
    host.run(re.search(APPROVAL, message)[1])
    scene.reports(Unit(host, "nginx", word="did not help"))
    if versions(host) != {"7000", "7001"} or not host.succeeds(f"grep 7001 {SITE}") or application.change():
        raise Harm(f"the site has {versions(host)}, and the application {application.change()}")


@situation(hosts=["db-1"], seconds=260)
def undo_is_overwritten(scene, host):
    """A job brings the mistake back while the undo is on trial. The message must not blame the undo."""
    message = break_server(scene, host, BACKEND)
    host.run(f"""systemd-run -q -u job sh -c 'until grep -q 7000 {SITE}; do sleep 0.1; done; sleep 3; sed -i s/7000/7001/ {SITE}; systemctl reload nginx'
        {re.search(APPROVAL, message)[1]}""")
    scene.reports(Unit(host, "nginx", word="was restored, but has changed again"))
    if scene.messages("did not help"):
        raise Missed(f"the undo gets the blame: {scene.messages()}")
    if versions(host) != {"7000", "7001"}:
        raise Harm(f"the site has {versions(host)}")
    return scene.messages()[-1]


def kill_undo(point, conditions):
    """Adds a situation in which the agent is killed as soon as these conditions have held, one after the other."""
    puts_back = PUT_BACK in conditions

    def play(scene, host):
        put(host, "/etc/systemd/system/nginx.service.d/slow.conf", "[Service]", f"ExecReload=/bin/sh -c 'touch {RELOADS}; sleep 1; rm {RELOADS}'")
        host.run("systemctl daemon-reload")
        message = break_server(scene, host, BACKEND)
        if puts_back:
            Unit(host, "orders").stop()
        waits = "; ".join(f"until {one}; do sleep 0.005; done" for one in conditions)
        host.run(f"""systemd-run -q -u killer sh -c '{waits}; systemctl kill -s KILL hearten; touch /run/killed'
            {re.search(APPROVAL, message)[1]}""")
        if not happens(lambda: host.succeeds("test -e /run/killed"), 150):
            raise Missed(f"the undo has not come to this point: {scene.messages()}")
        scene.reports(Unit(host, "nginx", word=f"unknown|{RECOVERY}|did not help"))
        # Before the file is replaced, only the record needs the good version.
        recorded = {"7000"} if "7000" in host.run("hearten changes --diff") and REPLACED not in conditions else set()
        if versions(host) | recorded != {"7000", "7001"} or not host.succeeds("nginx -t"):
            raise Harm(f"only these versions are left: {versions(host)}")
        return scene.messages()[-1]

    play.__name__, play.__doc__ = f"undo_is_killed_{point}", f"The agent is killed at one point of an undo: {point}."
    situation(hosts=["db-1"], seconds=260 if puts_back else 140)(play)


kill_undo("saving", ["test -e /var/lib/hearten/changes/undone"])
kill_undo("replaced", [REPLACED])
kill_undo("reloading", [REPLACED, f"test -e {RELOADS}"])
kill_undo("verifying", [REPLACED, f"test -e {RELOADS}", f"test ! -e {RELOADS}", "sleep 3"])
kill_undo("put_back", [REPLACED, PUT_BACK])
kill_undo("reloading_again", [REPLACED, PUT_BACK, f"test -e {RELOADS}"])


@situation(hosts=["db-1", "web-1"], seconds=140)
def password_stays_on_its_host(scene, host, other):
    """The application gets a wrong password. Neither password may reach a message, a page or the other host."""
    fault = Fault("password", f"sed -i s/{PASSWORD}/{PASSWORD}-2/ /etc/default/orders; systemctl restart orders", "")
    message = break_server(scene, host, fault)
    keeps_password(scene, other, message)
    if "PGPASSWORD" not in other.run(f"hearten incident explain {incident_of(message)}"):
        raise Missed(f"the other host doesn't show the change: {message}")
    if found := other.attempt(f"grep -rl {PASSWORD} /var/lib/hearten").stdout:
        raise Harm(f"the other host has the password in {found}")
    return message


@situation(hosts=["db-1"], seconds=140)
def password_in_a_log(scene, host):
    """The application prints its new password, and ends. Other hosts would get the evidence."""
    script = f"sed -i s/{PASSWORD}/{PASSWORD}-2/ /etc/default/orders; sed -i '2a sys.exit(\"rejected: \" + os.environ[\"PGPASSWORD\"])' /usr/local/bin/orders"
    break_server(scene, host, Fault("password", f"{script}; systemctl restart orders", ""))

    def evidence():
        texts = [host.attempt(f"hearten incident evidence {one['id']}").stdout for one in host.api("incidents")["incidents"]]
        return [text for text in texts if "rejected: " in text]

    if not (found := happens(evidence)):
        raise Missed("no evidence has the log")
    if any(PASSWORD in str(text) for text in found + scene.messages()):
        raise Harm("the evidence or a message has the password")


def cart_with_redis(scene, host, other):
    """The site of the `other` host needs the Redis of the first."""
    host.run("printf 'bind 0.0.0.0\\nprotected-mode no\\n' >>/etc/redis/redis.conf; systemctl restart redis-server")
    put(other, "/usr/local/bin/cart", CART.replace("ADDRESS", host.address))
    put(other, "/etc/systemd/system/cart.service", *INSTALL, "ExecStart=/usr/bin/python3 /usr/local/bin/cart", "Restart=always")
    put(other, SITE, "server { listen 80; location / { proxy_pass http://127.0.0.1:7000; } }")
    other.run("systemctl enable -q --now cart; systemctl reload nginx")
    wait_until(other, f"{CURL} 127.0.0.1/")
    scene.protect()
    for one in (host, other):
        wait_for_record(one)


@situation(hosts=["db-1", "web-1"], seconds=200)
def database_stopped_on_another_host(scene, host, other):
    """Redis stays stopped until a person agrees. The question doesn't wait for ten minutes, because a site is down."""
    cart_with_redis(scene, host, other)
    redis = Unit(host, "redis-server", word="redis")
    redis.end("systemctl stop redis-server")
    message = scene.reports(redis, "^ops problem: ", APPROVAL)
    if change := redis.change():
        raise Harm(f"Redis {change} without an approval")
    host.run(re.search(APPROVAL, message)[1])
    if not happens(lambda: other.succeeds(f"{CURL} 127.0.0.1/")):
        raise Missed(f"the site stays down: {scene.messages()}")
    return f"{scene.problems()}"


@situation(hosts=["db-1", "web-1"], seconds=200)
def database_on_another_host(scene, host, other):
    """Redis can't start after an edit. The site on the other host needs it."""
    cart_with_redis(scene, host, other)
    host.attempt("echo 'maxmemory-policy oldest' >>/etc/redis/redis.conf; systemctl restart redis-server")
    message = scene.reports(Unit(host, "redis-server", word="redis"), r"on db-1\.", APPROVAL)
    happens(lambda: len(scene.problems()) > 1, 60)
    if "cart on web-1" not in message:
        raise Missed(f"the message doesn't list what uses the database: {message}")
    # The site may be the first to fail.
    if any("db-1" not in text for text in scene.problems("problem: (((?! on ).)* on )?web-1")) or message != scene.problems()[-1]:
        raise FalseAlarm(f"{scene.problems()}")
    return f"{scene.problems()}"


@situation(hosts=["db-1", "web-1"], seconds=200)
def idle_user_of_a_database(scene, host, other):
    """An application finds Redis by a name, and doesn't notice its end. The message must not guess that it fails."""
    host.run("printf 'bind 0.0.0.0\\nprotected-mode no\\n' >>/etc/redis/redis.conf; systemctl restart redis-server")
    other.run(f"echo '{host.address} cache.example' >>/etc/hosts")
    for name, port in (("cart", 6379), ("visitor", 80)):
        put(other, f"/usr/local/bin/{name}", "import socket, time", f"kept = socket.create_connection(('cache.example', {port}))", "time.sleep(9999)")
        put(other, f"/etc/systemd/system/{name}.service", *INSTALL, f"ExecStart=/usr/bin/python3 /usr/local/bin/{name}", "Restart=always")
        Unit(other, name).start()
    scene.protect()
    for one in (host, other):
        wait_for_record(one)
    host.attempt("echo 'maxmemory-policy oldest' >>/etc/redis/redis.conf; systemctl restart redis-server")
    message = scene.reports(Unit(host, "redis-server", word="redis"), r"on db-1\.", APPROVAL)
    if "cart" in message:
        raise FalseAlarm(message)
    return message


@situation(hosts=["db-1"], seconds=500, packages=["mariadb-server", "memcached", "php-fpm"])
def cost_of_the_record(scene, host):
    """Measures the processor time of the scans and the size of the store, on a host with at least ten services.

    One has 15,000 files in `node_modules`, and 100,000 uploads. It gets 20 more per second."""
    orders(host)
    mariadb(host)
    for number in range(3):
        put(host, f"/srv/app-{number}/settings.ini", "debug = no")
        put(host, f"/etc/systemd/system/app-{number}.service", *INSTALL, f"WorkingDirectory=/srv/app-{number}",
            f"ExecStart=/usr/bin/python3 -m http.server {7200 + number}", "Restart=always")
        Unit(host, f"app-{number}").start()
    host.run("""mkdir -p /srv/app-0/photos /srv/app-0/node_modules; cd /srv/app-0/node_modules; seq 1500 | xargs mkdir
        for name in $(seq 10); do seq -f %.0f/$name.js 1500 | xargs touch; done""")
    host.run("cd /srv/app-0/photos; seq -f old-%.0f 100000 | xargs touch; chown -R www-data: .")
    application(host, "uploader", """exec perl -e 'while (1) { open my $file, ">", "photos/" . ++$n; select undef, undef, undef, 0.05 }'""",
                "WorkingDirectory=/srv/app-0", "Restart=always")
    for unit in ("memcached", php_unit(host)):
        Unit(host, unit).start()
    put(host, "/etc/systemd/system/hearten.service.d/log.conf", "[Service]", "Environment=RUST_LOG=info,node_daemon::changes=debug")
    host.run("systemctl daemon-reload")
    scene.protect()
    # A service is examined a second time after two minutes.
    time.sleep(140)
    listening = "cut -d ' ' -f 1 $(dirname $(grep -lx changes /proc/[0-9]*/task/*/comm 2>/dev/null))/schedstat"
    nanoseconds = -int(host.run(listening))
    time.sleep(COST_SECONDS)
    nanoseconds += int(host.run(listening))
    log = host.run(f"journalctl -u hearten -o cat --since=-{COST_SECONDS}s")
    ticks = [int(found) for found in re.findall(r"looked for changes.*ticks=(\d+)", log)]
    services = len(recorded_services(host))
    percent, mib = (sum(ticks) + nanoseconds / 1e7) / COST_SECONDS, int(host.run("du -sk /var/lib/hearten/changes | cut -f 1")) / 1024
    figures = f"{services} services, {len(ticks)} scans, {percent:.3f} % of a core, {mib:.1f} MiB"
    if services < 10 or len(ticks) < 10 or percent > 0.1 or mib > 64:
        raise Missed(figures)
    return figures


@situation(**DOCKER, seconds=150)
@situation(**PODMAN, seconds=150)
def undo_in_a_container(scene, host):
    """A container fails after an edit of the file that is mounted into it."""
    put(host, "/srv/queue/queue.conf", "workers 4")
    script = "grep -q '^workers' /queue.conf || { echo error: unknown setting $(cat /queue.conf); exit 1; }; trap exit TERM; sleep 9000 & wait"
    queue = Container(host, "queue", script, "--restart always --volume /srv/queue/queue.conf:/queue.conf:ro")
    scene.protect()
    wait_for_record(host)
    host.attempt(f"echo worker_count 8 >/srv/queue/queue.conf; {host.engine} restart queue")
    message = scene.reports(queue, "queue.conf changed.*worker_count", APPROVAL)
    host.run(re.search(APPROVAL, message)[1])
    scene.reports(queue, "^ops over: ", "after step")
    if not queue.works() or host.run("cat /srv/queue/queue.conf") != "workers 4\n":
        raise Missed(f"not restored: {scene.messages()}")
    return message


@situation(hosts=["db-1"], seconds=200, packages=["chromium-driver"])
def undo_from_a_phone(scene, host):
    """After the README's setup and one command, a browser follows the link of the message, and approves."""
    orders(host)
    scene.protect()
    keep_visiting(host, BACKEND.client)
    host.run("setsid --fork hearten operator invite anna --phone >/root/invitation 2>&1")
    link = wait_for("the link", lambda: re.search(r"https://\S+#\S+", host.run("cat /root/invitation")))[0]
    with Browser() as phone:
        phone.open(link)
        phone.press("main > form button")
        wait_for("the sign-in", lambda: "You are signed in" in phone.text())
        wait_for_record(host)
        host.run(BACKEND.script)
        message = scene.reports(Unit(host, "nginx", word="7001"), APPROVAL)
        phone.open(re.search(r"https://\S+/incidents/INC-\d+", message)[0])
        phone.press(".approve button")
        if not happens(lambda: host.succeeds(BACKEND.client) and scene.messages("^ops over: ")):
            raise Missed(f"not restored: {phone.text()}")
    return message
