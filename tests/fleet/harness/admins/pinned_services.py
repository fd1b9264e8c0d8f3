"""A host as 0.5.0 has left it: with an outage, an undo by hand, a standing approval, and two risks.

`pin-services` writes it with the binary of that release, and `pinned-services` boots it with the current one.
"""

import json
import re

from .approval import UNDO, differences, disk
from .bad_changes import expect
from .idle_services import keep_visiting
from .one_outage import CART_SETTINGS, mistype, serve_cart
from .pinned_hosts import Pin
from .risks import warnings
from .safe_undo import program
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import CURL, SITE, application, put, wait_until

situation = Topic()

UNITS = ["cart", "store", "feed", "spare"]
STORE_SETTINGS = "/etc/store/app.conf"
PIN = Pin("6ba98123", {"web-1": [
    "var/lib/hearten", "root/.config/hearten", "srv/cart", "etc/store", CART_SETTINGS[1:], SITE[1:],
    *(f"{folder}/{name}{ending}" for name in UNITS for folder, ending in [("opt", ""), ("etc/systemd/system", ".service")]),
]})


def ask(host, command, clock=""):
    return json.loads(host.attempt(f"{clock} hearten {command} --json 2>/dev/null").stdout)


def stored(host, clock=""):
    return {"standing": ask(host, "approve --list", clock), "risks": [one["id"] for one in ask(host, "doctor", clock)["risks"]],
            "incidents": [[one["id"], one.get("part_of")] for one in ask(host, "incident list --open", clock)["incidents"]]}


def fields(host, clock=""):
    """The story of `tests/release` has no service for these commands."""
    return [f"{command}: {key}" for command in ("status store", "undo store --show") for key in ask(host, command, clock)]


@situation(on_request=True)
def pin_services(scene, host):
    """Writes the data of the host for `pinned-services`. Give it the binary of the release."""
    program(host, "store", STORE_SETTINGS, "Restart=always")
    for name in ("feed", "spare"):
        application(host, name, "exec sleep infinity", "Restart=always")
    host.run("systemctl disable feed spare")
    serve_cart(scene, host)
    expect(lambda: warnings(scene, "feed"), scene.messages, 400)
    [spare] = [one["id"] for one in ask(host, "doctor")["risks"] if "spare" in one["effect"]]
    put(host, STORE_SETTINGS, "workers: 5")
    host.run(f"systemctl restart store; hearten ignore {spare}; hearten approve --always --service store --times 3")
    host.run("hearten undo store --yes")
    question = mistype(scene, host)
    PIN.write([host], {"approval": re.search(UNDO, question)[1], "stored": stored(host), "fields": fields(host)})


@situation(seconds=120, ci=True)
def pinned_services(scene, host):
    """Nothing is announced again. The old question ends the outage, and root can take back the old undo."""
    answers, past = PIN.boot(scene, [host], "systemctl -q enable --now cart store; systemctl start feed spare; systemctl reload nginx")
    keep_visiting(host, "127.0.0.1/cart")
    expect(lambda: stored(host, past) == answers["stored"], lambda: f"{stored(host, past)} instead of {answers['stored']}")
    wait_until(host, "hearten host show web-1 | grep 'cart.service *fail '")
    before = disk(host)
    host.run(f"{past} {answers['approval']}")
    expect(lambda: scene.messages("^ops over: ") and host.succeeds(f"{CURL} 127.0.0.1/cart"), scene.messages)
    if (changed := differences(before, disk(host))) != {CART_SETTINGS}:
        raise Harm(f"the old approval has changed {changed}")
    if lost := set(answers["fields"]) - set(fields(host, past)):
        raise Missed(f"these fields are gone: {sorted(lost)}")
    done = host.run(f"{past} hearten undo store --yes")
    if not host.succeeds(f"grep 'workers: 5' {STORE_SETTINGS}"):
        raise Missed(f"the undo was not taken back: {done}")
    if len(scene.messages()) > 1 or warnings(scene, "feed|spare"):
        raise FalseAlarm(f"{scene.messages()} {warnings(scene)}")
