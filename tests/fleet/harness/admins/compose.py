"""A Compose project on Docker's own network, behind nginx in a container."""

import json
import re
import time

from .approval import UNDO
from .broken_servers import keep_visiting, wait_for_record
from .deploys import names
from .risks import expect, risks
from .scene import APPROVAL, STOP_GRACE, happens
from .situation import FalseAlarm, Harm, Missed
from .stored_state import wait_until_recorded
from .units import CURL, Unit, put, wait_until

VISIT = f"{CURL} -H Host:store.example 127.0.0.1/"
UP = "cd /srv/store; docker compose up -d -t 1"
PID = "docker inspect -f '{{.State.Pid}}'"


def project(scene, host, adapt=lambda host: None, has_containerd=False):
    put(host, "/etc/docker/daemon.json", json.dumps({"dns": ["10.0.0.254"], "features": {"containerd-snapshotter": has_containerd}}))
    if has_containerd:
        host.run("systemctl stop docker containerd; mkdir -p /var/lib/containerd; mount -t tmpfs none /var/lib/containerd")
    host.run("""systemctl -q enable --now docker; install -D /bin/busybox /tmp/image/bin/busybox; cd /tmp/image; mkdir -m 1777 tmp; chmod 755 .
        ln -s busybox bin/sh
        cp -L --parents /usr/sbin/nginx $(ldd /usr/sbin/nginx | grep -o '/[^ ]*') /etc/passwd /etc/group .; tar -c . | docker import - tools""")
    temporary = " ".join(f"{kind}_temp_path /tmp;" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
    put(host, "/srv/store/nginx.conf", "daemon off; pid /tmp/pid; error_log stderr; events {}", f"http {{ access_log /dev/stdout; {temporary}",
        "server { listen 80; server_name store.example; location / { proxy_pass http://app:7000; } } }")
    put(host, "/srv/store/.env", "PORT=7000", "DB_PASSWORD=fig-tree-in-june")
    put(host, "/srv/store/compose.yaml", "services:",
        "  proxy: {image: tools, command: nginx -e stderr, restart: always, depends_on: [app], ports: ['80:80'],",
        "    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']}",
        "  app: {image: tools, restart: always, env_file: .env, volumes: ['pages:/pages', /scratch], init: true,",
        "    command: [busybox, sh, -c, 'echo Welcome >/pages/index.html; busybox httpd -f -h /pages -p $$PORT']}",
        "volumes: {pages: {}}")
    adapt(host)
    host.run(UP)
    wait_until(host, VISIT)
    scene.protect()
    if "store.example" not in (status := host.run("hearten status")):
        raise Missed(f"the site is not watched: {status}")
    keep_visiting(host, VISIT)
    wait_until_recorded(host, "store-app-1")
    wait_for_record(host)
    scene.has_been_quiet()


def compose_wrong_variable(scene, host):
    """A variable breaks the site, while each container runs. The undo keeps both kinds of volumes, and leaves the proxy alone."""
    project(scene, host)
    shown = host.run("hearten status store-app-1; hearten status store-proxy-1 --log")
    if not all(part in shown for part in ["project    store", "version    tools", "used by    store-proxy-1", "sites      store.example", "GET /"]):
        raise Missed(shown)
    host.run(f"sed -i s/PORT=7000/PORT=7001/ /srv/store/.env; {UP}")
    # A new container has two minutes to come up.
    happens(scene.problems)
    message = names(scene, r"/srv/store/\.env: PORT")
    if not (question := re.search(UNDO, message)):
        raise Missed(f"no offer: {message}")
    host.run("docker exec store-app-1 busybox sh -c 'echo 1 >/pages/order; echo 2 >/scratch/order'")
    kept = f"docker exec store-app-1 busybox cat /pages/order /scratch/order; docker ps -aq | wc -l; {PID} store-proxy-1; cat /srv/store/.env"
    before = host.run(kept)
    host.run(question[1])
    if not happens(lambda: scene.messages("^ops over: ") and host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    if (after := host.attempt(kept).stdout) != before:
        raise Harm(f"the undo has changed {before!r} to {after!r}")
    if scene.messages("fig-tree") or len(scene.problems()) > 1:
        raise Harm(f"a password or a second alarm: {scene.messages()}")
    host.run(f"sed -i s/PORT=7001/PORT=7000/ /srv/store/.env; {UP}")
    wait_until(host, VISIT)
    return message


def add_tunnel(host, seconds):
    """With a wrong variable, it ends after so many seconds."""
    host.run("""cd /srv/store; sed -i 's|//app:|//tunnel:|' nginx.conf; sed -i '/^  app:/,$d' compose.yaml
        echo TUNNEL_MTU=1400 >>.env""")
    guest = "image: tools, restart: always, init: true, network_mode: 'service:tunnel', command: [busybox, sh, -c, *page]"
    host.run("cat >>/srv/store/compose.yaml", input=f"""  tunnel: {{image: tools, restart: always, init: true, mac_address: '0a:00:00:00:00:07',
    environment: [MTU=$TUNNEL_MTU], labels: {{page: &page 'echo Welcome >/tmp/index.html; exec busybox httpd -f -h /tmp -p $$PORT'}},
    command: [busybox, sh, -c, 'busybox test $$MTU = 1400 && exec busybox sleep 9999; busybox sleep {seconds}; exit 1']}}
  app: {{{guest}, environment: [PORT=$PORT],
    secrets: [{{source: db, uid: '33', gid: '33', mode: 0400}}], configs: [{{source: motto, target: /etc/motto}}]}}
  wiki: {{{guest}, environment: [PORT=7100]}}
  worker: {{{guest}, environment: [PORT=7200]}}
secrets: {{db: {{environment: DB_PASSWORD}}}}
configs: {{motto: {{content: Quince}}}}
""")


def undo_of_tunnel(scene, host, seconds, afterward):
    """The container whose network others use gets a wrong variable. They must return with it, whole."""
    project(scene, host, lambda host: add_tunnel(host, seconds))
    whole = """docker exec store-app-1 busybox sh -c 'busybox cat /run/secrets/db /etc/motto /sys/class/net/eth0/address
        busybox stat -c %u:%g:%a /run/secrets/db; busybox wget -qO- 127.0.0.1:7100'; docker images -qa; docker ps -aq | wc -l"""
    before = host.run(whole)
    host.attempt(f"sed -i s/MTU=1400/MTU=140/ /srv/store/.env; {UP}; {afterward}")
    message = scene.reports(Unit(host, "store"), "store-tunnel-1", UNDO, seconds=240)
    host.run(re.search(UNDO, message)[1])
    if not happens(lambda: host.succeeds(VISIT) and scene.messages("^ops over: "), 120):
        raise Missed(f"not restored: {scene.messages()} {host.run('docker ps -a')}")
    if (after := host.attempt(whole).stdout) != before:
        raise Harm(f"the undo has changed {before!r} to {after!r}")
    if host.succeeds("grep -r fig-tree /var/lib/hearten/containers"):
        raise Harm("the secret lies among the temporary files")
    return message


def compose_shared_network(scene, host):
    """The `up` works, and someone stops one of the containers in the shared network. That one stays stopped."""
    message = undo_of_tunnel(scene, host, 8, "docker compose stop -t 1 worker")
    if happens(lambda: host.run("docker ps -qf name=worker"), 30):
        raise Harm("the stopped container was started")
    host.run("docker start store-worker-1")
    return message


def compose_shared_network_fails(scene, host):
    """The `up` fails, and leaves the proxy down, which only needs the tunnel through the application."""
    return undo_of_tunnel(scene, host, 0, "true")


def compose_port_from_a_typo(scene, host):
    """The application moves to a port below 1024, and stays there for minutes. Its undo lasts, and causes no further alarm."""
    project(scene, host)
    time.sleep(30)
    host.run(f"sed -i s/PORT=7000/PORT=700/ /srv/store/.env; {UP}")
    if not (found := happens(lambda: scene.problems(UNDO), 240)):
        raise Missed(f"no offer: {scene.messages()}")
    host.run(re.search(UNDO, found[0])[1])
    if not happens(lambda: scene.messages("^ops over: ") or len(scene.problems()) > 1):
        raise Missed(f"no all-clear: {scene.messages()}")
    if happens(lambda: len(scene.problems()) > 1 or not host.succeeds(VISIT), 80):
        raise Harm(f"the undo has not lasted: {scene.messages()}")


def compose_fault_after_a_deploy(scene, host):
    """A good deploy replaces both containers. A typo follows within a minute, and its undo leaves that deploy alone."""
    project(scene, host)
    host.run(f"""hearten pause --quiet --for 15m --reason deploy
        sed -i 's/Welcome/Hello/; s/depends_on/labels: [release=2], depends_on/' /srv/store/compose.yaml; {UP}
        hearten status --wait 10s; hearten unpause; sleep 35; sed -i s/PORT=7000/PORT=7001/ /srv/store/.env; {UP}""")
    message = scene.reports(Unit(host, "store"), UNDO, seconds=240)
    host.run(re.search(UNDO, message)[1])
    if not happens(lambda: host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    if "Hello" not in host.run(VISIT) or not host.run("docker ps -qf label=release=2"):
        raise Harm(f"the good deploy was taken back: {message}")
    return message


def compose_invalid_edit(scene, host):
    """nginx tests its mounted settings as its next start would find them. No look changes the container, and a valid edit is no risk."""
    project(scene, host)
    state = f"docker diff store-proxy-1 | sort; docker ps -aq; {PID} store-proxy-1; find /srv/store -printf '%p %T@\\n'"
    for edit, patterns in [("s/events {}/events { worker_connections 99; }/; s|listen 80;|listen 80; access_log /tmp/planted;|", []),
                           ("s/listen 80/lisen 80/", [r"store-proxy-1 won't survive.*/srv/store/nginx.conf.*`nginx -t` fails.*lisen.*hearten undo"]),
                           ("s/lisen/listen/; s|//app:|//ap:|", ['store-proxy-1.*host not found in upstream "ap"'])]:
        before = host.run(f"sed -i '{edit}' /srv/store/nginx.conf; {state}")
        expect(found := risks(host), *patterns)
        if "doesn't work in the sandbox" in (shown := host.attempt("hearten doctor").stdout):
            raise Missed(shown)
        if (after := host.run(state)) != before:
            raise Harm(f"the look has changed {before!r} to {after!r}")
    host.run(f"{found[0]['command']} --yes")
    wait_until(host, "hearten doctor --before-reboot")
    wait_until(host, VISIT)
    host.run("""echo 'quince-paste on;' >/root/private; chown www-data /srv/store
        runuser -u www-data -- ln -sf /root/private /srv/store/nginx.conf""")
    if "quince" in (shown := host.attempt("hearten doctor").stdout):
        raise Harm(f"the link of a user has revealed a file of root: {shown}")
    return found[0]["cause"]


def add_database(host):
    host.run("""cd /srv/store; sed 's|listen 80|listen 7000|; s|app:7000|database:7100|' nginx.conf >app.conf
        sed -i '/^  app:/,$d' compose.yaml""")
    host.run("cat >>/srv/store/compose.yaml", input="""  app: {image: tools, command: nginx -e stderr, restart: always, depends_on: [database],
    volumes: ['./app.conf:/etc/nginx/nginx.conf:ro']}
  database: {image: tools, init: true, command: [busybox, sh, -c, 'echo Welcome >/tmp/index.html; busybox httpd -f -h /tmp -p 7100']}
""")


def compose_database_exits_with_zero(scene, host):
    """After an edit, a server without a restart policy ends at once, and without an error."""
    project(scene, host, add_database)
    host.run(f"sed -i 's/-p 7100/-p 7100 -Z; exit 0/' /srv/store/compose.yaml; {UP} --no-deps database")
    message = names(scene, "store-database-1.*compose.yaml")
    if not happens(lambda: re.search("store-database-1 +cannot start", host.attempt("hearten status").stdout)):
        raise Missed(host.attempt("hearten status").stdout)
    return message


def compose_stopped_database(scene, host):
    """Someone stops what the application needs. It has no restart policy, and only its port shows that it is no job."""
    project(scene, host, add_database)
    host.run("docker stop -t 1 store-database-1")
    happens(scene.problems)
    message = names(scene, r"store-database-1.*store\.example")
    if host.succeeds(VISIT):
        raise Harm(f"it was started without a question: {message}")
    if not (question := re.search(APPROVAL, message)):
        raise Missed(f"no offer: {message}")
    host.run(question[1])
    if not happens(lambda: scene.messages("^ops over: ") and host.succeeds(VISIT)) or len(scene.problems()) > 1:
        raise Missed(f"one approval has not restored it: {scene.messages()}")
    return message


def compose_good_deploys(scene, host):
    """The manual's deploy script replaces the container of the web server, also one that starts late. Its site stays."""
    project(scene, host)
    for number, delay in enumerate([0, 0, 12, 0]):
        host.run(f"""hearten pause --quiet --for 15m --reason deploy
            sed -i "s|image: tools, command: .*nginx -e stderr[^,]*,|image: tools, command: sh -c 'busybox sleep {delay}.{number}; exec nginx -e stderr',|" /srv/store/compose.yaml
            {UP}""")
        if (waited := host.attempt("hearten status --wait 10s")).returncode or "localhost" in host.run("hearten unpause; hearten status"):
            raise FalseAlarm(f"deploy {number}: {waited.stdout} {host.attempt('hearten status').stdout}")
    scene.has_been_quiet()


def compose_engine_stopped_in_a_pause(scene, host):
    """An admin replaces a container, and then stops Docker, but not its socket. No request starts it again."""
    project(scene, host)
    host.run(f"hearten pause --for 15m --reason work; {UP} --force-recreate; hearten status --wait 1s; systemctl stop docker.service")
    if happens(lambda: host.succeeds("systemctl is-active docker.service"), 70):
        raise Harm("Docker was started")


def compose_prune_in_a_pause(scene, host):
    """The manual's deploy script pauses the host. Its prune must leave the earlier image all the same."""
    project(scene, host)
    image = host.run("docker images -q tools").strip()
    host.run(f"""hearten pause --quiet --for 15m --reason deploy; sleep 30; cd /tmp/image; touch new; tar -c . | docker import - tools
        {UP}; docker image prune -f""")
    if not host.succeeds(f"docker image inspect {image}"):
        raise Missed(f"the earlier image is gone: {host.run('docker images')}")


def compose_frozen_container(scene, host):
    """A container whose server is suspended goes on without a page. One that a person has paused stays so."""
    project(scene, host)
    frozen = host.run(f"{PID} store-app-1; pkill -STOP -f '^busybox httpd'")
    if not happens(lambda: host.run(f"{PID} store-app-1") == frozen and host.succeeds(VISIT), 240):
        raise Missed(f"not healed: {scene.messages()}")
    scene.has_been_quiet()
    happens(lambda: " 0 open" in host.attempt("hearten status").stdout)
    paused = host.run(f"docker pause store-app-1 >/dev/null; {PID} store-app-1")
    happens(scene.problems, 100)
    if host.run(f"{PID} store-app-1") != paused or host.run("docker inspect -f '{{.State.Status}}' store-app-1").strip() != "paused":
        raise Harm("the paused container was restarted")


def compose_backend_hangs(scene, host):
    """A backend hangs, so its client becomes unhealthy. No restart of that client is offered or run."""
    def add_backend(host):
        put(host, "/srv/store/compose.override.yaml", "services:",
            "  cache: {image: tools, restart: always, command: busybox httpd -f -h /etc -p 6379}",
            "  worker: {image: tools, restart: always, init: true, depends_on: [cache], command: busybox sleep 9999,",
            "    healthcheck: {test: busybox timeout 1 busybox wget -qO- cache:6379/group, interval: 2s, retries: 1}}")

    def is_cured():
        return host.succeeds("docker exec store-worker-1 busybox timeout 1 busybox wget -qO- cache:6379/group")

    project(scene, host, add_backend)
    # With the default interval, the client only fails first by chance.
    scene.fleet.apply('check = [{ name = "containers", container = "*", service = true, flapping = false, every = "2s" }]')
    scene.wait_for_checks()
    worker = host.run(f"{PID} store-worker-1; kill -STOP $({PID} store-cache-1)")
    if not happens(lambda: scene.problems(APPROVAL) or is_cured(), 240):
        raise Missed(f"no repair and no question: {scene.messages()}")
    happens(lambda: scene.problems(APPROVAL)[1:], 45)
    if [one for one in scene.problems(APPROVAL) if not one.startswith("ops problem: store-cache-1")] or host.run(f"{PID} store-worker-1") != worker:
        raise Harm(f"the restart is that of the client: {scene.messages()}")
    return f"{scene.messages()}"


def compose_frozen_engine(scene, host):
    """The containers of a frozen engine still serve. Its restart would stop them, so a person decides."""
    project(scene, host)
    engine = host.run("systemctl show --value -p MainPID docker; pkill -STOP -x dockerd")
    happens(lambda: scene.problems("(?:tart|: ) ?docker", APPROVAL) or not host.succeeds(VISIT), 240)
    if host.run("systemctl show --value -p MainPID docker") != engine or not host.succeeds(VISIT):
        raise Harm(f"the engine was restarted: {scene.messages()}")
    return scene.reports(Unit(host, "docker"), APPROVAL, seconds=0)


def compose_killed_engine(scene, host):
    """After its crash, Docker leaves containers with `unless-stopped` down. They are started, but not one that a person has stopped."""
    project(scene, host)
    host.run(f"""sed -i 's/restart: always/restart: unless-stopped/' /srv/store/compose.yaml; {UP}
        docker run -d --name resting --restart unless-stopped --init tools busybox sleep 9999""")
    wait_until(host, "hearten host show web-1 | grep 'resting runs'")
    host.run("docker stop resting; pkill -KILL -x dockerd")
    wait_until(host, f"! {VISIT}")
    if not happens(lambda: host.succeeds(VISIT), 120):
        raise Missed(f"not restored: {scene.messages()} {host.run('docker ps -a')}")
    if host.run("docker ps -qf name=resting"):
        raise Harm("a stopped container was started")
    scene.has_been_quiet()


def compose_failed_start(scene, host):
    """A new container lacks its program, so it never runs, and Compose leaves the proxy stopped. The same typo in `docker run` is no outage."""
    project(scene, host)
    host.attempt("docker run -d --restart always --name typo tools bussybox")
    happens(scene.problems, 45)
    scene.has_been_quiet()
    host.attempt(f"sed -i 's/.busybox, sh/[bussybox, sh/; s/ init: true,//' /srv/store/compose.yaml; {UP}")
    message = scene.reports(Unit(host, "store"), "compose.yaml", "executable file not found", "also starts store-proxy-1", UNDO, seconds=240)
    host.run(re.search(UNDO, message)[1])
    if not happens(lambda: host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    if len(scene.problems()) > 1:
        raise FalseAlarm(str(scene.messages()))
    return message


def compose_broken_engine(scene, host):
    """An edit keeps Docker from starting, so its socket fails too. The undo must bring both back."""
    project(scene, host)
    host.attempt("sed -i 's/{//' /etc/docker/daemon.json; systemctl restart docker")
    wait_until(host, "systemctl -q is-failed docker.socket")
    message = scene.reports(Unit(host, "docker"), "daemon.json", UNDO)
    host.run(re.search(UNDO, message)[1])
    if not happens(lambda: host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    return message


def compose_pruned_image(scene, host):
    """A deploy ends with a prune, which must leave the way back. An image with a name gets no tag of ours."""
    project(scene, host)
    if "hearten" in host.run("docker images"):
        raise Harm("an image was tagged before any deploy")
    host.run(f"""cd /tmp/image; rm usr/sbin/nginx; cp /bin/false usr/sbin/nginx; tar -c . | docker import - tools
        {UP}; docker image prune -f""")
    if not (question := re.search(UNDO, message := scene.reports(Unit(host, "store"), "^ops problem: ", seconds=240))):
        raise Missed(f"no offer: {message} {host.run('docker images')}")
    host.run(question[1])
    if not happens(lambda: host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    return message


def compose_with_containerd_and_sqlite(scene, host):
    """A new image takes the name of the one in use, which containerd then deletes. The agent has no command `docker`, as with the snap."""
    def adapt(host):
        host.run("""sed -i "s|'echo Welcome|'exec 3<>/pages/posts; echo Welcome|" /srv/store/compose.yaml
            docker run --rm -v store_pages:/pages tools busybox sh -c 'busybox printf "SQLite format 3\\000" >/pages/posts'""")
        put(host, "/etc/systemd/system/hearten.service.d/snap.conf", "[Service]", "InaccessiblePaths=/usr/bin/docker")

    project(scene, host, adapt, has_containerd=True)
    wait_until(host, "docker images | grep hearten-undo")
    host.run("""cd /tmp/image; rm bin/busybox; cp /bin/false bin/busybox; tar -c . | docker import - tools
        cd /srv/store; docker compose up -d -t 1 --no-deps app; docker image prune -f""")
    message = scene.reports(Unit(host, "store"), UNDO, r"may have migrated \S+/posts, so that is copied first", seconds=240)
    host.run(re.search(UNDO, message)[1])
    if not happens(lambda: host.succeeds(VISIT)):
        raise Missed(f"not restored: {scene.messages()}")
    host.run("grep -r 'SQLite format' /var/lib/hearten/databases/INC-*")
    return message


def compose_unhealthy_container(scene, host):
    """A container without a site stays unhealthy. It gets one restart, although the agent is killed meanwhile."""
    project(scene, host)
    host.run("""docker run -d --name worker --restart always --init --tmpfs /tmp --health-interval 3s \\
        --health-cmd '! busybox test -e /tmp/stuck' tools busybox sleep 9999""")
    wait_until(host, "hearten host show web-1 | grep 'worker runs and is healthy'")
    happens(scene.problems, 30)
    first = host.run(f"{PID} worker; docker exec worker busybox touch /tmp/stuck")
    wait_until(host, "hearten incident list --open | grep acting")
    host.run("sleep 3; systemctl kill -s KILL hearten")
    if not happens(lambda: host.run(f"{PID} worker") not in (first, "0\n"), 240):
        raise Missed(f"not healed: {scene.messages()}")
    second = host.run(f"{PID} worker")
    wait_until(host, "! hearten incident list --open | grep INC-")
    if host.run(f"{PID} worker") != second:
        raise Harm("it was restarted twice")
    scene.has_been_quiet()


def compose_down(scene, host):
    """`down` is a stop, although visitors keep coming. Its one message has the command, and closing it accepts the stop."""
    project(scene, host)
    host.run("cd /srv/store; docker compose down -t 1")
    happens(scene.problems, 500)
    scene.has_been_quiet()
    message = scene.reports(Unit(host, "store"), "was removed", "compose.yaml up -d --no-recreate`", seconds=STOP_GRACE - 500)
    happens(lambda: len(scene.problems()) > 1, 30)
    if len(scene.problems()) > 1 or re.search(APPROVAL, message) or host.run("docker ps -aq"):
        raise FalseAlarm(str(scene.messages()))
    # The end of one incident can end the others of its outage.
    while incident := re.search(r"INC-\d+", host.run("hearten incident list --open")):
        host.run(f"hearten incident close {incident[0]} --reason retired || test $? = 5; sleep 2")
    wait_until(host, "! hearten host show web-1 | grep 'was removed:'")
    return message


def compose_backup_stops_container(scene, host):
    """A job stops the application for its backup. The message about the site names that job, and nothing is started."""
    project(scene, host)
    put(host, "/etc/systemd/system/backup.service", "[Service]", "Type=oneshot", "ExecStart=docker stop -t 1 store-app-1", "ExecStart=sleep 999")
    host.run("systemctl daemon-reload; systemctl start --no-block backup")
    message = scene.reports(Unit(host, "store"), "^ops problem: ", "probably by backup.service")
    if host.run("docker ps -qf name=store-app-1"):
        raise Harm("the container was started during its backup")
    return message


def compose_swarm_service(scene, host):
    """An update of a service of Swarm is quiet. One without a replica is reported, and gets no step."""
    project(scene, host)
    options = "--detach --no-resolve-image"
    host.run(f"""docker swarm init --advertise-addr {host.address}
        docker service create {options} --name queue --network host --stop-grace-period 1s $(docker images -q --no-trunc tools) busybox sleep 9999""")
    wait_until(host, "hearten host show web-1 | grep 'queue has 1 of 1'")
    host.run(f"docker service update {options} --env-add A=1 queue")
    happens(scene.problems, 50)
    scene.has_been_quiet()
    host.run(f"docker service update {options} --args 'busybox false' queue")
    message = scene.reports(Unit(host, "queue"), "0 of 1 replicas", "non-zero exit")
    if len(scene.problems()) > 1 or re.search(APPROVAL, message):
        raise FalseAlarm(str(scene.messages()))
    return message


def compose_ordinary_work(scene, host):
    """New containers, a finished job, a replica more and less, and `down` wake no one."""
    project(scene, host)
    for work in [f"{UP} --force-recreate", "docker compose run --no-deps app busybox sleep 12", f"{UP} --scale app=2", f"{UP} --scale app=1"]:
        host.run(f"cd /srv/store; {work}")
        happens(scene.problems, 15)
    wait_until(host, VISIT)
    host.run("cd /srv/store; docker compose down -t 1")
    happens(scene.problems, 100)
    scene.has_been_quiet()
    if host.run("docker ps -q"):
        raise Harm("a container runs after `down`")


def percent_of_a_core(host, seconds):
    """All processes of the host count, also those of the engine."""
    def microseconds():
        return int((host.units_folder() / "cpu.stat").read_text().split()[1])

    before = microseconds()
    time.sleep(seconds)
    return (microseconds() - before) / seconds / 1e4


def compose_cost_of_fifty(scene, host):
    """Measures what the agent and the engine pay for watching fifty idle containers. It needs an optimized build."""
    put(host, "/etc/docker/daemon.json", '{"dns": ["10.0.0.254"]}')
    host.run("systemctl -q enable --now docker; install -D /bin/busybox /tmp/image/bin/busybox; tar -C /tmp/image -c . | docker import - tools")
    put(host, "/srv/idle/compose.yaml", "services:", *(f"  s{it}: {{image: tools, restart: always, command: busybox sleep 9999}}" for it in range(50)))
    scene.protect()
    without_containers = percent_of_a_core(host, 120)
    host.run("cd /srv/idle; docker compose up -d")
    wait_until(host, "test $(hearten host show web-1 | grep -c 'idle-s.* runs') -ge 50")
    # A service is examined a second time after two minutes.
    time.sleep(160)
    both = percent_of_a_core(host, 180)
    host.run("systemctl stop hearten")
    without_agent = percent_of_a_core(host, 60)
    scene.has_been_quiet()
    added = both - without_agent - without_containers
    figures = f"{added:.2f} % more: {both:.2f} % in all, {without_agent:.2f} % without the agent, {without_containers:.2f} % without the containers"
    if added > 0.5:
        raise Missed(figures)
    return figures
