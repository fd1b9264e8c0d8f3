"""One small host with all on it: nginx, gunicorn, PostgreSQL, Redis, three services and a container."""

from pathlib import Path

from harness.faults.shortages.layout import OUTSIDE, TASKS, Layout
from harness.faults.shortages.outside import FIRST_TAGS
from harness.faults.site import Site

DEBIAN = "nginx postgresql redis-server docker.io docker-cli docker-buildx iptables busybox-static gunicorn python3-psycopg2 python3-redis earlyoom"
FOLDER = Path(__file__).parent


def set_up_disk(site: Site, layout: Layout) -> None:
    """Beside its folders, the disk gets what a host collects over the years."""
    folders = [layout.log_folder, Path(layout.kept_log).parent, layout.receipts, Path(layout.receipts).parent, *layout.mounts, *layout.mounts.values()]
    site.run(f"install -d -o {site.user} -g {site.user} {' '.join(map(str, folders))}")
    for target, source in layout.mounts.items():
        site.run(f"echo {source} {target} none bind 0 0 >>/etc/fstab; systemctl daemon-reload; mount {target}")
    site.run(f"""fallocate -l {layout.archive_bytes} {layout.archive}; mkdir -p /var/log/audit
        seq -f 'type=USER_LOGIN msg=audit(1700000000.%g): res=success' 150000 >/var/log/audit/audit.log.1
        seq -f '192.0.2.7 - - "GET /articles/%g HTTP/1.1" 200 512' 100000 >/var/log/nginx/access.log.1
        touch -d '20 days ago' {layout.archive} /var/log/audit/audit.log.1 /var/log/nginx/access.log.1""")
    rotations = {layout.kept_log: "size 15M\nrotate 3650\ncreate"} | ({layout.log: f"weekly\nrotate 4\ncompress\ndelaycompress\n{layout.rotation}"} if layout.rotation else {})
    for log, rules in rotations.items():
        site.put(f"/etc/logrotate.d/{Path(log).parent.name}", f"{log} {{\nsu {site.user} {site.user}\nmissingok\n{rules}\n}}")


def set_up_services(site: Site, layout: Layout) -> None:
    site.put("/etc/tmpfiles.d/tasks.conf", f"d {TASKS} 777")
    site.put("/usr/local/lib/workload", (FOLDER / "_workload.py").read_text(), "755")
    restart = "\nRestart=on-failure" * layout.holder_restarts
    for name, settings in [(layout.worker, f"User={site.user}\nEnvironment=LOG={layout.log}"), (layout.root_worker, f"Environment=LOG={layout.root_log}"),
                           (layout.holder, f"User={site.user}\nEnvironment=PORT={site.port + 1}{restart}")]:
        site.run(f"cp /usr/local/lib/workload /usr/local/bin/{name}")
        site.unit(name, f"ExecStart=/usr/local/bin/{name} serve\n{settings}")
    site.enable(f"{layout.worker} {layout.root_worker} {layout.holder}")


def set_up_container(site: Site, layout: Layout) -> None:
    # The kernel of the test machine may lack the modules for Docker's NAT.
    site.put("/etc/docker/daemon.json", f'{{"bridge": "none", "iptables": false, "ip-forward": false, "insecure-registries": ["{OUTSIDE}"]}}')
    site.enable("docker")
    for tag in FIRST_TAGS:
        site.run(f"docker pull -q {layout.repository}:{tag}; {layout.run_container(f'{layout.repository}:{tag}')}")
    site.run(f"docker exec {layout.container} /bin/busybox sh -c 'echo 1 >/files/counter'")


def set_up(site: Site) -> None:
    layout = Layout(site)
    set_up_disk(site, layout)
    set_up_services(site, layout)
    set_up_container(site, layout)
    site.run(f"""cd /etc/postgresql/*/main; echo archive_mode = on >conf.d/archive.conf
        echo "archive_command = 'curl -fsS -H Expect: -T %p http://{OUTSIDE}/wal/%f'" >>conf.d/archive.conf""")
    site.enable("postgresql redis-server")
    site.run(f"""until pg_isready -q; do sleep 1; done; cd /
        runuser -u postgres -- psql -q -c 'create role {site.user} login' -c 'create table orders (item text)' -c 'grant all on orders to {site.user}'""")
    site.put(f"{site.folder}/app.py", (FOLDER / "_application.py").read_text())
    site.unit(site.name, f"""
        User={site.user}
        WorkingDirectory={site.folder}
        Environment=RECEIPTS={layout.receipts} SLOW_PAGE={layout.slow_page} SLOW_SECONDS={layout.slow_seconds}
        ExecStart=/usr/bin/gunicorn --workers {layout.workers} --bind 127.0.0.1:{site.port} app
        Restart=on-failure""")
    site.enable(site.name)
    site.nginx("\n".join(f"location {path} {{\n    include proxy_params;\n    proxy_pass http://127.0.0.1:{port};\n}}"
                         for path, port in [("/", site.port), ("/suggestions", site.port + 1)]))


def visit(site: Site) -> bool:
    return "Welcome" in site.http()


def visit_suggestions(site: Site) -> bool:
    return "Try" in site.http("/suggestions")


def write(site: Site, text: str) -> None:
    site.http("/orders", text)


def read(site: Site) -> str:
    return str(site.http("/orders"))
