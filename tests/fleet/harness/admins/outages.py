"""Outages of sites and applications that no one has described, and the harmless events that look like them."""

import sys
import time

from ..documents import example
from ..system import wait_for
from .scene import APPROVAL, happens, is_shown_as_stopped
from .situation import FalseAlarm, Missed, Topic
from .units import CURL, Unit, application, nginx, put, wait_until

situation = Topic()

SERVER = """import http.server, os, time
class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        while os.path.exists("/run/hangs"):
            time.sleep(1)
        self.send_response(500 if os.path.exists("/run/broken") else 200)
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", 8000), Shop).serve_forever()"""


def shop(host, *settings):
    put(host, "/opt/shop.py", SERVER)
    app = application(host, "store", "exec python3 /opt/shop.py", *settings)
    app.client = f"{CURL} 127.0.0.1:8000"
    wait_until(host, app.client)
    return app


def shop_behind_nginx(host):
    app = shop(host)
    return app, nginx(host, "listen 80; server_name shop.example; location / { proxy_pass http://127.0.0.1:8000; }")


def is_serving(host, name):
    return any(row["name"] == name and "serving" in row["states"] for row in host.api("status").get("services", []))


@situation(seconds=130, ci=True)
def site_errors(scene, host):
    """The application answers with errors, while every process runs. It gets one restart, which doesn't help."""
    app, web = shop_behind_nginx(host)
    scene.protect()
    host.run("touch /run/broken")
    web.word = "shop.example"
    scene.reports(web, "^ops problem: ", "500", "A restart did not help", "`hearten status")
    app.remember()
    scene.leaves_alone(app, web, seconds=1)


@situation(seconds=110)
def deploy(scene, host):
    """A deploy stops the application for ten seconds, and reloads the web server."""
    app, _ = shop_behind_nginx(host)
    scene.protect()
    host.run("systemctl stop store; sleep 10; systemctl start store; systemctl reload nginx")
    app.remember()
    scene.ignores(app)


@situation(seconds=60)
def frozen_application(scene, host):
    """The application is suspended, and no recipe knows it."""
    app, _ = shop_behind_nginx(host)
    scene.protect()
    app.freeze()
    scene.continues(app)


@situation(hosts=["db-1"], seconds=90, ci=True)
def installed_later(scene, host):
    """An application and a cache are installed after the setup. Their crashes are repaired without a command."""
    host.run("systemctl stop redis-server")
    scene.protect()
    app = shop(host)
    host.run("systemctl start redis-server")
    if not happens(lambda: is_serving(host, "store.service") and is_serving(host, "redis-server.service"), 70):
        raise Missed(f"they are not watched: {host.run('hearten status')}")
    app.crash()
    scene.repairs(app)


@situation(seconds=120)
def failed_start(scene, host):
    """The application crashes, and can't start until something else is back."""
    app = shop(host, "ExecStartPre=/bin/test ! -e /run/database-is-down")
    scene.protect()
    host.run("touch /run/database-is-down")
    app.crash()
    scene.reports(app, "^ops problem: ")
    host.run("rm /run/database-is-down")
    scene.repairs(app)


@situation(seconds=240)
def health_address(scene, host):
    """`hearten watch` adds the address of an application without a web server. Its errors get one restart, and then a message."""
    app = shop(host)
    scene.protect()
    host.run("hearten watch store http://127.0.0.1:8000/health")
    wait_until(host, "hearten host show web-1 | grep 'store-health:store.service *pass'")
    host.run("touch /run/broken")
    scene.reports(app, "500", "did not help", seconds=240)


@situation(hosts=["web-1", "web-2"], seconds=120)
def firewall(scene, host, _neighbor):
    """A firewall rule blocks visitors, while the site answers on its host."""
    web = nginx(host)
    scene.protect()
    wait_until(host, "zgrep -q web-2 /var/lib/hearten/services.json.gz")
    host.run("""nft add table inet block; nft add chain inet block in '{ type filter hook input priority 0; }'
        nft add rule inet block in iif != lo tcp dport 80 drop""")
    web.word = "firewall"
    scene.reports(web, "^ops problem: ")


@situation(seconds=70)
def written_runbook(scene, host):
    """The runbook of the README leaves a stop alone, and repairs a crash."""
    web, text = nginx(host), example("README.md#restart-web")
    scene.protect(text)
    web.stop()
    if not happens(lambda: is_shown_as_stopped(host, web), 20):
        raise Missed(f"the stop is not shown: {host.run('hearten status')}")
    scene.ignores(web)
    web.start()
    scene.wait_for_checks()
    web.crash()
    scene.repairs(web)


@situation(seconds=120)
def firewall_on_a_single_host(scene, host):
    """A ban of one visitor is harmless. Then the firewall lets only SSH in, and there is no neighbor to notice."""
    web = nginx(host)
    scene.protect()
    host.run("""iptables -A INPUT -s 192.0.2.7 -p tcp --dport 80 -j DROP
        iptables -A INPUT -i lo -j ACCEPT
        iptables -A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        iptables -A INPUT -p tcp -m multiport --dports 22,2222 -j ACCEPT""")
    scene.ignores(web, 75)
    host.run("iptables -P INPUT DROP")
    web.word = "firewall"
    scene.reports(web, "^ops problem: ", "port 80")


def reports_errors_behind(scene, host, unit, path, *lines):
    shop(host)
    host.run("systemctl disable --now nginx")
    put(host, path, *lines)
    server = Unit(host, unit, f"{CURL} -H 'Host: shop.example' 127.0.0.1", "http://shop.example").start()
    scene.protect()
    scene.has_been_quiet()
    host.run("touch /run/broken")
    scene.reports(server, "^ops problem: ", "500")
    scene.leaves_alone(server, seconds=1)


@situation(packages=["apache2"], seconds=70)
def apache_site_errors(scene, host):
    """The application behind Apache answers with errors."""
    host.run("a2enmod proxy_http")
    reports_errors_behind(scene, host, "apache2", "/etc/apache2/sites-enabled/shop.conf",
        "<VirtualHost *:80>", "ServerName shop.example", "ProxyPass / http://127.0.0.1:8000/", "</VirtualHost>")


@situation(packages=["caddy"], seconds=70)
def caddy_site_errors(scene, host):
    """The application behind Caddy answers with errors."""
    reports_errors_behind(scene, host, "caddy", "/etc/caddy/Caddyfile",
        "http://shop.example {", "reverse_proxy 127.0.0.1:8000", "}")


@situation(packages=["haproxy"], seconds=70)
def haproxy_site_errors(scene, host):
    """The application behind HAProxy answers with errors."""
    reports_errors_behind(scene, host, "haproxy", "/etc/haproxy/haproxy.cfg",
        "defaults", "mode http", "frontend web", "bind :80", "use_backend shop if { hdr(host) -i shop.example }",
        "backend shop", "server shop 127.0.0.1:8000")


@situation(seconds=60)
def frozen_site(scene, host):
    """The application takes requests, and answers none, also after its restart. The time until the message is printed."""
    app, _ = shop_behind_nginx(host)
    scene.protect()
    host.run("touch /run/hangs")
    began = time.monotonic()
    # The check of the application can fail before that of its site, and then leads the message.
    scene.reports(app, "^ops problem: ", "doesn't answer", APPROVAL)
    print(f"frozen-site: the message came after {time.monotonic() - began:.1f} s", file=sys.stderr)
    wait_until(host, "hearten status | grep 'shop.example  *frozen'")
    if happens(lambda: len(scene.problems()) > 1, 20):
        raise FalseAlarm(f"several messages for one outage: {scene.problems()}")


@situation(seconds=110)
def uninstalled(scene, host):
    """A package is removed. That wakes no one, and `discover` and the pages say so."""
    scene.protect()
    wait_for("the shop on the board", lambda: is_serving(host, "shop.service"))
    host.run("dpkg --purge shop; systemctl daemon-reload")
    line = "shop.service, which was uninstalled"
    if not happens(lambda: line in (host.page("/hosts/web-1") or "")):
        raise Missed(f"the page doesn't say so: {host.run('hearten status')}")
    if line not in (printed := host.run("hearten discover")):
        raise Missed(f"`discover` doesn't say so: {printed}")
    scene.has_been_quiet()
