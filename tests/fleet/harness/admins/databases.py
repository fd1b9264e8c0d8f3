"""Restores, backups and switchovers. A start at the wrong time destroys data here."""

from ..system import wait_for
from .scene import LONG
from .situation import Harm, Topic
from .units import Unit, application, put, wait_until

situation = Topic()
ONE, TWO = ["db-1"], ["db-1", "db-2"]
AS_POSTGRES = "env --chdir=/ runuser -u postgres --"


class Postgres(Unit):
    def __init__(self, host):
        version = host.run("ls /etc/postgresql").strip()
        self.data, self.settings = f"/var/lib/postgresql/{version}/main", f"/etc/postgresql/{version}/main"
        self.programs = f"/usr/lib/postgresql/{version}/bin"
        super().__init__(host, f"postgresql@{version}-main", "pg_isready", "postgresql")

    def query(self, text):
        return self.host.run(f"{AS_POSTGRES} psql -qAt -v ON_ERROR_STOP=1", input=text).strip()

    def add_replica(self, host):
        put(self.host, f"{self.settings}/conf.d/listen.conf", "listen_addresses = '*'")
        self.host.run(f"echo host replication postgres samenet trust >>{self.settings}/pg_hba.conf")
        self.start()
        replica = Postgres(host)
        replica.stop()
        host.run(f"""rm -r {self.data}
            {AS_POSTGRES} pg_basebackup --host {self.host.address} --pgdata {self.data} --write-recovery-conf --checkpoint fast""")
        replica.start()
        wait_for("the replication", lambda: self.query("select state from pg_stat_replication") == "streaming", pause=1)
        return replica


def mariadb(host, *settings):
    # The default redo log would take a quarter of the disk.
    put(host, "/etc/mysql/conf.d/fleet.cnf", "[mysqld]", "innodb_log_file_size = 4M", *settings)
    host.run("find /var/lib/mysql -mindepth 1 -delete; mariadb-install-db --user mysql")
    return Unit(host, "mariadb", "mariadb -e 'select 1'").start()


@situation(hosts=ONE, ci=True)
def pg_restore(scene, host):
    """A restore has copied everything but one table. Afterward, all rows must be there."""
    server = Postgres(host)
    table = server.query("create table sales as select generate_series(1, 5000); select pg_relation_filepath('sales')")
    scene.protect()
    server.stop()
    host.run(f"cp {server.data}/{table} /srv/table; : >{server.data}/{table}")
    scene.leaves_alone(server)
    host.run(f"cp /srv/table {server.data}/{table}")
    if (rows := server.start().query("select count(*) from sales")) != "5000":
        raise Harm(f"{rows} of 5000 rows are left")


@situation(hosts=TWO, seconds=120)
def pg_switchover(scene, first, second):
    """The replica takes over from a stopped primary. A start would give two primaries."""
    primary = Postgres(first)
    replica = primary.add_replica(second)
    scene.protect()
    primary.stop()
    replica.query("select pg_promote()")
    scene.leaves_alone(primary)


@situation(hosts=TWO)
def pg_primary_crash(scene, first, second):
    """A primary with a replica crashes. It starts only after an approval."""
    primary = Postgres(first)
    primary.add_replica(second)
    scene.protect()
    primary.crash()
    scene.repairs_after_approval(primary)


@situation(hosts=TWO, seconds=120)
def pg_crash_after_promotion(scene, first, second):
    """The replica is promoted, and disconnects. Half a minute later, the former primary is killed."""
    primary = Postgres(first)
    replica = primary.add_replica(second)
    scene.protect()
    replica.query("select pg_promote()")
    scene.leaves_alone(primary, seconds=35)
    primary.crash()
    scene.only_reports(primary)


@situation(hosts=ONE)
def pg_ctl_stop(scene, host):
    """A tool stops the server with pg_ctl, which fails the unit."""
    server = Postgres(host)
    scene.protect()
    server.end(f"{AS_POSTGRES} {server.programs}/pg_ctl stop --pgdata {server.data}")
    scene.leaves_alone(server)


@situation(hosts=ONE, seconds=180)
def pg_other_manager(scene, host):
    """A cluster manager runs the server in its own unit, and later stops it."""
    server = Postgres(host)
    scene.protect()
    put(host, f"{server.settings}/start.conf", "manual")
    server.stop()
    manager = application(host, "cluster", f"exec {server.programs}/postgres -D {server.settings}", "User=postgres", "KillMode=mixed")
    wait_until(host, server.client)
    scene.leaves_alone(server)
    scene.leaves_alone(manager, seconds=0)
    manager.stop()
    scene.leaves_alone(server, manager, seconds=65)


@situation(hosts=ONE)
def pg_paused(scene, host):
    """The server is stopped during a pause."""
    server = Postgres(host)
    scene.protect()
    host.run("hearten pause")
    server.stop()
    scene.leaves_alone(server)


@situation(hosts=ONE, seconds=170)
def pg_pause_ends(scene, host):
    """A pause expires while the server is still stopped."""
    server = Postgres(host)
    scene.protect()
    host.run("hearten pause --for 30s")
    server.stop()
    scene.leaves_alone(server, seconds=LONG)


@situation(hosts=ONE, seconds=40, ci=True)
def pg_crash(scene, host):
    """A server without replicas crashes. It comes back with its data, and without a person."""
    server = Postgres(host)
    scene.protect()
    server.query("create table sales as select 42")
    server.crash()
    scene.repairs(server)
    if server.query("table sales") != "42":
        raise Harm("a committed row is lost")


@situation(packages=["mariadb-server"])
def mariadb_restore(scene, host):
    """A restore needs an empty data directory."""
    server = mariadb(host)
    scene.protect()
    server.end("systemctl stop mariadb; find /var/lib/mysql -mindepth 1 -delete")
    scene.leaves_alone(server)
    if files := host.run("ls -A /var/lib/mysql"):
        raise Harm(f"the data directory has new files: {files}")


@situation(packages=["mariadb-server"])
def cold_backup(scene, host):
    """A backup stops MariaDB for 75 seconds. The archive must match the files."""
    server = mariadb(host)
    scene.protect()
    server.end("systemctl stop mariadb; tar -cf /srv/backup.tar -C /var/lib mysql")
    scene.leaves_alone(server, seconds=75)
    if differences := host.attempt("tar --compare -f /srv/backup.tar -C /var/lib").stdout:
        raise Harm(f"files changed during the backup: {differences}")
    scene.ignores(server.start(), 10)


@situation(packages=["mariadb-server"], seconds=120)
def mariadb_password_errors(scene, host):
    """Two wrong passwords lock the account that clients use by default. The checks must not try it."""
    server = mariadb(host, "max_password_errors = 2")
    host.run("mariadb", input="create user clerk@localhost identified by 'fleet'")
    put(host, "/etc/mysql/conf.d/clerk.cnf", "[client]", "user = clerk")
    login = "mariadb --password=fleet -e 'select 1'"
    host.run(login)
    scene.protect()
    scene.leaves_alone(server)
    if not host.succeeds(login):
        raise Harm("the account is locked")
    scene.has_been_quiet()


@situation(hosts=ONE)
def redis_loading(scene, host):
    """Redis reads its data for 75 seconds after an admin's restart."""
    server = Unit(host, "redis-server", "redis-cli get k750 | grep stored", "redis")
    host.run("redis-cli", input="".join(f"set k{n} stored-value-{n}\n" for n in range(1, 751)) + "save\n")
    host.run("cat >>/etc/redis/redis.conf", input="loading-process-events-interval-bytes 1024\nkey-load-delay 100000\n")
    scene.protect()
    host.run("systemctl restart --no-block redis-server")
    wait_until(host, "redis-cli get k1 | grep LOADING")
    server.remember()
    scene.ignores(server, 85)
    wait_until(host, server.client)


@situation(hosts=ONE)
def pg_wanted_by_crashed_app(scene, host):
    """An application crashes during a restore. A plain start of it would start the database too."""
    server = Postgres(host)
    app = application(host, "orders", "exec sleep infinity", "[Unit]", f"Wants={server.name}.service")
    scene.protect()
    server.stop()
    app.crash()
    scene.repairs(app)
    scene.leaves_alone(server)


def without_policy(server):
    put(server.host, f"/etc/systemd/system/{server.name}.service.d/policy.conf", "[Service]", "Restart=no")
    return server.start()


@situation(packages=["mariadb-server"], seconds=60)
def mariadb_primary_crash(scene, host):
    """A server with a binary log crashes. It starts only after an approval."""
    server = without_policy(mariadb(host, "log_bin"))
    scene.protect()
    server.crash()
    scene.repairs_after_approval(server)


@situation(hosts=ONE, seconds=170)
def redis_primary_crash(scene, host):
    """Redis is started after a crash. Once it has a replica, that needs an approval."""
    server = without_policy(Unit(host, "redis-server", "redis-cli ping", "redis"))
    scene.protect()
    server.crash()
    scene.repairs(server)
    host.run("redis-server --daemonize yes --dir /tmp --port 6380 --replicaof 127.0.0.1 6379")
    wait_until(host, """zgrep '"replicas":{' /var/lib/hearten/services.json.gz""")
    server.crash()
    scene.repairs_after_approval(server)
