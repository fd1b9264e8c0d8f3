"""Unbound answers the clients, and asks BIND for the zone of the office."""

import socket

DEBIAN = "bind9 bind9-dnsutils unbound"
ADDRESS = "192.0.2.80"


def set_up(site):
    site.put("/etc/bind/named.conf.options", f"""
        options {{
            directory "/var/cache/bind";
            listen-on port {site.port} {{ 127.0.0.1; }};
            listen-on-v6 {{ none; }};
            recursion no;
            notify no;
            dnssec-validation no;
        }};""")
    site.put("/etc/bind/named.conf.local", f"""
        zone "{site.domain}" {{
            type primary;
            file "/etc/bind/zones/db.{site.name}";
        }};""")
    site.put(f"/etc/bind/zones/db.{site.name}", f"""
        $TTL 2
        @       IN SOA ns hostmaster 2026010101 3600 600 86400 2
        @       IN NS  ns
        ns      IN A   {site.host.address}
        server  IN A   {ADDRESS}
        www     IN CNAME server""")
    site.put(f"/etc/unbound/unbound.conf.d/{site.name}.conf", f"""
        server:
            interface: 0.0.0.0
            access-control: 10.0.0.0/24 allow
            do-not-query-localhost: no
            module-config: "iterator"
        forward-zone:
            name: "."
            forward-addr: 127.0.0.1@{site.port}""")
    site.run("rm /etc/unbound/unbound.conf.d/root-auto*; echo ROOT_TRUST_ANCHOR_UPDATE=false >/etc/default/unbound")
    site.enable("named unbound")


def visit(site):
    name = b"".join(bytes([len(label)]) + label.encode() for label in f"www.{site.domain}.".split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as connection:
        connection.settimeout(site.patience)
        connection.connect((site.host.address, 53))
        # One question with recursion, for an address of the class IN.
        connection.send(bytes.fromhex("0001 0100 0001 0000 0000 0000") + name + bytes.fromhex("0001 0001"))
        return socket.inet_aton(ADDRESS) in connection.recv(512)
