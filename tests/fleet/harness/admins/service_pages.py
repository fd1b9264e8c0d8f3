"""The page of a service, `hearten status SERVICE`, and the overview of many services."""

import json
import os
import re
from pathlib import Path

from ..browser import Browser
from ..system import wait_for
from .bad_changes import SITE, THREE, expect, protect, serves
from .daily_use import says
from .situation import Harm, Missed, Topic
from .units import application, put

situation = Topic()

PASSWORD = "plum-jam-in-october"
PHONE = (390, 844)


def till(host):
    """It logs its password and a visitor. An address in its files would count as one of its servers."""
    put(host, "/etc/till.env", f"DB_PASSWORD={PASSWORD}")
    put(host, "/usr/local/bin/till.sh", 'echo "opened with $DB_PASSWORD for 203.0.$((100 + 13)).9"', "exec sleep infinity")
    return application(host, "till", "exec sh /usr/local/bin/till.sh", "EnvironmentFile=/etc/till.env", "Restart=on-failure")


def shown(host, *words):
    return json.loads(host.run(f"hearten status {' '.join(words)} --json"))


def sign_in(browser, host):
    """Returns the address of the pages."""
    host.run("hearten operator invite anna --phone >link 2>&1 </dev/null &")
    link = wait_for("the link", lambda: re.search(r"https://\S+#\S+", host.run("cat link")))[0]
    browser.open(link)
    browser.press("main > form button")
    expect(lambda: "You are signed in" in browser.text(), browser.text, 30)
    return link.split("/sign-in")[0]


def check_log(text):
    if PASSWORD in text or "203.0.113.9" in text:
        raise Harm(f"the log shows a password or a visitor: {text}")
    if "opened with" not in text:
        raise Missed(f"the log is missing: {text}")


@situation(hosts=["web-1", "web-2"], ci=True, seconds=110)
def one_service(scene, admin, other):
    """Each host shows a service of another one. Its log needs root there, or a key. An outage appears on its time axis."""
    for host in (admin, other):
        till(host)
    protect(scene, [admin, other])
    shop = expect(lambda: (one := shown(admin, "shop --host web-2"))["processor"] and one["sites"] and one, lambda: shown(admin, "shop"))
    if [one["name"] for one in shop["used_by"]] != ["nginx.service"] or not shop["memory"]["latest"]["value"] > 1 or not shop["loads"]:
        raise Missed(str(shop))
    says(admin, "hearten status nginx", "nginx is serving on web-1", "version    nginx 1.", "depends on shop", "also on    web-2")
    says(admin, "hearten status shpo; true", "shop")
    system = {row["name"] for row in admin.api("status")["services"] if row.get("is_system")}
    if "cron.service" not in system or system & {"nginx.service", "shop.service", "till.service"}:
        raise Missed(f"these count as parts of the system: {system}")

    check_log(other.run("hearten status till --log"))
    check_log(admin.run("hearten status till --host web-2 --log"))
    other.run("hearten operator key --create --key /root/stranger.key")
    for key in ["", "--key /root/stranger.key"]:
        if (done := other.attempt(f"hearten status till --host web-1 --log {key}")).returncode == 0 or "opened" in done.stdout:
            raise Harm(f"a stranger has read a log: {done.stdout}")
    if "opened" in wait_for("the page", lambda: other.page("/services?name=till&host=web-1")):
        raise Harm("the page has the log")

    other.run("systemctl kill -s KILL nginx; sleep 1")
    expect(lambda: serves(other) and any(one["was_repaired"] for one in shown(admin, "nginx --host web-2")["outages"]), scene.messages)
    scene.has_been_quiet()
    return says(admin, "hearten status nginx --host web-2 --period hour", "repaired after")


@situation(hosts=THREE, on_request=True, packages=["chromium-driver"], seconds=300)
def pages_on_a_phone(scene, admin, *others):
    """Three hosts with 30 services fit two screens. With $HEARTEN_SCREENSHOTS, it keeps a picture of each page there."""
    hosts, heights = [admin, *others], {}
    names = ["billing", "mailer", "search", "thumbnails", "importer", "exporter", "webhooks", "reports", "chat", "feeds", "invoices",
             "orders", "payments", "stock"]
    for place, name in enumerate(names + [f"{name}-worker" for name in names[:11]]):
        application(hosts[place % 3], name, "exec sleep infinity", "Restart=on-failure")
    till(admin)
    protect(scene, hosts)
    others[0].run("systemctl disable -q mailer; systemctl kill -s KILL nginx")
    expect(lambda: admin.api("status").get("risks"), lambda: "no risk", 420)

    def look(name, path, text):
        browser.open(site + path)
        expect(lambda: text in browser.text(), browser.text, 30)
        keep(name)

    def keep(name):
        for width, height in [PHONE, (1280, 800)]:
            heights[name, width] = browser.resize(width, height)
            if browser.run("return document.documentElement.scrollWidth") > width:
                raise Missed(f"{name} is wider than {width} pixels")
            if folder := os.environ.get("HEARTEN_SCREENSHOTS"):
                browser.resize(width, heights[name, width])
                Path(folder, f"{name}-{width}.png").write_bytes(browser.picture())

    with Browser() as browser:
        site = sign_in(browser, admin)
        look("overview", "/", "system services, all healthy")
        look("search", "/?q=mail", "mailer-worker")
        look("service", "/services?name=nginx&host=web-2", "Depends on")
        look("risk", "/services?name=mailer", "systemctl enable")
        look("log", "/services?name=till", "Show the last lines")
        browser.press(".service form button")
        check_log(expect(lambda: "journal:" in (text := browser.text()) and text, browser.text, 30))
        keep("log")
        others[1].run(f"sed -i s/8080/8081/ {SITE}; systemctl reload nginx")
        incident = re.search(r"INC-\d+", expect(lambda: scene.problems("8081"), scene.messages)[0])[0]
        look("outage", "/", "needs action")
        look("site", "/services?name=localhost", "Outages")
        look("incident", f"/incidents/{incident}", "Approve")
    count = len(admin.api("status")["services"])
    if count < 30 or heights["overview", PHONE[0]] > 2 * PHONE[1]:
        raise Missed(f"{count} services: {heights}")
    return f"{count} services take {heights['overview', PHONE[0]]} pixels. {scene.messages()}"


@situation(hosts=THREE, on_request=True, packages=["chromium-driver"], seconds=420)
def outages_on_all_pages(scene, admin, edited, dying):
    """Follows a bad edit, its closed incident, a failed job and a dead host through the pages. None of them looks healthy,
    and each incident that asks for an approval offers it. $HEARTEN_SCREENSHOTS gets the picture and the text of each page."""
    protect(scene, [admin, edited, dying])

    def read(stage, path):
        browser.open(site + path)
        text = expect(lambda: "Served by" in (text := browser.text()) and "Asking its host" not in text and text, browser.text, 30)
        if folder := os.environ.get("HEARTEN_SCREENSHOTS"):
            name = Path(folder, stage + re.sub(r"\W+", "-", path))
            browser.resize(1280, browser.resize(1280, 800))
            name.with_suffix(".png").write_bytes(browser.picture())
            name.with_suffix(".txt").write_text(text)
        return text

    def walk(stage, host, **expected):
        incidents = [f"/incidents/{one}" for one in set(re.findall(r"INC-\d+", admin.run("hearten incident list")))]
        paths = {"overview": "/", "services": "/services", "site": f"/services?name=localhost&host={host.name}", "checks": "/checks",
                 "server": f"/services?name=nginx&host={host.name}", "hosts": "/hosts", "host": f"/hosts/{host.name}", "jobs": "/jobs",
                 "history": "/incidents", **{path: path for path in incidents}}
        for name, path in paths.items():
            text = read(stage, path)
            offers = browser.run("return !!document.querySelector('details.approve')")
            if "No action needed" in text or not re.search(expected.get(name, ""), text):
                raise Missed(f"{stage}: {path} says: {text}")
            if path in incidents and re.search("waits for approval|Approve “.*”[?]", text) and not offers:
                raise Missed(f"{stage}: {path} asks for an approval that it doesn't offer: {text}")

    with Browser() as browser:
        site = sign_in(browser, admin)
        edited.run(f"sed -i s/8080/8081/ {SITE}; systemctl reload nginx")
        incident = re.search(r"INC-\d+", expect(lambda: scene.problems("8081"), scene.messages)[0])[0]
        walk("edit", edited, overview="needs action", site="answers-wrongly|is down", server="Outages\\s+1")
        admin.run(f"hearten incident close {incident} --reason known")
        expect(lambda: not admin.api("status")["incidents"]["open"], scene.messages)
        walk("closed", edited, site="answers-wrongly|is down", **{f"/incidents/{incident}": "8081"})
        edited.run(f"sed -i s/8081/8080/ {SITE}; systemctl reload nginx")
        put(admin, "/root/job.toml", "[[check]]", "name = 'backup'", "job = 'backup'", "cron = '30 2 * * *'", "grace = '1h'")
        admin.run("hearten apply /root/job.toml; hearten job run backup -- echo copied; hearten job run backup -- sh -c 'echo no tape; exit 3' || true")
        expect(lambda: scene.problems("backup"), scene.messages)
        walk("job", admin, jobs="failed", checks=r"backup\s+job\s+\d+\s+1")
        dying.power_off()
        expect(lambda: scene.problems(f"{dying.name}: the host is unreachable"), scene.messages)
        walk("dead", dying, site="unreachable", server="unreachable")
    return scene.messages()
