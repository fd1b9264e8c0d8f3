"""One outage has one message and one end, whatever happens to the agent meanwhile."""

import re
import time

from ..play import reboot
from .idle_services import SERVER, keep_visiting
from .scene import APPROVAL, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .stored_state import STATE, wait_until_recorded
from .units import CURL, Unit, application, nginx, put, wait_until

situation = Topic()

CART_SETTINGS = "/etc/cart.conf"


def break_cart(scene, host):
    """Only the visitors of an inner page see the typo. Returns the question."""
    host.run("echo ok >/srv/cart")
    application(host, "cart", f"exec {SERVER} 7001")
    nginx(host, "listen 80; location = / { return 200 shop; } location /cart { proxy_pass http://127.0.0.1:7001/cart; }")
    application(host, "visitors", "while sleep 1; do curl -s -m 2 -A Browser 127.0.0.1/ 127.0.0.1/cart; done >/dev/null")
    scene.protect()
    wait_until_recorded(host, "nginx.service")
    host.run("sleep 25; sed -i --follow-symlinks s/7001/7002/ /etc/nginx/sites-enabled/*; systemctl reload nginx")
    if not (found := happens(lambda: scene.problems(APPROVAL))):
        raise Missed(f"no question: {scene.messages()}")
    return found[0]


def serve_cart(scene, host):
    host.run("echo ok >/srv/cart")
    put(host, CART_SETTINGS, "module = http.server")
    application(host, "cart", "exec python3 -m $(cut -d = -f 2 $SETTINGS) -b 127.0.0.1 -d /srv 7001", f"Environment=SETTINGS={CART_SETTINGS}")
    nginx(host, "listen 80; location / { proxy_pass http://127.0.0.1:7001; }")
    keep_visiting(host, "127.0.0.1/cart")
    scene.protect()
    wait_until_recorded(host, "cart.service")


def mistype(scene, host):
    """Keeps the application of `serve_cart` from starting. Returns the question."""
    host.run(f"sleep 20; sed -i s/server/sever/ {CART_SETTINGS}; systemctl restart cart")
    wait_until(host, "hearten explain --check sites --host web-1 | grep 'part of the outage'")
    if not (found := happens(lambda: scene.problems(APPROVAL))):
        raise Missed(f"no question: {scene.messages()}")
    return found[0]


def stays_open(scene, seconds):
    if more := happens(lambda: scene.messages()[1:], seconds):
        raise Missed(f"a further message about the same outage: {more[0]}")


def ends_with_one_approval(scene, host, question):
    host.run(re.search(APPROVAL, question)[1])
    if not happens(lambda: scene.messages("^ops over: ")) or not host.succeeds(f"{CURL} 127.0.0.1/cart"):
        raise Missed(f"it was not restored: {scene.messages()}")
    if len(scene.messages()) != 2 or len(host.api("incidents")["incidents"]) != 1:
        raise FalseAlarm(f"{scene.messages()} {host.run('hearten incident list')}")
    return str(scene.messages())


@situation(seconds=240)
def outage_outlasts_a_boot(scene, host):
    """The agent is killed during an outage, and then the host boots. The first question still restores the page."""
    question = break_cart(scene, host)
    host.run("systemctl kill -s KILL hearten")
    stays_open(scene, 30)
    reboot(host)
    stays_open(scene, 45)
    return ends_with_one_approval(scene, host, question)


@situation(seconds=240)
def lost_good_state(scene, host):
    """The stored state is deleted during an outage. With its spare copy, the fault is not taken for normal."""
    question = break_cart(scene, host)
    host.run(f"systemctl stop hearten; rm {STATE}; systemctl start hearten")
    stays_open(scene, 100)
    return ends_with_one_approval(scene, host, question)


@situation(seconds=220)
def damaged_good_state(scene, host):
    """The stored state and its copy are damaged during an outage. It is named, and no all-clear follows."""
    break_cart(scene, host)
    host.run(f"systemctl stop hearten; truncate -s 99 {STATE} {STATE}.spare; systemctl start hearten")
    stays_open(scene, 100)
    if f"{STATE} was damaged" not in " ".join((printed := host.run("hearten status")).split()):
        raise Missed(printed)


@situation(ci=True, seconds=140)
def one_typo_one_incident(scene, host):
    """An application can't start, so its unit, its site and the visitors of its proxy fail."""
    serve_cart(scene, host)
    question = mistype(scene, host)
    stays_open(scene, 20)
    return ends_with_one_approval(scene, host, question)


@situation(ci=True, seconds=170)
def deadlock_behind_a_site(scene, host):
    """The site fails first. Its application is restarted, and no one is woken."""
    put(host, "/opt/cart.py", "import http.server, os, time", "class Page(http.server.SimpleHTTPRequestHandler):", "    def do_GET(self):",
        "        if os.path.exists('/run/deadlock'): os.remove('/run/deadlock'); time.sleep(9999)", "        super().do_GET()",
        "http.server.HTTPServer(('127.0.0.1', 7001), Page).serve_forever()")
    cart = application(host, "cart", "cd /srv; exec python3 /opt/cart.py")
    nginx(host, "listen 80; location / { proxy_pass http://127.0.0.1:7001; }")
    scene.protect()
    wait_until_recorded(host, "cart.service")
    host.run("sleep 35; touch /run/deadlock")
    scene.repairs(cart)
    time.sleep(20)
    scene.has_been_quiet()


@situation(seconds=170)
def failed_start_after_a_change(scene, host):
    """A service crashes with a bad edit on its disk. Its approved start fails, and is not repeated. Root then takes the edit back."""
    put(host, "/etc/ledger/main.conf", "workers: 4")
    application(host, "ledger", "exec sleep infinity",
                "ExecStartPre=sh -c 'grep -q workers /etc/ledger/main.conf || { sleep 8; echo ERROR in /etc/ledger/main.conf; exit 1; }'")
    scene.protect()
    wait_until_recorded(host, "ledger.service")
    host.run("sleep 25; sed -i s/workers/wrokers/ /etc/ledger/main.conf; systemctl kill -s KILL ledger")
    host.run(re.search(APPROVAL, scene.reports(Unit(host, "ledger"), "would then load the change of /etc/ledger/main.conf", APPROVAL))[1])
    scene.reports(Unit(host, "ledger"), "ERROR in /etc/ledger/main.conf", "Undo that change")
    if happens(lambda: int(host.run("journalctl -u ledger | grep -c 'ERROR in'")) > 1, 45):
        raise Harm("the failed start was repeated")
    answer = host.attempt("hearten undo ledger --yes")
    if answer.returncode or not happens(lambda: host.succeeds("systemctl is-active ledger")):
        raise Missed(f"it was not restored: {answer.stdout}")
    return answer.stdout
