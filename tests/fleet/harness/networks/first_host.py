"""The first host dies after the setup, and the phone approves a repair on another one."""

import hashlib
import re
import shutil
import ssl
import subprocess

from ..browser import Browser
from ..system import Wrong, run
from .layouts import LAYOUTS, V4, shell
from .mesh import DOCUMENTS, expect, until


def play(mesh):
    one, two, three = mesh.set_up(LAYOUTS["lan"], DOCUMENTS.replace('name = "start"', 'approve = true, name = "start"'))
    expect("WARNING", expect("the only operator key is on one", three.says("status", "--check")))
    shutil.copytree(one.home / ".config", two.home / ".config")
    one.says("operator", "invite", "ben", "--ttl", "2s")
    if shell("ss -Htl sport = :4329", two.name) or (two.home / "data/phone").exists():
        raise Wrong("a voter serves phones, although no operator has said so")
    with Browser() as phone:
        sign_in(one, phone)
        until("the end of the warning", lambda: three.says("status", "--check").startswith("OK"))
        one.power_off()
        three.kill("busybox")
        link = re.search(r"https://\S+", mesh.message('three: check "shop" fails'))[0]
        expect("403", run("curl", "-sk", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", link))
        phone.open(link)
        phone.press("form:has([value=approve]) button")
        until("the approved repair", three.serves)
    two.run("host", "remove", "one")
    if f"{V4}1:" in expect(f"{V4}2:4329", two.run("document", "show", "mesh/mesh")):
        raise Wrong("the links still name the removed host")
    return f"approved at {link}"


def sign_in(host, phone):
    printed = host.home / "invitation"
    with open(printed, "w") as file:
        invite = subprocess.Popen([*host.inside, host.binary, "operator", "invite", "anna", "--phone"], stdout=file, stderr=file)
    until("the invitation", lambda: "waiting up to" in printed.read_text() or invite.poll())
    for number in 1, 2, 3:
        expect(f"https://{V4}{number}:4329  ", printed.read_text())
        served = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate((f"{V4}{number}", 4329)))
        expect(f"https://{V4}{number}:4329  {hashlib.sha256(served).hexdigest()}", printed.read_text())
    phone.open(re.search(r"https://\S+/sign-in#\S+", printed.read_text())[0])
    phone.press("form button")
    until("the end of the invitation", lambda: invite.poll() is not None and "You are signed in" in phone.text())
    expect("at 3 addresses", printed.read_text())
