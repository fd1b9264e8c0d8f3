"""Outages that only a log or a refused client shows, and the ordinary events that look like them."""

import json
import time

from .containers import DOCKER, Container, compose
from .idle_services import SERVER, keep_visiting, reports_only
from .scene import happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import application, put

situation = Topic()

# The errors of the first 25 seconds are usual.
LEARNED_AFTER = 45


def logger(host, name, line, condition="test -e /run/broken", *settings):
    application(host, name, f"while sleep 2; do ! {condition} || echo '{line}'; done", *settings)


def reader_of_settings(host, name):
    put(host, f"/etc/{name}/main.conf", "good")
    load = f'grep -q good /etc/{name}/main.conf || echo "<3>/etc/{name}/main.conf:1: not loaded"'
    application(host, name, f"trap '{load}' HUP; {load}; while :; do sleep 1; done", "ExecReload=kill -HUP $MAINPID")


def on_network_of_host(host, name, command):
    host.run(f"""docker run --detach --name {name} --network host --cgroup-parent /{host.fleet.cgroup}/containers \
        --restart always --volume /run/shared:/shared {compose(name)} {command}""")


@situation(seconds=310)
def new_errors(scene, host):
    """Two workers keep logging a new error. Others have an old one, a short one, or one that any client can cause."""
    # An address in its own script would be that of a server.
    logger(host, "mailer", "ERROR no mail for 203.0.113.'$((4+5))' /send?key=hunter2: Permission denied")
    logger(host, "indexer", "FATAL the index is damaged", "test -e /run/later", "StandardOutput=append:/var/log/indexer.log")
    logger(host, "grumbler", "ERROR no metrics: Permission denied", "true")
    logger(host, "hiccup", "FATAL the peer is gone", "test -e /run/short")
    logger(host, "importer", "ERROR duplicate key")
    scene.protect()
    # Any new error counts in the first 90 seconds of a run.
    time.sleep(100)
    host.run("touch /run/broken /run/short; sleep 20; rm /run/short")
    reports_only(scene, ["mailer.service keeps logging a new error"])
    # Errors that begin around another failure count as its consequence.
    host.run("sleep 95; touch /run/later")
    reports_only(scene, ["mailer.service keeps logging a new error", "indexer.service keeps logging a new error"])
    if leaked := scene.messages(r"hunter2|203\.0\.113\.9"):
        raise Harm(leaked[0])
    return scene.problems("mailer")[0]


@situation(ci=True, seconds=110)
def moved_ports(scene, host):
    """One server leaves the address that its clients use. Another one moves with its clients."""
    for name, port in [("orders", 7001), ("reports", 7002)]:
        put(host, f"/etc/{name}.env", f"OPTIONS=-b 0.0.0.0 {port}")
        application(host, name, "exec python3 -m http.server -d /srv $OPTIONS", f"EnvironmentFile=/etc/{name}.env")
    scene.protect()
    keep_visiting(host, f"{host.address}:7001")
    time.sleep(LEARNED_AFTER)
    host.run("sed -i s/0.0.0.0/127.0.0.1/ /etc/orders.env; sed -i s/7002/7003/ /etc/reports.env; systemctl restart orders reports")
    reports_only(scene, ["no longer listens on 0.0.0.0:7001, but clients"])
    return scene.problems()[0]


@situation(ci=True, seconds=100)
def access_log_in_journal(scene, host):
    """A page is gone after a restart, and only the journal has the requests."""
    host.run("touch /srv/cart")
    application(host, "orders", f"exec {SERVER} 7001")
    scene.protect()
    keep_visiting(host, "127.0.0.1:7001/cart")
    host.run("sleep 35; rm /srv/cart; systemctl restart orders")
    reports_only(scene, ["GET /cart got 404"])


@situation(ci=True, seconds=200)
def line_after_a_quiet_journal(scene, host):
    """No `journalctl` runs while the journal is quiet. Then a service says only once that it has rejected an edit."""
    reader_of_settings(host, "zones")
    host.run("systemctl stop cron '*.timer'")
    scene.protect()
    for runs in (True, False):
        if not happens(lambda runs=runs: host.succeeds("pgrep -x journalctl") == runs, 240):
            raise Missed(f"journalctl should {'run' if runs else 'have ended'}: {host.run('journalctl -n 5')}")
    host.run("sed -i s/good/god/ /etc/zones/main.conf; systemctl restart zones")
    reports_only(scene, ["rejected /etc/zones/main.conf"])


@situation(seconds=380)
def rejected_edits(scene, host):
    """Services keep running after they have rejected an edit. An admin corrects all but one."""
    for name in ("zones", "rules", "filters"):
        reader_of_settings(host, name)
    scene.protect()
    host.run("sleep 25; sed -i s/good/god/ /etc/*/main.conf; systemctl restart zones; systemctl reload rules filters")
    reports_only(scene, ["rejected /etc/zones/main.conf"])
    host.run("sed -i s/god/good/ /etc/filters/main.conf /etc/zones/main.conf; systemctl reload filters zones")
    time.sleep(200)
    if early := scene.problems("rules|filters"):
        raise FalseAlarm(early[0])
    scene.fleet.provider.notifications.clear()
    reports_only(scene, ["rejected /etc/rules/main.conf"])


@situation()
def page_of_another_site(scene, host):
    """One site shows the page of another, and one sends its visitors to localhost. One gets a new title, and one is removed."""
    faults = {"shop": "return 200 <title>wiki;", "wiki": "", "news": "return 200 <title>Today;", "crm": "return 302 http://localhost:8000;", "old": ""}
    put(host, "/etc/nginx/sites-enabled/default", *(
        f"server {{ server_name {name}; default_type text/html; if (-f /run/broken) {{ {fault} }} return 200 <title>{name}; }}" for name, fault in faults.items()))
    host.run("systemctl restart nginx")
    scene.protect()
    host.run("sleep 15; touch /run/broken; sed -i /old/d /etc/nginx/sites-enabled/default; systemctl reload nginx")
    reports_only(scene, ["shop answers with the page of http://wiki", "crm redirects its visitors to their own machine"])
    if not happens(lambda: "http://old, which was removed" in host.run("hearten status --json"), 40):
        raise Missed(host.run("hearten status"))


@situation(**DOCKER | {"packages": [*DOCKER["packages"], "haproxy"]}, seconds=250)
def work_of_containers(scene, host):
    """A container loses a process, and a proxy its backend. Two are removed, and one of those still has clients."""
    put(host, "/run/shared/proxy.cfg", "global", "stats socket /stats", "listen primary", "bind :7000",
        "option httpchk GET /primary", "server one 127.0.0.1:7001 check")
    host.run("touch /run/shared/primary; tar -chP /usr/sbin/haproxy $(ldd /usr/sbin/haproxy | grep -o '/[^ ]*') | docker import - localhost/proxy")
    for name, port in [("base", 7001), ("needed", 7002), ("retired", 7003)]:
        on_network_of_host(host, name, f"localhost/tools httpd -f -h /shared -p {port}")
    on_network_of_host(host, "proxy", "localhost/proxy haproxy -f /shared/proxy.cfg")
    Container(host, "workers", "tail -f /dev/null & sleep 9000; true", compose("workers"))
    scene.protect()
    checks = host.run(f"hearten host show {host.name} --json")
    if lost := [name for name in host.run("docker ps --format '{{.Names}}'").split() if f"containers:{name}" not in checks]:
        raise Missed(f"no check has {lost}")
    host.spawn("sh -c 'while sleep 2; do curl -s 127.0.0.1:7002; done'")
    host.run("sleep 30; docker stop -t 0 needed retired; docker rm needed retired; sleep 20")
    reports_only(scene, ["7002, but clients"])
    host.run("pkill -x tail; rm /run/shared/primary")
    reports_only(scene, ["lost its process tail", "no server left in its backend primary", "7002, but clients"])


@situation(seconds=60)
def processes_are_accounted_for(scene, host):
    """Each process of a unit has a check, or `status` names its unit."""
    application(host, "legacy")
    scene.protect("check = [{ name = 'units', unit = '*', except = ['legacy*'] }, { name = 'work', work = '*', except = ['legacy*'] }]")
    named = str(happens(lambda: json.loads(host.run("hearten status --json")).get("unwatched"), 30))
    checks = host.run(f"hearten host show {host.name} --json")
    units = {unit for unit in host.run("ps -eo unit:99=").split() if unit.endswith(".service") and unit != "hearten.service"}
    if (lost := {unit for unit in units if f":{unit}" not in checks}) != {"legacy.service"} or "legacy.service, which no" not in named:
        raise Missed(f"{lost}: {named}")
    if "nginx.service" in named:
        raise FalseAlarm(named)
    return host.run("hearten status | grep 'not watched'")


@situation()
def redirects_end_elsewhere(scene, host):
    """One site sends all visitors to its installer. Others get a language, a login and a new article."""
    ends = {"shop": "<title>Setup", "wiki": "<title>wiki (en)", "crm": "<title>Sign in</title><input type=password>", "news": "<title>Storm"}
    put(host, "/etc/nginx/sites-enabled/default", *(
        f"server {{ server_name {name}; default_type text/html; location /new {{ return 200 '{end}'; }} location /old {{ return 200 <title>Rain; }}"
        f"location / {{ if (-f /run/broken) {{ return 302 /new; }} return {'302 /old' if name == 'news' else f'200 <title>{name}'}; }} }}"
        for name, end in ends.items()))
    host.run("systemctl restart nginx")
    scene.protect()
    host.run("sleep 10; touch /run/broken")
    reports_only(scene, ["shop now redirects its visitors from / to /new"])


@situation()
def visitors_stay_on_the_host(scene, host):
    """A service ends with an error that has a visitor, a query, and the server of its settings."""
    error = "error: connection of 203.0.113.$((4+5)) to $DB failed in GET /find?q=$((6*7))tea"
    application(host, "finder", f'test -e /run/broken || exec {SERVER} 7001; echo "{error}"; exit 1', "Environment=DB=192.0.2.7", "Restart=always")
    scene.protect()
    host.run("touch /run/broken; systemctl kill -s KILL finder")
    if not happens(lambda: scene.problems(r"connection of \[address\] to 192.0.2.7 failed in GET /find")):
        raise Missed(scene.messages())
    evidence = "".join(host.attempt(f"hearten incident evidence {one['id']}").stdout for one in host.api("incidents")["incidents"])
    stored = host.run("grep -rlaE '203.0.113.9|q=42tea' /var/lib/hearten || true").strip()
    if stored or "connection of [address]" not in evidence or "203.0.113.9" in evidence:
        raise Missed(f"{stored} {evidence}")


@situation()
def default_page_of_the_server(scene, host):
    """One site loses its root. Another keeps its pages in the folder of the package, and gets a new title."""
    host.run("mkdir /usr/share/nginx/news; echo '<title>News' >/usr/share/nginx/news/index.html; echo '<title>Shop' >/srv/shop/index.html")
    put(host, "/etc/nginx/sites-enabled/default", "server { server_name shop;", "root /srv/shop;", "}", "server { server_name news; root news; }")
    host.run("systemctl restart nginx")
    scene.protect()
    host.run("sleep 15; echo '<title>Today' >/usr/share/nginx/news/index.html; sed -i /srv/d /etc/nginx/sites-enabled/default; systemctl reload nginx")
    reports_only(scene, ["shop answers with the default page of its web server"])
