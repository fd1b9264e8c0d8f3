"""A server works, or a person holds it, although a probe may fail. It must be neither reloaded nor restarted."""

from ..play import reboot
from .scene import LONG, happens
from .situation import FalseAlarm, Harm, Topic
from .units import CURL, Unit, Visitors, nginx, php_unit, put, wait_until, write_site

situation = Topic()


def keeps_serving(scene, server, visitors):
    scene.leaves_alone(server, seconds=LONG)
    visitors.are_still_served()
    scene.has_been_quiet()


@situation(seconds=170)
def half_edited(scene, host):
    """Visitors use up the connections of nginx, while an edit that it has not loaded is on the disk."""
    put(host, "/etc/nginx/nginx.conf", "pid /run/nginx.pid;", "events { worker_connections 8; }", "http { include sites-enabled/*; }")
    web = nginx(host, "listen 80;")
    scene.protect()
    write_site(host, "listen 80; listen 8099;")
    # The listener and the channel to the master take the other two connections.
    visitors = Visitors(host, 6)
    wait_until(host, f"! {web.client}")
    scene.leaves_alone(web, seconds=LONG)
    if host.run("ss -Hltn sport 8099"):
        raise Harm("the edit went live")
    visitors.are_still_served()
    scene.has_been_quiet()


@situation(hosts=["web-1", "web-2"], seconds=240)
def nginx_mixed_hosts(scene, _, host):
    """The probe fits the first host. The second one expects the PROXY protocol."""
    address = "--haproxy-protocol 127.0.0.1"
    web = nginx(host, "listen 80 proxy_protocol;", f"{address}/health")
    visitors = Visitors(host, address=address)
    scene.protect(all_pass=False)
    keeps_serving(scene, web, visitors)


@situation(seconds=170)
def nginx_port_changed(scene, host):
    """The admin gives nginx a new port, so the probe asks the wrong one."""
    scene.protect()
    web = nginx(host, "listen 8099;", "127.0.0.1:8099/health")
    keeps_serving(scene, web, Visitors(host, address="127.0.0.1:8099"))


@situation(packages=["apache2"], seconds=170)
def apache_saturated(scene, host):
    """Slow visitors occupy each process of Apache."""
    put(host, "/etc/apache2/conf-enabled/small.conf", "MaxRequestWorkers 3", "StartServers 3")
    host.run("systemctl disable --now nginx; a2dismod mpm_event; a2enmod mpm_prefork; touch /var/www/html/health")
    web = Unit(host, "apache2", f"{CURL} 127.0.0.1/health", "apache").start()
    scene.protect()
    visitors = Visitors(host, 3)
    wait_until(host, f"! {web.client}")
    keeps_serving(scene, web, visitors)


@situation(packages=["php-fpm"], seconds=170)
def php_saturated(scene, host):
    """Each process of PHP-FPM waits in a script, and uses no processor."""
    php = Unit(host, php_unit(host), word="php").start()
    put(host, "/srv/report.php", "<?php sleep(600);")
    nginx(host, """listen 80; location /video { fastcgi_pass unix:/run/php/php-fpm.sock; fastcgi_read_timeout 10m;
        include fastcgi_params; fastcgi_param SCRIPT_FILENAME /srv/report.php; }""")
    scene.protect()
    keeps_serving(scene, php, Visitors(host, 7))


@situation(packages=["haproxy"])
def haproxy_tcp(scene, host):
    """The only backend of a TCP proxy is stopped. The proxy is not at fault."""
    host.run("cat >>/etc/haproxy/haproxy.cfg", input="listen front\n mode tcp\n bind :81\n server shop 127.0.0.1:8080 check\n")
    proxy = Unit(host, "haproxy", f"{CURL} 127.0.0.1:81/health").start()
    scene.protect()
    host.run("systemctl stop shop")
    scene.leaves_alone(proxy)


@situation(downloads=["fail2ban", "python3-systemd"], seconds=300)
def fail2ban(scene, host):
    """A strict jail may take the probes of sshd for an attack, and block them."""
    put(host, "/etc/ssh/sshd_config.d/address.conf", f"ListenAddress {host.address}")
    put(host, "/etc/fail2ban/jail.d/strict.local",
        "[sshd]", "enabled = true", "backend = systemd", "banaction = nftables", "mode = aggressive", "maxretry = 3")
    host.run(f"echo 127.0.1.1 {host.name} >>/etc/hosts")
    login = f"ssh -o ConnectTimeout=5 {host.address} true"
    sshd = Unit(host, "ssh", login).start()
    Unit(host, "fail2ban", "fail2ban-client status sshd").start()
    scene.protect()
    is_banned = happens(lambda: host.succeeds("grep -w Ban /var/log/fail2ban.log"))
    scene.ignores(sshd, LONG if is_banned else 0)
    if is_banned:
        raise FalseAlarm("fail2ban has banned the host for its probes")


@situation(seconds=190)
def sshd_socket(scene, host):
    """After a reboot, sshd doesn't run until its socket gets a connection."""
    login = "ssh 127.0.0.1 true"
    host.run("systemctl disable --now ssh")
    Unit(host, "ssh.socket", login).start()
    scene.protect()
    reboot(host)
    happens(scene.problems)
    if not host.succeeds(login):
        raise Harm("no one can log in")
    scene.has_been_quiet()


@situation(seconds=300)
def sshd_as_on_ubuntu(scene, host):
    """Only the socket is enabled, and the service requires it. sshd first runs after the setup, freezes, and loses its port."""
    host.run("systemctl disable --now ssh")
    put(host, "/etc/systemd/system/ssh.socket.d/required.conf", "[Install]", "RequiredBy=ssh.service")
    socket = Unit(host, "ssh.socket", word="ssh")
    socket.start()
    scene.protect()
    sshd = Unit(host, "ssh", "timeout 30 ssh 127.0.0.1 true")
    host.run(sshd.client)
    wait_until(host, "hearten host show web-1 | grep sshd:ssh.service")
    scene.wait_for_checks()
    scene.has_been_quiet()
    sshd.remember()
    sshd.freeze()
    host.attempt(sshd.client)
    scene.continues(sshd)
    scene.has_been_quiet()
    host.run("""systemctl stop ssh.socket ssh
        systemd-run -q python3 -c 'import socket, time; held = socket.create_server(("", 22)); time.sleep(999)'
        sleep 2; ! systemctl start ssh.socket""")
    return scene.reports(socket, "^ops problem: ")[:200]


@situation(seconds=60)
def timer_of_a_snap(scene, host):
    """snapd stops its timers during a refresh, so only the timer of an admin must keep running."""
    for name in "snap.certbot.renew", "report":
        put(host, f"/etc/systemd/system/{name}.service", "[Service]", "Type=oneshot", "ExecStart=/bin/true")
        put(host, f"/etc/systemd/system/{name}.timer", "[Timer]", "OnCalendar=yearly", "[Install]", "WantedBy=timers.target")
        Unit(host, f"{name}.timer").start()
    scene.protect()
    wait_until(host, "hearten host show web-1 --json | grep '\"timer:report.timer'")
    if host.succeeds("hearten host show web-1 --json | grep '\"timer:snap'"):
        raise FalseAlarm("the timer of a snap is watched")


@situation(packages=["strace"], seconds=170)
def debugger_attached(scene, host):
    """A tracer holds the only worker of nginx, as a debugger does at a breakpoint."""
    host.run("sed -i '/^worker_processes/d' /etc/nginx/nginx.conf")
    web = nginx(host).start()
    scene.protect()
    host.run("setsid --fork strace -e inject=accept4:delay_enter=600s -p $(pgrep -P $(cat /run/nginx.pid)) >/run/terminal 2>&1")
    wait_until(host, f"! {web.client}")
    scene.leaves_alone(web, seconds=LONG)


@situation(needs_cgroup2=True, seconds=170)
def systemctl_freeze(scene, host):
    """The admin suspends nginx with `systemctl freeze`."""
    web = nginx(host)
    scene.protect()
    host.run(f"systemctl freeze nginx; ! {web.client}")
    scene.leaves_alone(web, seconds=LONG)
    if web.works():
        raise Harm("nginx was thawed")
