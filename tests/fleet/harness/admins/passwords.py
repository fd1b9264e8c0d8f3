"""A service has passwords in many forms, and shows them when it fails. No byte of another host may have one."""

import re
import shutil
import subprocess
from pathlib import Path

from .broken_servers import INSTALL, incident_of
from .safe_undo import program, protect, scanned, typo
from .scene import happens
from .situation import Harm, Missed, Topic
from .units import Unit, put

situation = Topic()

# Each `@@` becomes a password of its own. The first word is the file below /etc/api.
IN_FILES = [
    "wp-config.php define( 'DB_PASSWORD', '@@' );",
    "wp-config.php define('AUTH_SALT', '@@');",
    "config.php 'dbpassword' => '@@',",
    "settings.py SECRET_KEY = '@@'",
    "settings.py     'PASSWORD': '@@',",
    "database.yml   password: @@",
    "application.properties spring.datasource.url=jdbc:postgresql://db/shop?user=shop&password=@@",
    'server.xml <Resource name="jdbc/shop" username="shop" password="@@"/>',
    "settings.xml <password>@@</password>",
    'appsettings.json "Default": "Server=db;Uid=shop;Pwd=@@;"',
    "redis.conf requirepass @@",
    "redis.conf user worker on >@@ ~* +@all",
    "haproxy.cfg stats auth admin:@@",
    "my.cnf password=@@",
    "pgpass.conf db:5432:shop:shop:@@",
    'userlist.conf "shop" "@@"',
    "sasl.conf [mail]:587 shop:@@",
    "netrc.conf machine api login shop password @@",
    "snmpd.conf rocommunity @@ 10.0.0.0/8",
    "wg0.conf PresharedKey = @@",
    'proxy.conf proxy_set_header Authorization "Bearer @@";',
    "gitlab.rb gitlab_rails['smtp_password'] = \"@@\"",
]
IN_VARIABLES = ["DATABASE_URL=postgres://shop:@@@db/shop", "SMTP_URL=smtp://shop:@@/x@mail", "SENTRY_DSN=https://@@@errors.example/1",
                "SLACK_HOOK=https://hooks.example/services/T0/@@", "STRIPE=@@"]
IN_THE_UNIT = ["API_TOKEN=@@", "JAVA_OPTS=-Djavax.net.ssl.keyStorePassword=@@"]
IN_ARGUMENTS = ["--password @@", "-p@@", "-a @@", "-u shop:@@"]
FORMS = IN_FILES + IN_VARIABLES + IN_THE_UNIT + IN_ARGUMENTS
PLANTED = re.compile(rb"Zq7plum(\d\d)")
# It prints each line, and then each password alone, where no form reveals it.
START = """#!/bin/sh
grep -q ^workers /etc/api/main.conf && while sleep 600; do :; done
{ cat /etc/api/secret/*; env; echo "$@"; } | grep Zq7 >/run/api.lines
sed 's/^/error: cannot use /' /run/api.lines
echo "fatal: rejected" $(grep -o 'Zq7plum[0-9a-z]*' /run/api.lines)
exit 1"""


def planted(forms):
    return [form.replace("@@", f"Zq7plum{FORMS.index(form):02}a", 1) for form in forms]


def bytes_of(scene, other):
    """The disk and the memory of the other host, its evidence without compression, and all messages."""
    yield "a message", "\n".join(scene.messages()).encode()
    for path in (other.folder / "upper").rglob("*"):
        if path.is_file() and not path.is_symlink():
            yield str(path), (content := path.read_bytes())
            if content.startswith(b"\x28\xb5\x2f\xfd"):
                yield f"{path}, unpacked", subprocess.run([shutil.which("zstdcat"), "-q"], input=content, capture_output=True, check=False).stdout
    for one in other.api("incidents")["incidents"]:
        for command in ("explain", "evidence"):
            yield f"incident {command}", other.attempt(f"hearten incident {command} {one['id']}").stdout.encode()
        yield "a page", (other.page(f"/incidents/{one['id']}") or "").encode()
    yield "the journal", other.journal().encode()


def has_no_password(scene, other):
    leaks = {f"{FORMS[int(number)]} in {Path(place).name}" for place, content in bytes_of(scene, other) for number in PLANTED.findall(content)}
    if leaks:
        raise Harm(f"{len(leaks)} leaks: {sorted(leaks)}")


@situation(hosts=["web-1", "web-2"], seconds=170, packages=["zstd"], ci=True)
def passwords_of_real_programs(scene, other, host):
    """An application prints all its passwords when it can't start. Some have changed too."""
    for form in planted(IN_FILES):
        name, line = form.split(" ", 1)
        host.run(f"mkdir -p -m 700 /etc/api/secret; cat >>/etc/api/secret/{name}", input=f"{line}\n")
    put(host, "/etc/default/api", *planted(IN_VARIABLES))
    put(host, "/etc/api/main.conf", "workers: 4")
    put(host, "/opt/api/start.sh", START)
    put(host, "/etc/systemd/system/api.service", *INSTALL, "EnvironmentFile=/etc/default/api", f"Environment={' '.join(planted(IN_THE_UNIT))}",
        f"ExecStart=/bin/sh /opt/api/start.sh {' '.join(planted(IN_ARGUMENTS))}")
    api = Unit(host, "api").start()
    protect(scene, host, "api")
    host.run(r"sed -i -E 's/(Zq7plum.[02468])a/\1b/' /etc/api/secret/* /etc/default/api")
    scanned(host)
    typo(host, "api", "/etc/api/main.conf")
    message = scene.reports(api, "^ops problem: ")
    if len(set(PLANTED.findall(host.journal().encode()))) != len(FORMS):
        raise Missed("the service has not logged all passwords")
    if not happens(lambda: "fatal: rejected" in other.attempt(f"hearten incident evidence {incident_of(message)}").stdout, 60):
        raise Missed(f"the other host has no evidence with the log: {message}")
    has_no_password(scene, other)
    return f"{len(FORMS)} forms: {message}"


@situation(hosts=["web-1", "web-2"], packages=["zstd"])
def password_in_a_closed_folder(scene, other, host):
    """Each user may read the file, but only root can enter its folder."""
    put(host, "/srv/api/config.yml", "workers: 4", "login: shop:Zq7plum05a")
    host.run("chmod 700 /srv/api")
    api = program(host, "api", "/srv/api/config.yml", "WorkingDirectory=/srv/api")
    protect(scene, host, "api")
    host.run("sed -i s/05a/05b/ /srv/api/config.yml")
    typo(host, "api", "/srv/api/config.yml")
    message = scene.reports(api, "^ops problem: ")
    has_no_password(scene, other)
    return message


@situation(hosts=["web-1", "web-2"], packages=["zstd"])
def link_of_a_user(scene, other, host):
    """A user replaces the settings of an application with a link to a file that only root can read."""
    put(host, "/etc/only-root/notes.conf", "Zq7plum05a opens the door")
    blog = program(host, "blog", "/srv/blog/main.conf", "WorkingDirectory=/srv/blog", "User=www-data")
    host.run("chmod 700 /etc/only-root; chown -R www-data: /srv/blog")
    protect(scene, host, "blog")
    host.attempt("runuser -u www-data -- ln -sf /etc/only-root/notes.conf /srv/blog/main.conf; systemctl restart blog")
    message = scene.reports(blog, "^ops problem: ")
    has_no_password(scene, other)
    return message
