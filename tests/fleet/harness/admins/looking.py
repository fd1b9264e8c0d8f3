"""A check must not start a service, fill a mailbox, or lead to a restart that does harm or can't help."""

import time

from .broken_servers import INSTALL
from .scene import APPROVAL, happens
from .situation import Harm, Missed, Topic
from .units import CURL, SITE, Unit, put, wait_until

situation = Topic()

# It takes its socket from systemd, or opens port 8300. It accepts nothing once /run/lock-of-app exists.
SERVER = """import contextlib, http.server, os, socket, sys, threading
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        print("request", flush=True)
        self.send_response(int(sys.argv[1]))
        self.end_headers()
        self.wfile.write(b"[]")
    def log_message(self, *_):
        pass
listener = socket.socket(fileno=3) if "LISTEN_FDS" in os.environ else socket.create_server(("127.0.0.1", 8300))
while True:
    if os.path.exists("/run/lock-of-app"):
        threading.Event().wait()
    with listener.accept()[0] as client, contextlib.suppress(OSError):
        Handler(client, ("", 0), None)
"""


def server(host, status=200):
    put(host, "/opt/app.py", SERVER)
    put(host, "/etc/systemd/system/app.service", *INSTALL, f"ExecStart=/usr/bin/python3 /opt/app.py {status}")
    return Unit(host, "app")


def behind_nginx(host, address):
    put(host, SITE, f"upstream app {{ server {address}; }}", "server { listen 80; location / { proxy_pass http://app; } }")
    host.run("systemctl reload nginx")


def on_demand(host):
    app = server(host)
    put(host, "/etc/systemd/system/app.socket", "[Socket]", "ListenStream=/run/app.sock")
    host.run("systemctl daemon-reload; systemctl start app.socket")
    behind_nginx(host, "unix:/run/app.sock")
    # A worker from before the reload may still answer.
    wait_until(host, f"{CURL} 127.0.0.1/; systemctl is-active app")
    return app


def requests(host):
    return host.run("journalctl -u app -o cat").split().count("request")


@situation(seconds=140)
def stopped_service_behind_a_socket(scene, host):
    """The application of a site is stopped. Checks, queries and `discover` leave it so. A visitor starts it."""
    app = on_demand(host)
    scene.protect()
    scene.fleet.apply("""check = [{ name = "direct", http = "unix:///run/app.sock", every = "2s" },
        { name = "port", tcp = "unix:///run/app.sock", every = "2s" }, { name = "front", http = "http://127.0.0.1/", every = "2s" }]""")
    scene.wait_for_checks()
    # A request that is under way during the stop would start it again.
    host.run("hearten pause; sleep 2")
    app.stop()
    host.run("hearten unpause")
    shown = host.run("hearten check run direct; hearten check run front; hearten discover; hearten status")
    scene.ignores(app, 45)
    if shown.count("a request would start it") < 2:
        raise Missed(f"the checks don't say why they are not run: {shown}")
    before = requests(host)
    host.run(f"{CURL} 127.0.0.1/")
    if not happens(lambda: requests(host) > before + 3, 60):
        raise Missed("the checks have not resumed")


@situation(hosts=["web-1", "web-2"], seconds=140)
def stopped_service_is_not_started_from_another_host(scene, host, other):
    """Checks of another host start a service that has never run, but not one that was stopped."""
    app = server(host)
    put(host, "/etc/systemd/system/app.socket", "[Socket]", "ListenStream=8300")
    host.run("systemctl daemon-reload; systemctl start app.socket")
    behind_nginx(host, "127.0.0.1:8300")
    both = f'every = "2s", where = {{ host = "{other.name}" }}'
    scene.protect(f"""check = [{{ name = "port", tcp = "{host.address}:8300", {both} }},
        {{ name = "front", http = "http://{host.address}/", {both} }}, {{ name = "own", command = "true" }}]""")
    if not happens(lambda: requests(host) > 2, 60):
        raise Missed("a service that starts on demand is not asked")
    # A request that is under way during the stop would start it again.
    host.run("hearten pause; sleep 2")
    app.stop()
    host.run("hearten unpause")
    scene.ignores(app, 20)
    if (shown := other.run("hearten check run port; hearten check run front")).count(f"app.service on {host.name} is stopped") < 2:
        raise Missed(f"the checks don't say why they are not run: {shown}")
    before = requests(host)
    host.run("systemctl start app")
    if not happens(lambda: requests(host) > before + 3, 60):
        raise Missed("the checks have not resumed")


@situation()
def pause_stops_requests_to_a_socket(scene, host):
    """The application still runs during a pause, but could be stopped at any moment."""
    on_demand(host)
    scene.protect()
    host.run("hearten pause; sleep 2")
    before = requests(host)
    if happens(lambda: requests(host) > before, 40):
        raise Harm("the site was asked during the pause")
    host.run("hearten unpause")
    if not happens(lambda: requests(host) > before):
        raise Missed("the check has not resumed")
    scene.has_been_quiet()


@situation(seconds=140)
def stopped_engine_behind_a_socket(scene, host):
    """The application imitates a Docker without containers. It is stopped, and its socket stays."""
    engine = server(host)
    put(host, "/etc/systemd/system/app.socket", "[Socket]", "ListenStream=/run/docker.sock")
    host.run("systemctl daemon-reload; systemctl start app.socket app")
    scene.protect()
    scene.fleet.apply('check = [{ name = "engine", container = "*", every = "2s" }]')
    if not happens(lambda: requests(host) > 3, 30):
        raise Missed("the engine is not asked while it runs")
    engine.stop()
    host.run("hearten discover; hearten check run engine")
    scene.ignores(engine, 40)


@situation()
def failed_service_behind_a_socket(scene, host):
    """The application can't start. That must not look like a service that only sleeps."""
    app = on_demand(host)
    scene.protect()
    host.attempt("echo 'syntax error' >/opt/app.py; systemctl restart app")
    return scene.reports(app, "^ops problem: ")


@situation(seconds=150)
def site_that_refuses(scene, host):
    """An application answers 400 to a name that it doesn't know, and would send a mail each time."""
    server(host, 400).start()
    behind_nginx(host, "127.0.0.1:8300")
    scene.protect()
    if happens(lambda: requests(host) > 2, 70):
        raise Harm(f"it was asked {requests(host)} times")
    if "it is asked only every" not in host.run("hearten check run $(hearten host show web-1 --json | grep -o '[a-z-]*:http://localhost' | head -1)"):
        raise Missed("the check doesn't say that it backs off")
    scene.has_been_quiet()


OWN_CHECK = """[[check]]
name = "app"
http = "http://127.0.0.1:8300/"
service = "app"
[[runbook]]
name = "app"
on.check = "app"
step = [{ name = "restart", run = ["hearten", "repair", "restart", "app.service"] }]"""


@situation(seconds=200)
def slow_start_with_an_open_port(scene, host):
    """After a restart, the application opens its port, and then waits for a lock."""
    app = server(host).start()
    behind_nginx(host, "127.0.0.1:8300")
    scene.protect()
    scene.fleet.apply(OWN_CHECK)
    host.run("touch /run/lock-of-app; systemctl restart app")
    app.remember()
    if change := happens(app.change, 150):
        raise Harm(f"it {change} during its start")


@situation(seconds=150)
def hang_after_serving(scene, host):
    """The same application has served, and then waits for the lock."""
    app = server(host).start()
    scene.protect(OWN_CHECK)
    host.run("touch /run/lock-of-app")
    if not happens(app.change):
        raise Missed(f"it was not restarted: {scene.messages()}")


@situation(hosts=["db-1"], seconds=200, packages=["nftables"])
def port_is_diverted(scene, host):
    """A NAT rule sends the port of a healthy Redis elsewhere. No restart can help."""
    redis = Unit(host, "redis-server", word="redis")
    scene.protect()
    host.run("""nft 'table ip mistake { chain output { type nat hook output priority -100; tcp dport 6379 redirect to :6390; }; }'""")
    message = scene.reports(redis, "^ops problem: ")
    time.sleep(10)
    if redis.change() or scene.messages(APPROVAL):
        raise Harm(f"a restart was made or offered: {scene.messages()}")
    if "NAT rule" not in message:
        raise Missed(message)
    return message


@situation()
def control_characters_in_a_log(scene, host):
    """A service fails with colors and a command for the terminal."""
    put(host, "/opt/app", r"test ! -e /run/broken || { printf 'error: \033[2J\033[31mbad\n'; exit 1; }; exec sleep infinity")
    put(host, "/etc/systemd/system/app.service", *INSTALL, "ExecStart=/bin/sh /opt/app")
    app = Unit(host, "app").start()
    scene.protect()
    host.attempt("touch /run/broken; systemctl restart app")
    message = scene.reports(app, "^ops problem: ")
    pages = [host.page(f"/incidents/{one['id']}") for one in host.api("incidents")["incidents"]]
    if not any("bad" in page for page in pages):
        raise Missed("no page quotes the log")
    if any("\x1b" in text for text in [message, *pages, host.page("/")]):
        raise Harm("an ESC has reached a page or a message")
