"""One edit on several hosts: its approval, a rolling deploy that asks, and a host that has always differed."""

import re

from ..system import wait_for
from .approval import UNDO, differences, disk
from .scene import happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .stored_state import wait_until_recorded

situation = Topic()

THREE = ["web-1", "web-2", "web-3"]
SITE = "/etc/nginx/sites-enabled/default"
PROXY = """server {
    listen 80;
    add_header X-Host "NAME";
    gzip on;
    client_max_body_size 8m;
    location / {
        proxy_pass http://127.0.0.1:8080;
        proxy_read_timeout 30;
    }
}
"""
PLAY = """
- hosts: all
  serial: 1
  gather_facts: false
  tasks:
    - replace: { path: /etc/nginx/sites-enabled/default, regexp: "{{ old }}", replace: "{{ new }}" }
    - service: { name: nginx, state: reloaded }
    - command: hearten status --wait 10s
      changed_when: false
"""


def serves(host):
    return host.attempt("curl -fs -m 5 127.0.0.1").stdout == "shop\n"


def deploy(host, text, verb="reload"):
    """Each host gets its own file, as from a template."""
    host.attempt(f"cat >{SITE}; systemctl reset-failed nginx; systemctl {verb} nginx", input=text.replace("NAME", f"{host.name} {host.address}"))


def put_proxy(host, text=PROXY):
    host.run("echo shop >/srv/shop/index.html")
    deploy(host, text)


def protect(scene, hosts):
    for host in hosts:
        put_proxy(host)
        wait_for("the shop", lambda host=host: serves(host))
    scene.protect()
    for host in hosts:
        wait_until_recorded(host, "shop.service")
    hosts[-1].run("hearten status --wait 15s")


def expect(condition, what, seconds=170):
    if not (value := happens(condition, seconds)):
        raise Missed(what())
    return value


@situation(hosts=THREE, seconds=260, ci=True)
def one_approval_for_one_edit(scene, *hosts):
    """The same wrong edit reaches two hosts, and a third one after the message."""
    protect(scene, hosts)
    for host in hosts[1:]:
        deploy(host, PROXY.replace("8080", "8081"))
    question = expect(lambda: scene.problems(UNDO, "on web-2, web-3[?]"), scene.messages)[0]
    incident = re.search(r"approve (\S+)", question)[1]
    expect(lambda: "Approve for 2 hosts" in (hosts[0].page(f"/incidents/{incident}") or ""), lambda: "the page has no button for both")
    count = len(scene.problems())
    deploy(hosts[0], PROXY.replace("8080", "8081"))
    later = expect(lambda: scene.problems(UNDO, "on web-1, web-2, web-3[?]"), scene.messages)[0]
    before = list(map(disk, hosts))
    shown = hosts[0].run(f"hearten incident explain {incident} | head -n 12; {re.search(UNDO, question)[1]}")
    expect(lambda: scene.messages("^ops over: ") and all(map(serves, hosts[1:])), scene.messages)
    if (changed := [differences(one, disk(host)) for one, host in zip(before, hosts)]) != [set(), {SITE}, {SITE}]:
        raise Harm(f"the approval has changed {changed}")
    hosts[0].run(re.search(UNDO, later)[1])
    expect(lambda: all(serves(host) and host.succeeds(f"grep -q {host.name} {SITE}") for host in hosts), scene.messages)
    if count > 1:
        raise FalseAlarm(f"several messages for one edit: {scene.problems()}")
    return f"{question} {shown}"


@situation(hosts=THREE, seconds=220, packages=("ansible-core",))
def rolling_play(scene, *hosts):
    """A play of Ansible with `serial: 1` brings a good edit to all hosts, and a bad one only to the first."""
    def play(old, new):
        addresses = "".join(f"{host.address}," for host in hosts)
        hosts[0].run(f"""rm -f /tmp/code; (set +e; ansible-playbook -i {addresses} -e 'old={old} new={new}' play.yml; echo $? >/tmp/code) >/tmp/play 2>&1 </dev/null &""")
        return wait_for("the play", lambda: hosts[0].attempt("cat /tmp/code 2>/dev/null").stdout.strip(), 400, 2), hosts[0].run("cat /tmp/play")

    protect(scene, hosts)
    hosts[0].run("cat >play.yml", input=PLAY)
    code, printed = play("8m", "9m")
    if code != "0" or not all(host.succeeds(f"grep -q 9m {SITE}") for host in hosts):
        raise FalseAlarm(printed)
    code, printed = play("8080", "8081")
    if code == "0" or list(map(serves, hosts)) != [False, True, True] or not re.search(rf"Cause: {SITE} changed.*8081", printed):
        raise Missed(printed)
    return re.search(r'"stdout": "(.*?)", "stdout_lines', printed)[1]


@situation(hosts=THREE[:2], seconds=200)
def odd_one_out(scene, good, odd):
    """One host has had a wrong port since before the setup. Its name, its address and its password differ too."""
    for host, port, password in [(good, "8080", "fig-tree"), (odd, "8081", "yam-root")]:
        put_proxy(host, PROXY.replace("8080;", f"{port};\nproxy_set_header X-Password {password};"))
    scene.protect(all_pass=False)
    message = expect(lambda: scene.problems("It works on web-1", "8081;` here", "8080;` there"), scene.messages)[0]
    shown = message + good.run(f"hearten incident explain {re.search(r'INC-[0-9]+', message)[0]}")
    if re.search("fig-tree|yam-root|X-Host|more difference|--change", shown):
        raise Harm(shown)
    return message
