"""Full disks, leaks and floods, and the data that must stay."""

import re
import socket
import threading
from pathlib import Path

from ..host import GATEWAY, Host
from ..system import run
from .approval import UNDO
from .healing import ends, protect, question, shops
from .scene import Scene, happens
from .situation import FalseAlarm, Harm, Missed, Topic
from .units import application, nginx, put, wait_until

situation = Topic()

FOR_GOOD = "hearten approve --always --cleanup --leaks"
# While /run/NAME exists, it appends so many KiB in a second to this file.
WRITER = """import os, sys, time
name, path, kib = sys.argv[1:]
file = open(path, "ab", buffering=0)
while not time.sleep(0.1):
    try: os.path.exists(f"/run/{name}") and file.write(b"DEBUG the cart is empty, so try again and again\\n" * (2 * int(kib)))
    except OSError: pass"""
# It reports what it has taken as the memory of the host, and so stands in for a real limit.
LEAK = """import os, time
kept = []
while not time.sleep(0.5):
    if os.path.exists("/run/leak") and len(kept) < 140: kept.append(b"x" * (1 << 20))
    open("/run/meminfo", "r+").write(f"MemTotal: 250000 kB\\nMemAvailable: {145000 - 1024 * len(kept):06} kB\\n")"""


def percent(host: Host) -> int:
    return int(host.run("df --output=pcent /srv | tail -n 1").strip().rstrip("%"))


def writer(host: Host, name: str, path: str, kib: int) -> None:
    put(host, "/opt/writer.py", WRITER)
    host.run(f"mkdir -p {Path(path).parent}")
    application(host, name, f"exec python3 /opt/writer.py {name} {path} {kib}")


def with_data(host: Host) -> str:
    """Fills the disk of /srv to 70 % with an old archive. Returns the command that proves all data whole."""
    host.run("""mkdir -p /srv/queue /var/log/mysql; seq 400000 | tee /srv/queue/000001.log >/var/log/mysql/mysql-bin.000001
        fallocate -l $(($(df --output=size -k /srv | tail -n 1) * 7 / 10 - $(df --output=used -k /srv | tail -n 1)))K /srv/old.tar
        touch -d -1year /srv/old.tar; md5sum /srv/old.tar /srv/queue/* /var/log/mysql/* >/root/sums""")
    return "md5sum --check /root/sums"


@situation(ci=True, seconds=170)
def runaway_log(scene: Scene, host: Host) -> str:
    """A log runs away. One approval cuts it, also the second time and after a restart of the agent. No data goes."""
    host.run("mount -t tmpfs -o size=300M none /srv")
    writer(host, "cart", "/srv/cart/debug.log", 1200)
    protect(scene, host, "cart")
    is_whole = with_data(host)
    host.run("touch /run/cart")
    command = question(scene, 1, "fills up in about", "/srv/cart/debug.log has .* cart.service writes it", "Remove the middle of", UNDO)
    if "/srv/cart/debug.log" not in (status := host.run(f"hearten status {host.name}")):
        raise Missed(status)
    if host.succeeds("grep 'hearten has removed' /srv/cart/debug.log") or host.succeeds(command + "0"):
        raise Harm("it was cut without its approval")
    host.run(command)
    ends(scene, 1)
    host.run("systemctl restart hearten")
    if not happens(lambda: "an approved cut was repeated" in host.run("journalctl -u hearten")):
        raise Missed(f"it was not cut again, and the disk has {percent(host)} %")
    if len(scene.problems()) > 1:
        raise FalseAlarm(str(scene.messages()))
    if not host.succeeds(is_whole):
        raise Harm("data is lost")
    return f"{scene.messages()} {status}"


@situation(seconds=170)
def full_disk_on_a_lone_host(scene: Scene, host: Host) -> str:
    """Root's log takes each byte at once, and a service crashes. A standing approval ends both, and wakes no one."""
    web = nginx(host).start()
    writer(host, "cart", "/var/log/cart/debug.log", 200_000)
    protect(scene, host, "cart")
    is_whole = with_data(host)
    host.run(f"{FOR_GOOD}; touch /run/cart")
    wait_until(host, "test $(df --output=avail / | tail -n 1) = 0")
    web.crash()
    if not happens(lambda: host.succeeds("hearten incident list | grep -i cleanup || grep -m 1 'hearten has removed' /var/log/cart/debug.log")):
        raise Missed(f"no cleanup has run: {scene.messages()}")
    host.run("rm /run/cart")
    scene.repairs(web)
    if not happens(lambda: percent(host) < 80) or not host.succeeds(is_whole):
        raise Harm(f"the disk has {percent(host)} %, or data is lost")
    scene.has_been_quiet()
    return str(scene.messages())


@situation(seconds=170)
def data_takes_all_inodes(scene: Scene, host: Host) -> str:
    """Sessions take each inode. They are named and stay, the caches go, and a crashed service is started."""
    web = nginx(host).start()
    protect(scene, host, "nginx")
    host.run(f"{FOR_GOOD}; mkdir /var/spool/shop; head -c 9M /dev/zero >/var/cache/apt/archives/old_1_all.deb")
    used = int(host.run("df --output=iused / | tail -n 1"))
    run("mount", "-o", f"remount,nr_inodes={used + 3000}", host.folder)
    host.run("cd /var/spool/shop; systemd-run -q -u filler --same-dir sh -c 'while sleep 0.2; do seq 9000 | xargs touch; done'")
    if not happens(lambda: scene.problems("/var/spool/shop has .* files")):
        raise Missed(str(scene.messages()))
    count = host.run("ls /var/spool/shop | wc -l")
    web.crash()
    scene.repairs(web)
    if host.succeeds("test -e /var/cache/apt/archives/old_1_all.deb"):
        raise Missed("the cache of apt has stayed")
    if int(host.run("ls /var/spool/shop | wc -l")) < int(count):
        raise Harm("sessions are gone")
    return str(scene.messages())


@situation(seconds=200)
def backup_comes_and_goes(scene: Scene, host: Host) -> None:
    """A backup fills the disk to 88 %, beside old logs that a standing approval would cover. Nothing happens."""
    protect(scene, host, "nginx")
    host.run(f"{FOR_GOOD}; seq 3000000 >/var/log/nginx/access.log.1")
    with_data(host)
    host.run("while test $(df --output=pcent / | tail -n 1 | tr -d %) -lt 88; do head -c 1M /dev/zero >>/srv/backup.tar; sleep 1; done")
    if happens(scene.messages, 60) or not host.succeeds("test -s /var/log/nginx/access.log.1"):
        raise Harm(f"the log is gone, or a message has come: {scene.messages()}")


@situation(ci=True, seconds=150)
def leak_with_a_standing_approval(scene: Scene, host: Host) -> str:
    """A service leaks. It is restarted before the memory is gone, and no one is woken."""
    put(host, "/opt/leak.py", LEAK)
    host.run("cp /proc/meminfo /run/meminfo; truncate -s 44 /run/meminfo; mount --bind /run/meminfo /proc/meminfo")
    cart = application(host, "cart", "rm -f /run/leak; exec python3 /opt/leak.py")
    protect(scene, host, "cart")
    host.run(f"{FOR_GOOD}; touch /run/leak")
    scene.repairs(cart)
    if not happens(lambda: scene.messages("standing approval")):
        raise Missed(str(scene.messages()))
    if "will take the rest" not in (story := host.run("hearten incident explain INC-1")):
        raise Missed(f"it has waited until the memory was full: {story}")
    scene.has_been_quiet()
    return str(scene.messages())


def crawl(address: str, source: str, stop: threading.Event) -> None:
    while not stop.is_set():
        try:
            with socket.create_connection((address, 80), 30, (source, 0)) as connection:
                connection.sendall(b"GET /slow HTTP/1.0\r\nHost: cart.example\r\n\r\n")
                connection.recv(99)
        except OSError:
            stop.wait(1)


@situation(seconds=220, packages=("nftables",))
def one_client_floods(scene: Scene, host: Host) -> str:
    """One client keeps the only worker busy. It is named, and one approval blocks it. Nothing is restarted."""
    [cart] = shops(host, "cart")
    host.run("sed -i 's/^        end = /        time.sleep(self.path == \"\\/slow\" and 0.5); end = /' /opt/shop.py")
    cart.start()
    protect(scene, host, "cart")
    happens(lambda: False, 25)
    source, stop = re.sub(r"\d+$", "99", GATEWAY), threading.Event()
    run("ip", "address", "add", f"{source}/24", "dev", "switch")
    for _ in range(60):
        threading.Thread(target=crawl, args=(host.address, source, stop), daemon=True).start()
    try:
        host.run(question(scene, 1, f"connections come from {source}", f"Block {source} on port 80 for an hour", UNDO))
        ends(scene, 1)
    finally:
        stop.set()
    if change := cart.change():
        raise Harm(f"cart {change}")
    if len(scene.problems()) > 1 or "firewall" in host.run("hearten changes"):
        raise FalseAlarm(f"{scene.messages()} {host.run('hearten changes')}")
    return str(scene.messages())
