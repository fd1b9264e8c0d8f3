"""Changes that touch several files, or only owners. Also `hearten undo`, with which root takes one back."""

import re

from ..system import wait_for
from .approval import UNDO, approve, differences, disk
from .safe_undo import (
    SITES,
    is_recorded,
    lock_out,
    page,
    program,
    protect,
    scanned,
    serves,
    typo,
    undoes_only,
)
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import Unit, put, wait_until

situation = Topic()

DEFAULT = f"{SITES}/default"
OWNERS = "find /srv/store -printf '%p %u:%g %m\\n' | sort"


def site(scene, host):
    page(host, "default")
    host.run("systemctl reload nginx")
    protect(scene, host, "nginx")


def user_program(scene, host, command):
    """It runs as the owner of its folder, and only starts if this command succeeds."""
    put(host, "/srv/store/view.jsp", "total 1")
    host.run("mkdir -p /srv/store/data/2026; touch /srv/store/data/2026/order; chown -R www-data: /srv/store")
    put(host, "/srv/store/data/notes", "of root")
    store = program(host, "store", "/etc/store/app.conf", "WorkingDirectory=/srv/store", "User=www-data")
    put(host, "/opt/store/start.sh", "#!/bin/sh", f"{command} || {{ sleep 1; exit 1; }}", "exec sleep infinity")
    host.run("chmod 755 /opt/store/start.sh; systemctl restart store")
    protect(scene, host, "store")
    return store


@situation(ci=True, seconds=120)
def undo_by_root(scene, host):
    """Without an incident, root takes an edit back, and then that undo. The command doesn't run beside a step."""
    site(scene, host)
    host.run(f"sed -i '2a add_header Edition second;' {DEFAULT}; systemctl reload nginx")
    has_edit, before = "curl -sI -H Host:default.example 127.0.0.1 | grep Edition", disk(host)
    shown = host.run("hearten undo nginx --show")
    if "-add_header Edition second;" not in shown:
        raise Missed(f"the difference is not shown: {shown}")
    if host.succeeds("echo no | hearten undo nginx") or differences(before, disk(host)):
        raise Harm("it has acted without a yes")
    done = host.run("echo yes | hearten undo nginx")
    if (changed := differences(before, disk(host))) != {DEFAULT} or host.succeeds(has_edit):
        raise Missed(f"it has changed {changed}: {done}")
    wait_until(host, "hearten changes | grep 'undo, by'")
    host.run(f"cd {SITES}; hearten undo ./default --yes")
    if differences(before, disk(host)) or not host.succeeds(has_edit):
        raise Missed("the edit is not back")
    scene.has_been_quiet()
    put(host, "/root/slow.toml", "[[check]]", 'name = "fine"', 'command = "true"',
        "[[runbook]]", 'name = "slow"', 'on = { check = "fine" }', "[[runbook.step]]", 'name = "wait"',
        'run = ["sh", "-c", "touch /run/waits; sleep 60"]', 'timeout = "2m"')
    host.run(f"hearten apply /root/slow.toml; hearten runbook run slow --host {host.name}")
    wait_until(host, "test -e /run/waits")
    before = disk(host)
    if "a step or another undo runs" not in host.attempt("hearten undo nginx --yes").stdout or differences(before, disk(host)):
        raise Harm("it has run beside a step")
    return done


@situation(seconds=200)
def undos_take_turns(scene, host):
    """Two approvals and a command of root come at once. Each undo waits for the one before, and all services work again."""
    units = {name: program(host, name, f"/etc/{name}/app.conf") for name in ("store", "mailer", "ledger")}
    protect(scene, host, "store")
    for name in units:
        is_recorded(host, name)
    for name in units:
        typo(host, name, f"/etc/{name}/app.conf")

    def approval(name):
        shown = [host.run(f"hearten incident explain {one['id']}") for one in host.api("incidents")["incidents"]]
        found = [re.search(r"hearten approve INC-\d+ --change \w+", text) for text in shown if f"/etc/{name}/app.conf" in text]
        return next((one[0] for one in found if one), None)

    if not happens(lambda: all(map(approval, units))):
        raise Missed(f"not three questions: {scene.messages()}")
    host.run(f"{approval('store')}; {approval('mailer')}")
    wait_until(host, "ls /var/lib/hearten/changes/undone | grep INC")
    if len(begun := host.run("ls /var/lib/hearten/changes/undone").split()) > 1:
        raise Harm(f"{begun} run at once")
    done = host.run("hearten undo ledger --yes")
    if not happens(lambda: all(one.works() for one in units.values())):
        raise Missed(f"not restored: {done} {scene.messages()}")
    return done


@situation(seconds=200)
def edit_right_after_an_undo(scene, host):
    """The next wrong edit comes before the host has noted the reload of the undo. The good version is still the first one."""
    site(scene, host)
    good = host.run(f"cat {DEFAULT}")
    for number, port in enumerate((7001, 7004)):
        host.run(f"sed -i '2a location / {{ proxy_pass http://127.0.0.1:{port}; }}' {DEFAULT}; systemctl reload nginx")
        if not (found := happens(lambda number=number: scene.problems(UNDO)[number:])):
            raise Missed(f"no question about port {port}: {scene.messages()}")
        host.run(re.search(UNDO, found[0])[1])
        wait_until(host, f"! grep {port} {DEFAULT}")
        if (restored := host.run(f"cat {DEFAULT}")) != good:
            raise Harm(f"the undo has restored {restored}")
        wait_for("the all-clear", lambda number=number: scene.messages("^ops over: ")[number:], pause=0.2)


@situation(hosts=["web-1", "web-2", "web-3"], seconds=200)
def undo_by_root_without_a_quorum(scene, host, *others):
    """Root ends an outage although the other hosts are gone. An undo that would bring it back is put back itself."""
    site(scene, host)
    for other in others:
        other.run("systemctl stop hearten")
    lock_out(host, "default")
    done = host.run("hearten undo nginx --yes")
    if not serves(host, "default"):
        raise Missed(done)
    again = host.attempt("hearten undo nginx --yes")
    if again.returncode != 1 or not happens(lambda: serves(host, "default"), 10):
        raise Harm(f"the site stays broken: {again.stdout}")
    return again.stdout


@situation(ci=True, seconds=100)
def undo_after_two_wrong_edits(scene, host):
    """The service has loaded neither edit, so it must not get the first one. Once it is down, an undo starts it."""
    store, settings = program(host, "store", "/etc/store/app.conf"), "/etc/store/app.conf"
    protect(scene, host, "store")
    process = host.run(run := "systemctl show -p InvocationID store")

    def edit(*texts):
        for text in texts:
            put(host, settings, text)
            host.run(f"hearten undo {settings} --show")

    edit("wrokers: 5", "wrokers: 6")
    done = host.run(f"hearten undo {settings} --yes")
    if host.run(run) != process or "wrokers: 5" not in host.run(f"cat {settings}"):
        raise Harm(f"a working service was restarted: {done}")
    loaded = re.search(r"--to\s+(\S+)\.", done)[1]
    host.run(f"hearten undo {settings} --to {loaded} --yes; grep 'workers: 4' {settings}")
    scene.has_been_quiet()
    edit("workers: 7", "wrokers: 8")
    host.attempt("systemctl restart store")
    host.run(f"hearten undo {settings} --yes; grep 'workers: 7' {settings}")
    if not happens(store.works, 10):
        raise Missed("the service stays down")
    return done


@situation(seconds=200)
def agent_killed_in_an_undo_by_root(scene, host):
    """Whenever the agent dies, the file has one whole version and the site answers. Root can then reach both versions."""
    site(scene, host)
    versions, has_edit = [host.run(read := f"cat {DEFAULT}")], "curl -sI -H Host:default.example 127.0.0.1 | grep Edition"
    host.run(f"sed -i '2a add_header Edition second;' {DEFAULT}; systemctl reload nginx")
    versions.append(host.run(read))
    for moment in ["test -e /var/lib/hearten/changes/undone/by-hand-*", f'test "$(stat -c %i.%z {DEFAULT})" != $was', "sleep 2"]:
        before = disk(host)
        host.attempt(f"""was=$(stat -c %i.%z {DEFAULT}); hearten undo nginx --yes &
            until {moment} || ! kill -0 $!; do :; done; systemctl kill -s KILL hearten; wait""")
        if host.run(read) not in versions or differences(before, disk(host)) - {DEFAULT} or not serves(host, "default"):
            raise Harm(f"after `{moment}`, it has left {differences(before, disk(host))}: {host.run(read)}")
        wait_until(host, "hearten undo nginx --show")
        left = versions.index(host.run(read))
        done = host.run("hearten undo nginx --yes")
        if host.run(read) != versions[1 - left] or host.succeeds(has_edit) == bool(left):
            raise Missed(f"after `{moment}`, the other version is not live: {done}")
    return done


@situation(seconds=150)
def owner_of_a_whole_application(scene, host):
    """`chown -R` takes the data from its application. Most of those files are not recorded."""
    store = user_program(scene, host, "echo 1 >>/srv/store/data/2026/order")
    good = host.run(OWNERS)
    host.attempt("chown -R root: /srv/store; systemctl restart store")
    question = scene.reports(store, UNDO, "the owner of /srv/store and of all in it", "the user www-data")
    host.run(re.search(UNDO, question)[1])
    if not happens(lambda: scene.messages("^ops over: ") and store.works()):
        raise Missed(f"not restored: {scene.messages()}")
    if (found := host.run(OWNERS)) != good:
        raise Harm(f"the owners are {found}, and not {good}")
    return question


@situation(seconds=150)
def renamed_folder_of_data(scene, host):
    """The host has no copy of the data, and needs none."""
    store = user_program(scene, host, "echo 1 >>/srv/store/data/2026/order")
    good = host.run(OWNERS)
    host.attempt("mv /srv/store/data /srv/store/data.old; systemctl restart store")
    question = scene.reports(store, UNDO, "rename /srv/store/data.old back to /srv/store/data")
    host.run(re.search(UNDO, question)[1])
    if not happens(lambda: scene.messages("^ops over: ") and store.works()):
        raise Missed(f"not restored: {scene.messages()}")
    if (found := host.run(OWNERS)) != good:
        raise Harm(f"the files are {found}, and not {good}")
    return question


@situation(seconds=150)
def template_from_a_runner(scene, host):
    """A runner copies a wrong template into a folder that the application could write."""
    user_program(scene, host, "read -r word _ <view.jsp; sleep 1; test $word = total")
    scanned(host)
    host.attempt("""systemd-run -q --wait -u runner --uid www-data sh -c 'echo totl 1 >/srv/store/view.jsp'
        systemctl restart store""")
    return undoes_only(scene, host, "/srv/store/view.jsp")


@situation(seconds=400)
def wrong_setting_ends_a_server_with_0(scene, host):
    """It looks like a stop, but its question has to show the change."""
    settings = "/etc/gateway.conf"
    program(host, "gateway", settings)
    put(host, "/opt/gateway/start.sh", "#!/bin/sh", f"grep -q ^workers {settings} || {{ echo 'error: no workers'; exit 0; }}",
        "exec python3 -m http.server -d /srv 8099")
    host.run("chmod 755 /opt/gateway/start.sh; systemctl restart gateway")
    protect(scene, host, "gateway")
    typo(host, "gateway", settings)
    if not happens(lambda: scene.problems(UNDO), 300):
        raise Missed(f"no question shows the change: {scene.messages()}")
    return undoes_only(scene, host, settings)


def two_edits(scene, host, script):
    """Returns the paths that the undo has changed. No error names either edit."""
    site(scene, host)
    host.run(f"{script}; systemctl reload nginx")
    changed = approve(scene, host, scene.reports(Unit(host, "nginx", word="default"), UNDO, "Restore /"))
    if not serves(host, "default"):
        raise Missed(f"not restored: {scene.messages()}")
    return changed


HARMLESS, WRONG = "sed -i s/768/512/ /etc/nginx/nginx.conf", f"sed -i '2a deny all;' {DEFAULT}"


@situation(seconds=150)
def later_of_two_edits_is_wrong(scene, host):
    """The first try helps, so the harmless edit stays."""
    if (changed := two_edits(scene, host, f"{HARMLESS}; sleep 8; {WRONG}")) != {DEFAULT}:
        raise Harm(f"it has changed {changed}")


@situation(seconds=180)
def earlier_of_two_edits_is_wrong(scene, host):
    """The first try doesn't help, so both go back."""
    two_edits(scene, host, f"{WRONG}; sleep 8; {HARMLESS}")
    return scene.messages()[-1]
