"""Starts other people's configurations of a web server, and asks the server itself for its sites. A site is a list of names."""

import json
import re
import sys
from pathlib import Path

from ..admins.scene import Scene, happens
from ..admins.units import put
from ..system import Wrong, run
from .hosts import StackHost
from .world import boot

PEM = "/etc/site.pem"
# The host lacks their certificates, logs, users and sockets.
REPLACED = [
    (r"(?im)^(\s*(?:ssl_\w*certificate\w*|SSL\w*Certificate\w*File)\s+)[^\s;]+", rf"\1{PEM}"),
    (r"(?im)^(\s*(?:access_log|error_log|CustomLog|ErrorLog)\s+)\"?[/l$][^\s;]+", r"\1/var/log/site.log"),
    (r"(?m)^\s*(?:ssl_dhparam|user|group|chroot|daemon|stats socket|maxconn) .*", ""),
    (r"(?m)^\s*pid .*;", "pid /run/nginx.pid;"),
    (r"(?m)^(\s*\w+_(?:cache|temp)_path\s+)[^\s;]*/([\w-]+)/?", r"\1/run/\2"),
    (r" (crt|ca-file)(?:-list)? \S+", rf" \1 {PEM}"),
    (r"(?m)^(\s*tls) /\S+ /\S+", rf"\1 {PEM} {PEM}"),
    (r"output file \S*/", "output file /tmp/"),
]
TESTS = {"nginx": "nginx -t", "apache2": "apachectl -t", "haproxy": "haproxy -c -f /etc/haproxy/haproxy.cfg",
         "caddy": "env $(cat /etc/site.env) caddy adapt --config /etc/caddy/Caddyfile"}
CORRECTIONS_MAX = 40


def of_nginx(host):
    blocks = re.split(r"\bserver\s*\{", re.sub(r"(?m)(^|\s)#.*", "", host.run("nginx -T 2>/dev/null")))
    return [[name.strip("\"'") for names in re.findall(r"(?<![$\w])server_name\s+([^;]+)", block) for name in names.split()] for block in blocks]


def of_apache(host):
    found = re.findall(r"(?m)(?:namevhost|^\S+:\S+) +(\S+) \(.*((?:\n.* alias .*)*)", host.run("apachectl -S 2>/dev/null"))
    return [[name, *re.findall(r"alias (\S+)", aliases)] for name, aliases in found]


def of_caddy(host):
    return [[name] for names in re.findall(r'"host":(\[.*?\])', host.run(f"{TESTS['caddy']} 2>/dev/null")) for name in json.loads(names)]


def of_haproxy(host):
    def ask(command):
        return host.run(f"echo '@1 {command}; quit' | socat -t 5 - UNIX-CONNECT:/run/haproxy-master.sock,retry=10")

    lines, sites = host.run("cat /etc/haproxy/haproxy.cfg").splitlines(), []
    for kind in ("acl", "map"):
        for number, fetch, line in re.findall(r"(?m)^(-?\d+) (.*) line (\d+)", ask(f"show {kind}")):
            if re.search(r"(?i)host\)|_sni", lines[int(line) - 1]) and re.search("hdr|sni|map|var", fetch):
                names = re.findall(r"0x\w+ (\S+?)(?::\d+)?\s", ask(f"show {kind} #{number}" if kind == "acl" else f"show map {fetch.split()[0][1:-1]}"))
                sites += [names] if kind == "acl" else [[name] for name in names]
    return sites


REPORTS = {"nginx": of_nginx, "apache2": of_apache, "caddy": of_caddy, "haproxy": of_haproxy}


def start(host, server, folder):
    """Drops each line that the server refuses."""
    host.run(f"systemctl stop {server}; systemctl reset-failed; rm -r /etc/{server}; cp -a /root/{server} /etc; rm -f /etc/{server}/sites-enabled/*")
    variables = {}
    for path in filter(Path.is_file, folder.rglob("*")):
        text = path.read_text(errors="replace")
        for pattern, new in REPLACED:
            text = re.sub(pattern, new, text)
        variables |= {name: f"{name.lower().replace('_', '-')}.example" for name in re.findall(r"\{\$(\w+)\}", text)}
        put(host, f"/etc/{server}/{path.relative_to(folder)}", text)
    put(host, "/etc/site.env", *map("=".join, variables.items()))
    for dropped in range(CORRECTIONS_MAX):
        if (test := host.attempt(TESTS[server])).returncode == 0:
            break
        error = "\n".join(line for line in test.stdout.splitlines() if not re.search(r"(?i)\bwarn", line))
        if unknown := re.search(r"(?:host not found in upstream \"|could not resolve address ')([\w.-]+)", error):
            host.run(f"echo 127.0.0.2 {unknown[1]} >>/etc/hosts")
        elif place := re.findall(rf"(/etc/{server}/[^\s:]+):(\d+)", error)[:1] or [one[::-1] for one in re.findall(r"line (\d+) of (\S+):", error)[-1:]]:
            host.run(f"sed -i {place[0][1]}d {place[0][0]}")
        else:
            raise Wrong(f"after {dropped} corrections: {error}")
    host.run(f"systemctl start {server} || {{ journalctl -o cat -n 12 -u {server}; false; }}")


def compare(host, sites):
    """Returns the sites that are asked, named, and missed."""
    asked = set(re.findall(r"sites:https?://([\w.-]+)", host.run(f"hearten host show {host.name} --json")))
    notes = " ".join(row["what"].lower() for row in json.loads(host.attempt("hearten status --json").stdout).get("unwatched", []))
    groups = [], [], []
    for names in sites:
        groups[0 if asked & {name.strip(".") for name in names} else 1 if any(f" {name} " in notes for name in names) else 2].append(names)
    return groups


def main(fleet_of, order, ready):
    fleet, server, rows = fleet_of(["web-1"], {}, kind=StackHost), order["server"], []
    host = fleet.admin
    host.insert(order["layers"])
    boot([host])
    run("ip", "netns", "exec", host.name, "sysctl", "net.ipv4.ip_nonlocal_bind=1", "net.ipv6.ip_nonlocal_bind=1")
    put(host, "/etc/systemd/system/caddy.service.d/site.conf", "[Service]", "EnvironmentFile=/etc/site.env")
    host.run(f"""openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=a -keyout - -out - 2>/dev/null >{PEM}; chmod 644 {PEM}
        a2enmod -q ssl rewrite headers expires macro proxy_http proxy_fcgi proxy_balancer lbmethod_byrequests vhost_alias
        echo 127.0.1.1 {host.name} >>/etc/hosts
        cp -a /etc/{server} /root; systemctl daemon-reload""")
    Scene(fleet, ready, None).protect("check = [{ name = 'sites', site = '*', every = '5s', timeout = '4s' }, { name = 'work', work = 'cron*' }]")
    for folder in map(Path, order["folders"]):
        try:
            start(host, server, folder)
        except Wrong as error:
            print(f"{folder.name:24}doesn't start: {' '.join(str(error).split())[-500:]}", file=sys.stderr)
            continue
        # A site without a name is asked as localhost.
        sites = [["localhost" if name == "127.0.1.1" else name.lower() for name in names if name not in ("", "_")] for names in REPORTS[server](host)]
        sites = list(filter(None, sites))
        happens(lambda sites=sites: not compare(host, sites)[2], 75)
        # A site can be named before its check has run.
        happens(lambda sites=sites: not compare(host, sites)[1], 10)
        asked, named, missed = compare(host, sites)
        print(f"{folder.name:24}{len(asked):3} asked{len(named):3} named{len(missed):3} missed {missed or ''}", file=sys.stderr)
        rows.append([len(asked), len(named), len(missed)])
    return rows
