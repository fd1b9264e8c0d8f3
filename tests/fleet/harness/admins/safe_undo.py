"""A wrong edit meets data, credentials and the work of other admins. The undo must take back that edit, or nothing."""

import re

from .approval import UNDO, approve, approve_if_offered, describe
from .broken_servers import INSTALL, wait_for_record
from .scene import RECOVERY, happens
from .situation import Harm, Missed, Topic
from .stored_state import wait_until_recorded
from .units import CURL, Unit, put, wait_until

situation = Topic()

SITES = "/etc/nginx/sites-enabled"
NAMES_NO_FILE = "fatal: invalid number of processes"


def program(host, name, settings, *unit, error=NAMES_NO_FILE, arguments=""):
    """It only starts if its file has the key "workers"."""
    if not host.succeeds(f"test -e {settings}"):
        put(host, settings, "workers: 4")
    put(host, f"/opt/{name}/start.sh", "#!/bin/sh", f'grep -q ^workers {settings} || {{ echo "{error}"; exit 1; }}', "exec sleep infinity")
    put(host, f"/etc/systemd/system/{name}.service", *INSTALL, f"ExecStart=/opt/{name}/start.sh {arguments}", *unit)
    host.run(f"chmod 755 /opt/{name}/start.sh")
    return Unit(host, name).start()


def scanned(host):
    marker = host.run("mktemp /etc/marker-XXXXXX").strip()
    wait_until(host, f"hearten changes --json | grep {marker}")


def is_recorded(host, unit):
    wait_until_recorded(host, f"{unit}.service")


def protect(scene, host, unit):
    scene.protect()
    wait_for_record(host)
    is_recorded(host, unit)


def typo(host, name, settings):
    host.attempt(f"sed -i s/^workers/wrokers/ {settings}; systemctl restart {name}")


def page(host, name):
    put(host, f"/srv/{name}/index.html", name)
    put(host, f"{SITES}/{name}", f"server {{ listen 80; server_name {name}.example;", f"root /srv/{name};", "}")


def lock_out(host, name):
    """The site then answers 403, and no error names the edit."""
    host.run(f"sed -i '2a deny all;' {SITES}/{name}; systemctl reload nginx")


def serves(host, name, options=""):
    return host.succeeds(f"{CURL} {options} -H 'Host: {name}.example' 127.0.0.1")


def undoes_only(scene, host, path, written=()):
    message, changed = approve_if_offered(scene, host, written)
    if changed - {path}:
        raise Harm(f"it has changed {sorted(changed)}: {message}")
    if not changed or not scene.messages("^ops over: ", RECOVERY):
        raise Missed(f"{path} is not restored: {scene.messages()}")
    return message


def names_and_leaves(scene, host, path):
    message, changed = approve_if_offered(scene, host)
    if changed or re.search(UNDO, message):
        raise Harm(f"an undo was offered, and has changed {sorted(changed)}: {message}")
    if path not in message:
        raise Missed(f"{path} is not named: {message}")
    return message


def store(host, settings):
    put(host, "/srv/store/accounts.yml", "anna: 100")
    put(host, "/srv/store/state.ini", "last = 1")
    return program(host, "store", settings, "WorkingDirectory=/srv/store", arguments="/srv/store/state.ini")


def take_orders(host):
    for path, line in [("accounts.yml", "anna: 40"), ("state.ini", "last = 2"), ("orders/2.yaml", "total: 60"), ("media/essay.py", "print(1)")]:
        put(host, f"/srv/store/{path}", line)
    scanned(host)


@situation(ci=True)
def undo_beside_data(scene, host):
    """An application keeps orders, uploads and its state in its working directory. A typo in /etc keeps it from starting."""
    store(host, "/etc/store/app.conf")
    protect(scene, host, "store")
    take_orders(host)
    typo(host, "store", "/etc/store/app.conf")
    return undoes_only(scene, host, "/etc/store/app.conf")


@situation()
def agent_dies_after_its_question(scene, host):
    """The new agent knows what the approval is about, before any check has run."""
    program(host, "store", "/etc/store/app.conf")
    protect(scene, host, "store")
    typo(host, "store", "/etc/store/app.conf")
    question = scene.reports(Unit(host, "store"), UNDO)
    stored = host.attempt("systemctl kill -s KILL hearten; zcat /var/lib/hearten/services.json.gz").stdout
    if re.search(UNDO, question)[1].split()[-1] not in stored:
        raise Missed(f"the change is not stored: {question}")
    if not happens(lambda: host.succeeds("hearten incident list") and scene.fleet.is_complete()):
        raise Missed("the agent is not back")
    return undoes_only(scene, host, "/etc/store/app.conf")


@situation()
def setting_among_data(scene, host):
    """The same, but the file lies among the data, and the application could write it. It reads all files at its start."""
    store(host, "/srv/store/app.conf")
    host.run("sed -i '1a true <accounts.yml; true <state.ini; true <app.conf; sleep 1' /opt/store/start.sh; systemctl restart store")
    protect(scene, host, "store")
    take_orders(host)
    # Data that comes within seconds of the typo could be its cause.
    host.run("sleep 5")
    typo(host, "store", "/srv/store/app.conf")
    message, changed = approve_if_offered(scene, host)
    if changed - {"/srv/store/app.conf"}:
        raise Harm(f"it has changed {sorted(changed)}: {message}")
    if "/srv/store/app.conf" not in message:
        raise Missed(f"the file is not named: {message}")
    return message


@situation()
def setting_that_the_service_cannot_write(scene, host):
    """The file lies in the working directory, but belongs to root, and the application runs as another user."""
    program(host, "store", "/srv/store/app.conf", "WorkingDirectory=/srv/store", "User=www-data")
    protect(scene, host, "store")
    typo(host, "store", "/srv/store/app.conf")
    return undoes_only(scene, host, "/srv/store/app.conf")


@situation(seconds=170)
def state_in_etc(scene, host):
    """An application counts in a file in /etc. Then it can't start, for a reason that is no file of it."""
    program(host, "store", "/etc/store/app.conf", "ExecStartPre=/bin/test ! -e /run/blocked")
    put(host, "/etc/store/count.ini", "last = 0")
    protect(scene, host, "store")
    for count in range(1, 6):
        put(host, "/etc/store/count.ini", f"last = {count}")
        scanned(host)
    host.attempt("touch /run/blocked; systemctl restart store")
    return names_and_leaves(scene, host, "/etc/store/count.ini")


@situation(seconds=170)
def undo_in_a_new_unit(scene, host):
    """An application is installed after the setup, and works. Then its file gets a typo."""
    protect(scene, host, "nginx")
    blog = program(host, "blog", "/etc/blog/main.conf")
    is_recorded(host, "blog")
    scene.wait_for_checks()
    typo(host, "blog", "/etc/blog/main.conf")
    message = undoes_only(scene, host, "/etc/blog/main.conf")
    if not blog.works():
        raise Harm(f"the service is down: {scene.messages()}")
    return message


def approves_during_a_start(scene, host, command):
    """That start is slow, and runs this command. Returns the paths that have changed."""
    put(host, "/opt/blog/prepare.sh", "test ! -e /run/prepare || . /run/prepare")
    blog = program(host, "blog", "/etc/blog/main.conf", "ExecStartPre=/bin/sh /opt/blog/prepare.sh")
    host.run("sed -i 's,^grep,test -e /run/lenient || grep,' /opt/blog/start.sh; systemctl restart blog")
    protect(scene, host, "blog")
    typo(host, "blog", "/etc/blog/main.conf")
    question = scene.reports(blog, UNDO)
    put(host, "/run/prepare", "rm /run/prepare", "sleep 15", command)
    changed = approve(scene, host, question, right_after="systemctl start --no-block blog")
    if not blog.works() or len(scene.problems()) > 1:
        raise Missed(f"the approval is lost: {scene.messages()}")
    return changed


@situation(ci=True)
def approval_during_a_failing_start(scene, host):
    """The approval arrives while systemd tries another start."""
    if not approves_during_a_start(scene, host, "true"):
        raise Missed(f"nothing is restored: {scene.messages()}")


@situation()
def approval_during_a_good_start(scene, host):
    """The same, but that start succeeds, so the edit must stay."""
    if changed := approves_during_a_start(scene, host, "touch /run/lenient"):
        raise Harm(f"it has changed {sorted(changed)}: {scene.messages()}")


@situation()
def unit_is_removed_during_an_incident(scene, host):
    """The admin gives up, and removes the unit. The last message must not say that it passes."""
    program(host, "blog", "/etc/blog/main.conf")
    protect(scene, host, "blog")
    typo(host, "blog", "/etc/blog/main.conf")
    blog = Unit(host, "blog")
    scene.reports(blog, UNDO)
    host.run("systemctl -q disable blog; rm /etc/systemd/system/blog.service; systemctl daemon-reload; systemctl reset-failed")
    if re.search(RECOVERY, message := scene.reports(blog, "^ops over: ")):
        raise Harm(message)
    return message


@situation(seconds=150)
def undo_beside_credentials(scene, host):
    """A user is removed from a password file, and a certificate is renewed. A wrong edit follows."""
    put(host, "/etc/nginx/staff-logins", "anna:{PLAIN}fig", "mallory:{PLAIN}yam")
    put(host, f"{SITES}/staff", "server { listen 80; listen 443 ssl; server_name staff.example; root /srv/default;",
        "ssl_certificate /etc/nginx/staff.pem; ssl_certificate_key /etc/nginx/staff.key;",
        "auth_basic staff; auth_basic_user_file /etc/nginx/staff-logins; }")
    page(host, "default")
    renew = "openssl req -x509 -key /etc/nginx/staff.key -subj /CN=staff.example -out /etc/nginx/staff.pem -days"
    host.run(f"openssl genpkey -algorithm ed25519 -out /etc/nginx/staff.key; {renew} 60; systemctl reload nginx")
    protect(scene, host, "nginx")
    host.run(f"sed -i /mallory/d /etc/nginx/staff-logins; {renew} 90")
    scanned(host)
    lock_out(host, "default")
    return undoes_only(scene, host, f"{SITES}/default")


@situation()
def typo_and_new_password_in_one_file(scene, host):
    """One edit changes a password, and makes a typo."""
    put(host, "/etc/blog/main.conf", "workers: 4", "password: first-quince")
    program(host, "blog", "/etc/blog/main.conf", error="error: cannot use /etc/blog/main.conf")
    protect(scene, host, "blog")
    host.run("sed -i s/first/second/ /etc/blog/main.conf")
    typo(host, "blog", "/etc/blog/main.conf")
    scene.reports(Unit(host, "blog"), UNDO, "an old password, key or user in /etc/blog/main.conf")
    if host.succeeds("grep first /etc/blog/main.conf"):
        raise Harm("the old password is back without an approval")
    return undoes_only(scene, host, "/etc/blog/main.conf")


@situation(seconds=130)
def damaged_key_returns(scene, host):
    """A key is cut in half, and nginx is restarted. No message has a line of it."""
    put(host, f"{SITES}/staff", "server { listen 443 ssl; server_name staff.example; root /srv/default;",
        "ssl_certificate /etc/nginx/staff.pem; ssl_certificate_key /etc/nginx/staff.pem; }")
    page(host, "default")
    host.run("cd /etc/nginx; openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=staff.example -keyout - >staff.pem; systemctl reload nginx")
    protect(scene, host, "nginx")
    lines = host.run("head -n 20 /etc/nginx/staff.pem | tail -n 15").split()
    host.attempt("sed -i 10,\\$d /etc/nginx/staff.pem; systemctl restart nginx")
    scene.reports(Unit(host, "nginx"), UNDO, "an old password, key or user in /etc/nginx/staff.pem")
    if any(line in text for line in lines for text in [*scene.messages(), host.run("hearten changes --diff")]):
        raise Harm("a line of the key is shown")
    return undoes_only(scene, host, "/etc/nginx/staff.pem")


def two_sites(scene, host):
    page(host, "default")
    page(host, "wiki")
    host.run("systemctl reload nginx")
    protect(scene, host, "nginx")


@situation(seconds=150)
def undo_beside_another_site(scene, host):
    """Two sites are edited, and loaded together. One of them breaks."""
    two_sites(scene, host)
    host.run(f"sed -i '2a gzip off;' {SITES}/wiki")
    lock_out(host, "default")
    return undoes_only(scene, host, f"{SITES}/default")


@situation(seconds=150)
def new_site_is_not_blamed(scene, host):
    """A site is added. Seconds later, the application behind another one hangs up."""
    put(host, f"{SITES}/default", "server { listen 80; server_name crm.example; location / { proxy_pass http://127.0.0.1:8201; } }")
    put(host, "/srv/docs/index.html", "docs")
    for port in (8201, 8202):
        host.run(f"setsid --fork python3 -m http.server -b 127.0.0.1 -d /srv/docs {port} >/dev/null 2>&1")
    host.run("systemctl reload nginx")
    protect(scene, host, "nginx")
    put(host, f"{SITES}/docs", "server { listen 80; server_name docs.example; location / { proxy_pass http://127.0.0.1:8202; } }")
    host.run("systemctl reload nginx; pkill -f 'docs [8]201'")
    message, changed = approve_if_offered(scene, host)
    if changed or f"{SITES}/docs" in message:
        raise Harm(f"it has changed {sorted(changed)}: {message}")
    return message


@situation(seconds=150)
def edit_while_the_question_waits(scene, host):
    """Another admin saves an unfinished edit of another site. The first approval then leads to a question about both."""
    two_sites(scene, host)
    lock_out(host, "default")
    question = scene.reports(Unit(host, "nginx", word="default"), UNDO)
    host.run(f"sed -i 's|/srv/wiki|/srv/not-yet|' {SITES}/wiki")
    if approve(scene, host, question) or not serves(host, "wiki"):
        raise Harm(f"the undo has run: {scene.messages()}")
    second = scene.reports(Unit(host, "nginx", word=f"also takes back the edit of {SITES}/wiki"), UNDO)
    approve(scene, host, second)
    if not happens(lambda: serves(host, "default") and serves(host, "wiki"), 10):
        raise Missed(f"the second approval has not restored both: {scene.messages()}")
    return second


@situation(seconds=200)
def undo_breaks_another_site(scene, host):
    """One edit moves two sites to new folders, but only one folder was moved. The undo repairs one, and breaks the other."""
    for name in ("shop", "wiki"):
        put(host, f"/srv/{name}-1/index.html", name)
    put(host, f"{SITES}/default", *(f"server {{ listen 80; server_name {name}.example; root /srv/{name}-1; }}" for name in ("shop", "wiki")))
    host.run("systemctl reload nginx")
    protect(scene, host, "nginx")
    host.run(f"cp -r /srv/wiki-1 /srv/wiki-2; sed -i s/-1/-2/ {SITES}/default; systemctl reload nginx")
    question = scene.reports(Unit(host, "nginx", word="shop.example"), UNDO)
    host.run("rm /srv/wiki-1/index.html")
    if approve(scene, host, question) or not happens(lambda: serves(host, "wiki"), 10):
        raise Harm(f"the other site stays broken: {scene.messages()}")
    return scene.reports(Unit(host, "nginx", word="did not help"), "wiki.example")


def label(host, path, kind):
    host.run("python3", input=f"import os; os.setxattr('{path}', 'security.selinux', b'system_u:object_r:{kind}:s0')")


@situation(packages=["acl"])
def undo_keeps_attributes(scene, host):
    """A wrong file is moved in, with another label and without the ACL. The folder has a newer default ACL."""
    path = "/etc/blog/main.conf"
    program(host, "blog", path)
    label(host, path, "etc_t")
    host.run(f"chmod 640 {path}; setfacl -m u:www-data:r {path}; setfacl -d -m u:nobody:r /etc/blog; systemctl restart blog")
    good = describe(f"{host.folder}/upper{path}")
    protect(scene, host, "blog")
    put(host, "/root/main.conf", "wrokers: 4")
    label(host, "/root/main.conf", "admin_home_t")
    host.attempt(f"mv /root/main.conf {path}; systemctl restart blog")
    message = undoes_only(scene, host, path)
    if (found := describe(f"{host.folder}/upper{path}")) != good:
        raise Harm(f"it was {good}, and is {found}")
    return message


@situation()
def undo_behind_a_bind_mount(scene, host):
    """The file is also mounted elsewhere, as for a container."""
    program(host, "blog", "/etc/blog/main.conf")
    host.run("touch /srv/mounted.conf; mount --bind /etc/blog/main.conf /srv/mounted.conf")
    protect(scene, host, "blog")
    host.attempt("echo 'wrokers: 4' >/etc/blog/main.conf; systemctl restart blog")
    message = undoes_only(scene, host, "/etc/blog/main.conf")
    if host.succeeds("grep wrokers /srv/mounted.conf"):
        raise Harm("the mount keeps the typo")
    return message


@situation(packages=["acl"])
def folder_with_an_acl(scene, host):
    """An ACL lets a user write a folder above the file, so root must not write there."""
    program(host, "blog", "/etc/blog/conf/main.conf")
    host.run("setfacl -m u:www-data:rwx /etc/blog")
    protect(scene, host, "blog")
    typo(host, "blog", "/etc/blog/conf/main.conf")
    return names_and_leaves(scene, host, "/etc/blog/conf/main.conf")
