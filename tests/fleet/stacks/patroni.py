"""PostgreSQL under Patroni on two hosts. A third has etcd, and HAProxy leads its clients to the primary."""

DEBIAN = "patroni postgresql python3-etcd etcd-server haproxy"
HOSTS = ["proxy-1", "db-1", "db-2"]
PROGRAMS = "/usr/lib/postgresql/17/bin"


def set_up(site):
    first, *databases = site.hosts
    site.put("/etc/default/etcd", f"ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379\nETCD_ADVERTISE_CLIENT_URLS=http://{first.address}:2379")
    site.enable("etcd")
    for host in databases:
        site.put("/etc/patroni/config.yml", f"""
            scope: {site.name}
            name: {host.name}
            restapi:
              listen: 0.0.0.0:8008
              connect_address: {host.address}:8008
            etcd3:
              hosts: {first.address}:2379
            watchdog:
              mode: "off"
            bootstrap:
              dcs: {{ttl: 20, loop_wait: 5, retry_timeout: 5, postgresql: {{use_pg_rewind: true}}}}
              initdb: [data-checksums, wal-segsize: "1"]
              pg_hba: [host all all 10.0.0.0/24 scram-sha-256, host replication all 10.0.0.0/24 scram-sha-256]
            postgresql:
              listen: 0.0.0.0:5432
              connect_address: {host.address}:5432
              data_dir: /var/lib/postgresql/{site.name}
              bin_dir: {PROGRAMS}
              pgpass: /var/lib/postgresql/pgpass
              authentication:
                superuser:
                  username: postgres
                  password: {site.password('superuser')}
                replication:
                  username: replicator
                  password: {site.password('replication')}""", "640", "root:postgres", host)
        site.enable("patroni", host)
        site.run("curl -fs --retry 60 --retry-delay 1 --retry-all-errors localhost:8008/health", host)
    servers = "".join(f"    server {host.name} {host.address}:5432 check port 8008\n" for host in databases)
    site.run(f"""cat >>/etc/haproxy/haproxy.cfg <<END
listen primary
    mode tcp
    option tcplog
    bind :{site.port}
    option httpchk
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
{servers}END""")
    site.enable("haproxy")


def query(site, text):
    address = f"postgresql://postgres:{site.password('superuser')}@127.0.0.1:{site.port}?connect_timeout={site.patience}"
    return site.run(f"timeout {site.patience} {PROGRAMS}/psql '{address}' -qAtc \"create table if not exists orders (text text); {text}\"")


def write(site, text):
    query(site, f"insert into orders values ('{text}')")


def read(site):
    return query(site, "select text from orders")
