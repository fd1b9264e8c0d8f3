"""Deploys and the way back from them, the authors of changes, and the causes without a change."""

import json
import re

from ..play import reboot
from ..system import run
from .approval import UNDO, approve, differences, disk, disk_at, explained
from .broken_servers import keep_visiting, wait_for_record
from .databases import AS_POSTGRES, mariadb
from .scene import happens
from .situation import Harm, Missed, Topic
from .stored_state import wait_until_recorded
from .units import CURL, Unit, nginx, php_unit, put, wait_until

situation = Topic()

VISIT = f"{CURL} 127.0.0.1/"
APPLICATION = """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(500 if os.path.exists("/run/work") and os.system("sh /run/work") else 200)
        self.end_headers()
http.server.ThreadingHTTPServer(("127.0.0.1", 7000), Handler).serve_forever()"""
COMMIT = "git add -A; git -c user.name=Dev -c user.email=dev@example commit -qm"


def as_deployer(host, script):
    return host.run("runuser -u deploy -- sh -e", input=f"cd /srv/store; umask 022; {script}")


def store(host, folder, install):
    """An application behind nginx, whose user can write its code."""
    host.run("useradd deploy; install -d -o deploy /srv/store")
    put(host, "/opt/app.py", APPLICATION)
    as_deployer(host, install)
    put(host, "/etc/systemd/system/store.service", "[Install]", "WantedBy=multi-user.target", "[Service]", "User=deploy",
        f"WorkingDirectory={folder}", "ExecStart=/usr/bin/python3 -B -m app", "Restart=always", "RestartSec=2")
    Unit(host, "store").start()
    nginx(host, "location / { proxy_pass http://127.0.0.1:7000; }", "127.0.0.1/")


def protect(scene, host, service="store.service"):
    scene.protect()
    keep_visiting(host, VISIT)
    wait_until_recorded(host, service)
    wait_for_record(host)
    scene.has_been_quiet()


def names(scene, cause):
    if not (found := happens(scene.problems)) or not re.search(cause, found[0].split(": ", 1)[1][:200]):
        raise Missed(f"not {cause}: {scene.messages()}")
    return found[0]


def goes_back(scene, host, cause, may_change):
    """One approval must bring the site back, and change only the paths that fit this pattern."""
    message = names(scene, cause)
    if not (question := re.search(UNDO, message)) or not re.search("(Data|Volumes) and migrations stay", explained(host, message)):
        raise Missed(f"no offer: {message}")
    before = disk_at(message, host)
    host.run(question[1])
    if not happens(lambda: scene.messages("^ops over: ") and host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    if others := [path for path in differences(before, disk(host)) if not re.fullmatch(may_change, path)]:
        raise Harm(f"it has changed {others}")
    return message


@situation(ci=True, seconds=130)
def deploy_by_link(scene, host):
    """A user moves the link to a broken release. The message, the listing and the page name the deploy and its author."""
    store(host, "/srv/store/current", "mkdir -p releases/41; cp /opt/app.py releases/41; ln -s releases/41 current")
    protect(scene, host)
    # The author of a process that ends at once may stay unknown.
    as_deployer(host, """mkdir releases/42; echo import leftpad >releases/42/app.py; ln -s releases/42 next
        perl -e 'rename "next", "current"; sleep 1'""")
    host.run("systemctl restart store")
    message = goes_back(scene, host, "Deploy .* before, by the user deploy: release 41 → 42", "/srv/store/current")
    title = "deploy, by the user deploy: release 41 → 42"
    events = json.loads(host.run("hearten changes --json"))["events"]
    if not any(title in one["title"] for one in events) or not happens(lambda: title in (host.page(f"/hosts/{host.name}") or "")):
        raise Missed(f"the timeline lacks the deploy: {events}")
    return f"{message}\n{host.run('hearten changes')}"


@situation(packages=["btrfs-progs"], seconds=130, on_request=True)
def deploy_on_a_subvolume(scene, host):
    """The same on a subvolume of btrfs, which needs Linux 6.8 and a loop device."""
    image, folder = host.folder / "btrfs", host.folder / "root/srv"
    run("sh", "-ec", f"truncate -s 200M {image}; mkfs.btrfs -q {image}; mount {image} {folder}; btrfs subvolume create {folder}/store")
    reboot(host)
    host.run("stat -f /srv/store | grep btrfs")
    return deploy_by_link(scene, host)


@situation(ci=True, packages=["git"], seconds=130)
def deploy_by_git(scene, host):
    """A commit breaks the application. No hook may run, and an upload must stay."""
    store(host, "/srv/store", f"git init -qb main; cp /opt/app.py .; {COMMIT} first; git clone -q . /tmp/origin")
    protect(scene, host)
    as_deployer(host, f"""(cd /tmp/origin; sed -i '1i import leftpad' app.py; {COMMIT} 'Pad the prices'); git pull -q /tmp/origin main
        echo photo >upload; echo touch /srv/store/ran >.git/hooks/post-checkout; chmod +x .git/hooks/post-checkout""")
    host.run("systemctl restart store")
    message = goes_back(scene, host, r'deploy: commit \w+ → \w+ "Pad the prices" in /srv/store, with app.py', r"/srv/store/(app.py|\.git/.*)")
    if wrong := host.run("find /srv/store ! -user deploy -o ! -perm -o=r"):
        raise Harm(f"these have another owner or mode: {wrong}")
    if "Pad the prices" not in as_deployer(host, "git log --branches"):
        raise Harm("the undone commit is on no branch")
    as_deployer(host, f"(cd /tmp/origin; sed -i 1d app.py; {COMMIT} Fix); git pull -q /tmp/origin main; grep photo upload")
    return message


def declines(scene, host, path):
    """The approval must change nothing, because this file has got another password. A second question says so."""
    if approve(scene, host, names(scene, "→")) or host.succeeds(VISIT):
        raise Harm(f"the earlier password is back: {scene.messages()}")
    if not (found := scene.messages(f"{path} may have got another password")):
        raise Missed(f"no reason: {scene.messages()}")
    if not (second := happens(lambda: scene.messages(UNDO, f"an old password, key or user in {path}"))):
        raise Missed(f"no second question: {found}")
    host.run(re.search(UNDO, second[0])[1])
    wait_until(host, VISIT)
    return second[0]


@situation(seconds=130)
def deploy_without_a_way_back(scene, host):
    """The earlier release is gone, and systemd gives up on the broken one. Neither an undo nor a start can help."""
    put(host, "/etc/systemd/system/store.service.d/fast.conf", "[Unit]", "StartLimitIntervalSec=300", "[Service]", "RestartSec=100ms")
    store(host, "/srv/store/current", "mkdir -p releases/41; cp /opt/app.py releases/41; ln -s releases/41 current")
    protect(scene, host)
    as_deployer(host, "mkdir releases/42; echo import leftpad >releases/42/app.py; ln -sfn releases/42 current; rm -r releases/41")
    host.run("systemctl restart store")
    if "hearten approve" in (message := names(scene, "release 41 → 42")):
        raise Missed(f"a useless offer: {message}")
    return message


@situation(seconds=130)
def deploy_that_fails_its_socket(scene, host):
    """A broken deploy uses up the starts of a service, so its socket fails too. The undo must bring both back."""
    store(host, "/srv/store/current", "mkdir -p releases/41; cp /opt/app.py releases/41; ln -s releases/41 current")
    as_deployer(host, """sed -i '$d' current/app.py; echo 'import socket
server = http.server.ThreadingHTTPServer(None, Handler, False)
server.socket = socket.socket(fileno=3) if "LISTEN_FDS" in os.environ else socket.create_server(("127.0.0.1", 7001))
server.serve_forever()' >>current/app.py""")
    put(host, "/etc/systemd/system/store.socket", "[Socket]", "ListenStream=127.0.0.1:7000")
    put(host, "/etc/systemd/system/store.service.d/limit.conf", "[Unit]", "StartLimitIntervalSec=60", "StartLimitBurst=4")
    host.run("systemctl stop store; systemctl daemon-reload; systemctl start store.socket store")
    protect(scene, host)
    as_deployer(host, "mkdir releases/42; echo import leftpad >releases/42/app.py; ln -sfn releases/42 current")
    host.attempt("systemctl restart store")
    wait_until(host, "systemctl -q is-failed store.socket")
    host.run(re.search(UNDO, message := scene.reports(Unit(host, "store"), UNDO))[1])
    if not happens(lambda: host.succeeds(VISIT), 60):
        raise Missed(f"not restored: {scene.messages()}")
    return message


@situation(seconds=200)
def change_that_is_taken_back_by_hand(scene, host):
    """nginx has lost the folder of its logs, and crashes. No start is offered, but one follows when the folder is back."""
    nginx(host, "listen 80;")
    protect(scene, host, "nginx.service")
    host.run("mv /var/log/nginx /var/log/old; sleep 3; systemctl kill -s KILL nginx")
    if "anyway" in (message := names(scene, "/var/log/nginx.* was removed")):
        raise Missed(f"a useless offer: {message}")
    host.run("mv /var/log/old /var/log/nginx")
    if not happens(lambda: host.succeeds("systemctl is-active nginx")):
        raise Missed(f"it stays down: {scene.messages()}")
    return message


@situation(hosts=["db-1"], seconds=130)
def change_that_keeps_a_database_down(scene, host):
    """Redis has lost the folder of its log, and crashes. Its start fails, so no other is offered or promised."""
    put(host, "/etc/systemd/system/redis-server.service.d/once.conf", "[Service]", "Restart=no")
    host.run("systemctl daemon-reload; systemctl restart redis-server")
    protect(scene, host, "redis-server.service")
    host.run("mv /var/log/redis /var/log/old; sleep 3; systemctl kill -s KILL redis-server")
    if re.search("anyway|tried again", message := names(scene, "/var/log/redis.* was removed")):
        raise Missed(f"a useless offer: {message}")
    return message


@situation(seconds=130)
def change_without_a_way_back(scene, host):
    """A certificate is damaged, and the restart fails. The undo leaves certificates alone, and a start can't help."""
    host.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=localhost -days 90 -keyout /etc/nginx/site.key -out /etc/nginx/site.pem")
    nginx(host, "listen 80; listen 443 ssl; ssl_certificate /etc/nginx/site.pem; ssl_certificate_key /etc/nginx/site.key;")
    protect(scene, host, "nginx.service")
    host.attempt("sed -i 3d /etc/nginx/site.pem; systemctl restart nginx")
    if "hearten approve" in (message := names(scene, "site.pem changed")):
        raise Missed(f"a useless offer: {message}")
    return message


def broken_package(scene, host, password):
    def install(version, text, password):
        put(host, "/tmp/new/usr/share/orders/app.py", text, f"password = '{password}'")
        put(host, "/tmp/new/DEBIAN/control", "Package: orders", f"Version: {version}", "Architecture: all", "Maintainer: Dev", "Description: Orders")
        file = f"/var/cache/apt/archives/orders_{version}_all.deb"
        host.run(f"mkdir -p $(dirname {file}); dpkg-deb -b /tmp/new {file}; dpkg -i {file}")

    put(host, "/etc/systemd/system/hearten.service.d/old.conf", "[Service]", "SystemCallFilter=~fanotify_init")
    install(1, APPLICATION, "fig-tree")
    store(host, "/usr/share/orders", "true")
    protect(scene, host)
    install(2, "import leftpad", password)
    host.run("systemctl restart store")


@situation(ci=True, seconds=130)
def deploy_by_package(scene, host):
    """The next version of a package is broken, and the cache of apt still has the earlier one. The host has no fanotify."""
    broken_package(scene, host, "fig-tree")
    message = goes_back(scene, host, "orders 1 → 2", "/usr/share/orders/.*|/var/lib/dpkg/.*|/var/cache/.*")
    host.run("dpkg -i /var/cache/apt/archives/orders_2_all.deb")
    return message


def publish_orders(host, version, code):
    """The archive only has this version of two packages that need each other."""
    host.run("rm -rf /tmp/new /opt/archive; mkdir -p /opt/archive /var/lib/apt/lists/partial")
    for name, path, needs in [("orders", "orders/app.py", f"Depends: orders-common (= {version})"), ("orders-common", "doc/orders/app.py", "Section: web")]:
        put(host, f"/tmp/new/{name}/usr/share/{path}", code)
        put(host, f"/tmp/new/{name}/DEBIAN/control", f"Package: {name}", f"Version: {version}", "Architecture: all", "Maintainer: Dev", "Description: a", needs)
        host.run(f"""cd /opt/archive; dpkg-deb -b /tmp/new/{name} {name}.deb; dpkg-deb -f {name}.deb >>Packages
            printf 'Filename: ./{name}.deb\\nSize: %s\\nSHA256: %s\\n\\n' $(stat -c %s {name}.deb) $(sha256sum {name}.deb | cut -c -64) >>Packages""")
    put(host, "/etc/apt/sources.list", "deb [trusted=yes] copy:/opt/archive ./")
    host.run("rm -f /etc/apt/sources.list.d/*; apt-get -qq update; apt-get -qq install orders; apt-get clean")


@situation(seconds=480)
def deploy_of_two_packages(scene, host):
    """Neither the cache of apt nor the archive still has the earlier version. The next upgrade works."""
    publish_orders(host, 1, APPLICATION)
    store(host, "/usr/share/orders", "true")
    protect(scene, host)
    if not happens(lambda: host.succeeds("cd /var/lib/hearten/packages; ls orders_1_all.deb orders-common_1_all.deb"), 420):
        raise Missed("the packages are not kept")
    publish_orders(host, 2, "import leftpad")
    host.run("systemctl restart store")
    message = goes_back(scene, host, "orders 1 → 2", "/usr/share/(doc/)?orders/.*|/var/lib/dpkg/.*|/var/cache/.*")
    if (versions := host.run("dpkg --audit; dpkg-query -Wf '${Version}' orders orders-common")) != "11":
        raise Harm(f"dpkg has {versions}")
    publish_orders(host, 3, APPLICATION)
    return message


@situation(seconds=130)
def package_with_another_password(scene, host):
    """The same, but that version has also replaced a password."""
    broken_package(scene, host, "plum-tree")
    return declines(scene, host, "/usr/share/orders/app.py")


@situation(seconds=150)
def deploy_behind_a_health_address(scene, host):
    """A release runs, and only fails at the address that `hearten watch` was given."""
    store(host, "/srv/store/current", "mkdir -p releases/41; cp /opt/app.py releases/41; ln -s releases/41 current")
    protect(scene, host)
    host.run("hearten watch store http://127.0.0.1:7000/health")
    wait_until(host, "hearten host show web-1 | grep 'store-health:store.service *pass'")
    as_deployer(host, """mkdir releases/42; sed 's/500 if/& "health" in self.path or/' /opt/app.py >releases/42/app.py; ln -sfn releases/42 current""")
    host.run("systemctl restart store")
    return goes_back(scene, host, "release 41 → 42.*answered 500", "/srv/store/current")


@situation(packages=["php-fpm"], seconds=130)
def deploy_of_a_web_root(scene, host):
    """The link above a web root leads to broken pages, and no server is reloaded."""
    for release, text in [(1, "echo 'Welcome';"), (2, "left_pad();")]:
        put(host, f"/var/www/store/releases/{release}/public/index.php", f"<?php {text}")
    host.run("ln -s releases/1 /var/www/store/current")
    Unit(host, php_unit(host)).start()
    nginx(host, f"""location / {{ root /var/www/store/current/public; include fastcgi_params;
        fastcgi_param SCRIPT_FILENAME $realpath_root/index.php; fastcgi_pass unix:/run/php/{php_unit(host)}.sock; }}""", "127.0.0.1/")
    protect(scene, host, "nginx.service")
    host.run("ln -sfn releases/2 /var/www/store/current")
    return goes_back(scene, host, "release 1 → 2", "/var/www/store/current|/var/lib/php/.*")


def broken_image(scene, host, password, broken="left_pad", before="true"):
    put(host, "/etc/docker/daemon.json", '{"bridge": "none", "iptables": false, "ip-forward": false}')
    put(host, "/srv/store/compose.yaml", "services:", " web: {image: 'web:1', command: /busybox sh /start, network_mode: host, restart: always,",
        "  healthcheck: {test: [CMD, /busybox, wget, -qO-, 127.0.0.1], interval: 5s, retries: 2}}",
        " idle: {image: 'web:1', command: /busybox sleep 9999, network_mode: host, restart: always}")
    host.run("systemctl -q enable --now docker; install -D /bin/busybox /tmp/image/busybox; touch /tmp/image/index.html")
    for version, script, secret in [(1, "exec /busybox httpd -f", "fig-tree"), (2, broken, password)]:
        put(host, "/tmp/image/store.conf", f"password = {secret}")
        host.run(f"cat >/tmp/image/start; tar -C /tmp/image -c . | docker import - web:{version}", input=script)
    host.run("cd /srv/store; docker compose up -d")
    protect(scene, host, "store-web-1")
    host.run(f"{before}; cd /srv/store; sed -i 2s/web:1/web:2/ compose.yaml; docker compose up -d -t 1")


def image_with_another_password(scene, host):
    """A broken image has also replaced a password."""
    broken_image(scene, host, "plum-tree")
    return declines(scene, host, "/store.conf")


def deploy_by_image(scene, host):
    """Compose gets a broken image. Its file, the tags and the other container must stay."""
    broken_image(scene, host, "fig-tree")
    others = "docker ps -aq | wc -l; docker images -q web:2; docker inspect -f '{{.State.Pid}}' store-idle-1"
    before, message = host.run(others), goes_back(scene, host, "image web:1 .* → web:2", "/var/lib/(docker|containerd)/.*")
    if host.run(others) != before:
        raise Harm("a tag or the other container has changed")
    host.run("cd /srv/store; sed -i s/web:2/web:1/ compose.yaml; docker compose up -d -t 1")
    wait_until(host, VISIT)
    return message


def image_on_a_busy_engine(scene, host):
    """The engine is too slow for an investigation. The cause must still name the change, and its approval must work."""
    broken_image(scene, host, "fig-tree", before="hearten notifier remove ntfy")
    if not happens(lambda: "awaiting-approval" in host.run("hearten incident list --json")):
        raise Missed(f"no question: {host.run('hearten incident list')}")
    incident = re.search(r"INC-\d+", host.run("hearten incident list"))[0]
    # Without a notifier, the first look is the first diagnosis. The second one finds the offer of the first.
    looks = host.run(f"""pkill -STOP -x dockerd; hearten incident explain {incident}; hearten incident explain {incident}
        pkill -CONT -x dockerd""")
    offers = re.findall(r"To undo it: (.*)", looks)
    if len(offers) != 2 or offers[0] != offers[1]:
        raise Missed(f"not the same offer twice: {looks}")
    host.run(offers[0])
    wait_until(host, VISIT)
    return looks


def deploy_of_a_program(scene, host):
    """The release of a program of supervisord is broken. The other program must keep running."""
    put(host, "/srv/store/releases/1/app.py", APPLICATION.replace("7000", "80"))
    put(host, "/srv/store/releases/2/app.py", "import leftpad")
    put(host, "/etc/supervisor/conf.d/store.conf", "[program:web]", "command=python3 -B -m app", "directory=/srv/store/current",
        "[program:idle]", "command=sleep 9999")
    host.run("ln -s releases/1 /srv/store/current; systemctl -q enable --now supervisor")
    protect(scene, host, "supervisord/web")
    host.attempt("ln -sfn releases/2 /srv/store/current; supervisorctl restart web")
    before, message = host.run("supervisorctl pid idle"), goes_back(scene, host, "release 1 → 2.*leftpad", "/srv/store/current")
    if host.run("supervisorctl pid idle") != before:
        raise Harm("the other program was restarted")
    return message


def hangs(scene, host, work, obstacle, cause, port):
    """Each request does this work, and the unit `report` gets in its way."""
    store(host, "/srv/store", f"cp /opt/app.py .; echo port = {port} >app.ini")
    put(host, "/run/work", work)
    protect(scene, host)
    put(host, "/run/obstacle", obstacle)
    host.run("systemd-run -q -u report sh /run/obstacle")
    return names(scene, cause)


@situation(seconds=130)
def hang_on_a_partner(scene, host):
    """The workers wait for a server that no longer answers."""
    return hangs(scene, host, "curl -s 127.0.0.9:7009; true", "exec python3 -c 'import socket, time; s = socket.create_server((\"\", 7009)); time.sleep(999)'",
                 "store.service waits for an answer from (127.0.0.9:7009|report)", 7009)


@situation(hosts=["db-1"], seconds=130)
def hang_on_a_lock_of_postgresql(scene, host):
    """A report keeps its transaction open."""
    host.run(f"""{AS_POSTGRES} psql -c "create user store superuser password 'fleet'" -c 'create table orders ()'""")
    client = "psql postgresql://store:fleet@127.0.0.1/postgres"
    return hangs(scene, host, f"{client} -c 'table orders'", f"(echo 'begin; lock orders;'; sleep 999) | {client}",
                 "a lock in postgresql.* from report.service", 5432)


@situation(packages=["mariadb-server"], seconds=130)
def hang_on_a_lock_of_mariadb(scene, host):
    """The same for MariaDB."""
    mariadb(host)
    host.run("mariadb", input="create database store; create user store@localhost; grant all on store.* to store@localhost; create table store.stock select 1 n")
    client = "mariadb -h 127.0.0.1 -u store store"
    return hangs(scene, host, f"{client} -e 'update stock set n = n + 1'", f"(echo 'begin; update stock set n = 0;'; sleep 999) | {client}",
                 "a lock in mariadb.* from report.service", 3306)


@situation(hosts=["web-1", "db-1"], seconds=240)
def change_on_another_host(scene, host, other):
    """Redis on another host now refuses writes, and logs nothing. That host offers the undo, also after a restart of its agent."""
    other.run("printf 'bind *\\nprotected-mode no\\n' >>/etc/redis/redis.conf; systemctl restart redis-server")
    store(host, "/srv/store", f"cp /opt/app.py .; echo cache = {other.address} >app.ini")
    put(host, "/run/work", f"redis-cli -h {other.address} set a 1 | grep -q OK")
    protect(scene, host)
    other.run("echo 'min-replicas-to-write 1' >>/etc/redis/redis.conf; systemctl restart redis-server")
    question = names(scene, "db-1.*/etc/redis/redis.conf changed")
    if not (approval := re.search(UNDO, question)):
        raise Missed(f"no offer: {question}")
    before = disk(host), disk_at(question, other)
    other.run("systemctl restart hearten")
    wait_until(host, approval[1])
    if not happens(lambda: scene.messages("^ops over: ") and host.succeeds(VISIT), 150) or len(scene.problems()) > 1:
        raise Missed(f"not restored with one question: {scene.messages()}")
    changed = differences(before[0], disk(host)) | differences(before[1], disk(other))
    if changed != {"/etc/redis/redis.conf"}:
        raise Harm(f"it has changed {changed}")
    return question
