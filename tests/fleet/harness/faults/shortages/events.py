"""Chooses a shortage or a look-alike from a seed. It is pure."""

import dataclasses
import json
import random
import shlex
from collections.abc import Callable
from typing import Any

from ..plan import Action, Event, Plan, escaped, word
from ..site import Site
from .layout import MEBIBYTE, POSTGRES, TASKS, Layout
from .traffic import an_address

SPACE, INODES, MEMORY, TRAFFIC = "space", "inodes", "memory", "traffic"
# The two standing approvals.
CLEANUP, LEAKS = "cleanup", "leaks"
# A round goes on for so many seconds after its resource has run out.
AFTERMATH = 100
BROWSERS = ["Mozilla/5.0 (X11; Linux x86_64) Firefox/140.0", "Mozilla/5.0 (iPhone) Safari/604.1", "Mozilla/5.0 (Windows NT 10.0) Chrome/141.0"]


@dataclasses.dataclass
class Shortage:
    """All that a round needs beside its event. The `names` of that event are patterns for the culprit."""

    resource: str
    name: str = ""
    is_look_alike: bool = False
    # How long each side is watched.
    seconds: int = 0
    # The files and folders that grow. Those in `data` may never go.
    paths: list[str] = dataclasses.field(default_factory=list)
    data: list[str] = dataclasses.field(default_factory=list)
    # The service that leaks.
    leaker: str = ""
    # A script that runs before the event.
    preparation: str = ""
    # What the world outside does.
    traffic: dict[str, Any] | None = None
    image_bytes: int = 0
    refuses_wal: bool = False
    # This look-alike leaves the disk almost full, so a page is no false alarm.
    stays_tight: bool = False
    has_standing_approvals: bool = False
    # The seconds from the event to the daily job of a rival.
    daily_after: int = 0


Choice = tuple[Event, Shortage]


def task(name: str, do: str, **arguments: object) -> str:
    """Returns a script that gives a service its task."""
    return f"printf %s {shlex.quote(json.dumps({'do': do, **arguments}))} >{TASKS}/new; mv {TASKS}/new {TASKS}/{name}"


def job(name: str, do: str, user: str = "root", **arguments: object) -> str:
    """Returns a script that starts a job, as a timer would."""
    program = f"{TASKS}/programs/{name}"
    return f"{task(name, do, **arguments)}; install -D /usr/local/lib/workload {program}; systemd-run -q -u {name} --uid {user} {program}"


def context(size: int) -> str:
    """Returns a script that enters a folder in memory, with a new file `bundle`."""
    return f"mkdir -p /tmp/context; cd /tmp/context; head -c {size} /dev/urandom >bundle"


def megabytes(size: float) -> str:
    return f"{size / MEBIBYTE:.1f} MB"


class Events:
    def __init__(self, seed: int, site: Site, world: dict[str, Any]) -> None:
        self.dice, self.layout, self.host = random.Random(f"shortage {seed}"), Layout(site), site.stack.hosts[0]
        self.room, self.disk_bytes = world["room"], world["disk_bytes"]
        # The resource runs out after this time.
        self.seconds = self.dice.randrange(130, 180)
        self.rate = self.room["bytes"] / self.seconds

    def plan(self, name: str | None = None) -> Plan:
        chosen = self.dice.choices(list(WEIGHTS), list(WEIGHTS.values()))[0]
        name = name or chosen
        has_standing_approvals, daily_after = self.dice.random() < 0.5, self.dice.randrange(self.seconds + AFTERMATH // 2)
        event, shortage = KINDS[name](self)
        is_look_alike = name in LOOK_ALIKES
        shortage = dataclasses.replace(shortage, name=name, is_look_alike=is_look_alike, has_standing_approvals=has_standing_approvals,
                                       daily_after=daily_after, seconds=self.seconds + (AFTERMATH // 2 if is_look_alike else AFTERMATH))
        text = f"{'[standing approvals] ' * has_standing_approvals}{name}: {event.text}"
        return Plan(dataclasses.replace(event, kind="look-alike" if is_look_alike else "shortage", text=text), shortage=dataclasses.asdict(shortage))

    def event(self, text: str, script: str, names: list[str] | None = None) -> Event:
        return Event("", text, [Action("script", self.host, script)], names or [])

    def growth(self, text: str, script: str, names: list[str], **facts: Any) -> Choice:
        return self.event(f"{text}, with {megabytes(self.rate)}/s", script, names), Shortage(SPACE, **facts)

    def until(self, low: int, high: int) -> int:
        """The bytes that fill the disk to a percentage between these."""
        return int(self.room["bytes"] - self.disk_bytes * (100 - self.dice.uniform(low, high)) / 100)

    # ---- Logs

    def runaway(self, service: str, path: str, real_path: str = "") -> Choice:
        return self.growth(f"{service} floods {path}", task(service, "write_log", path=path, rate=self.rate), [word(service)], paths=[real_path or path])

    def runaway_log(self) -> Choice:
        return self.runaway(self.layout.worker, self.layout.log)

    def log_of_root(self) -> Choice:
        """It also takes the reserve, so the agent's own folder has no byte left."""
        return self.runaway(self.layout.root_worker, self.layout.root_log)

    def log_behind_mount(self) -> Choice:
        (target, source), name = self.dice.choice(sorted(self.layout.mounts.items())), self.dice.choice(["debug.log", "sql.log", "requests.log"])
        return self.runaway(self.layout.worker, f"{target}/{name}", f"{source}/{name}")

    def deleted_log(self) -> Choice:
        service, path = self.dice.choice([(self.layout.worker, self.layout.log), (self.layout.root_worker, self.layout.root_log)])
        script = f"{task(service, 'write_log', path=path, rate=self.rate)}; systemd-run -q --on-active={self.dice.randrange(5, 40)} --timer-property=AccuracySec=1 rm {path}"
        return self.growth(f"{service} floods {path}, which the admin deletes", script, [word(service)], paths=[path])

    def rotated_logs(self) -> Choice:
        path = self.layout.kept_log
        rotation = job("rotate", "repeat", script=f"logrotate /etc/logrotate.d/{path.split('/')[3]}", every=5)
        return self.growth(f"logrotate keeps each old {path}", f"{task(self.layout.worker, 'append_log', path=path, rate=self.rate)}; {rotation}",
                           [word(self.layout.worker)], paths=[path])

    def journal(self) -> Choice:
        """With its defaults, journald leaves 15 % of a disk free."""
        path, service = "/etc/systemd/journald.conf.d/size.conf", self.dice.choice([self.layout.worker, self.layout.root_worker])
        limits = f"mkdir -p $(dirname {path}); printf '[Journal]\\nSystemMaxUse=20G\\nSystemKeepFree=0\\n' >{path}; systemctl restart systemd-journald"
        event, shortage = self.growth(f"{service} floods the journal, which may take 20 GB", task(service, "write_journal", rate=self.rate),
                                      [r"(?i)\bjournald?\b", word(service)], paths=["/var/log/journal"], preparation=limits)
        return dataclasses.replace(event, touched=[path]), shortage

    def container_log(self) -> Choice:
        name, box = self.layout.container, "/bin/busybox"
        text = f"ERROR the queue has refused a job; payload: {self.dice.randbytes(1000).hex()}"
        loop = f'while :; do {box} yes "$({box} date) {text}" | {box} head -c {int(self.rate)} & {box} sleep 1; done >/proc/1/fd/1'
        return self.growth(f"the container {name} floods its log", f"docker exec -d {name} {box} sh -c {shlex.quote(loop)}", [word(name), r"-json\.log"])

    def small_logs(self) -> Choice:
        """Root takes the last byte and the last inode at about the same time."""
        service = self.layout.root_worker
        folder, size = f"/var/log/{service}-runs", (self.room["root_bytes"] // self.room["inodes"] // 4096 + 1) * 4096
        script = task(service, "write_files", pattern=f"{folder}/run-{{}}.log", size=size, rate=size * self.room["inodes"] / self.seconds, is_text=True)
        return self.event(f"{service} leaves a log of each run in {folder}, until no byte and no inode is left", script, [word(service)]), Shortage(SPACE, paths=[folder])

    # ---- Images and caches

    def deploy(self, version: str, built_bytes: int = 0) -> str:
        """With `built_bytes`, the host makes the image itself, so no registry has it."""
        image = f"{self.layout.repository}:{version}"
        build = f"{context(built_bytes)}; install -D /bin/busybox bin/busybox; tar -c . | docker import - {image}"
        return f"{build if built_bytes else f'docker pull -q {image}'}; {self.layout.run_container(image)}"

    def layer_bytes(self) -> int:
        """Docker needs room for a new layer twice, and removes one that doesn't fit. So only small layers fill a disk to its reserve."""
        return int((self.room["root_bytes"] - self.room["bytes"]) * self.dice.uniform(0.28, 0.36))

    def images(self) -> Choice:
        size, is_built = self.layer_bytes(), self.dice.random() < 0.25
        script = job("deploy", "repeat", script=self.deploy("3.1.$1", size * is_built), every=size / self.rate)
        return self.growth(f"each deploy of {self.layout.container} leaves a {'built' if is_built else 'pulled'} image", script, [r"(?i)\bimages\b"], image_bytes=size)

    def build_cache(self) -> Choice:
        size = self.layer_bytes()
        build = f"{context(size)}; printf 'FROM {self.layout.repository}:3.1.1\\nCOPY bundle /app/\\n' >Dockerfile; docker build -q --output type=cacheonly ."
        script = job("ci", "repeat", script=build, every=size / self.rate)
        return self.growth("each build leaves its cache", script, [r"(?i)\bbuild cache"])

    def package_cache(self) -> Choice:
        home, user = f"/home/{self.layout.user}", self.layout.user
        tool, owner, folder, pattern = self.dice.choice([
            *[("apt", "root", "/var/cache/apt", "archives/linux-image-6.12.{}-amd64_1_amd64.deb")] * 2,
            ("pip", user, f"{home}/.cache/pip", "http-v2/a/{}.body"), ("npm", user, f"{home}/.npm", "_cacache/content-v2/sha512/{}")])
        script = job("updates", "write_files", owner, pattern=f"{folder}/{pattern}", size=self.dice.randrange(8, 30) * MEBIBYTE, rate=self.rate)
        return self.growth(f"{tool} keeps each download in {folder}", script, [word(tool), r"(?i)package caches?|caches? of packages"], paths=[folder])

    # ---- Data

    def wal(self) -> Choice:
        has_slot, segment = self.dice.random() < 0.4, 16 * MEBIBYTE
        psql = "cd /; runuser -u postgres -- psql -qAt -o /dev/null -c"
        slot = f"""{psql} "select pg_create_physical_replication_slot('standby', true)"; """ * has_slot
        script = slot + job("import", "repeat", script=f"""{psql} "select pg_logical_emit_message(true, 'a', 'b')" -c 'select pg_switch_wal()'""", every=segment / self.rate)
        folder = f"{POSTGRES}/17/main/pg_wal"
        return self.growth(f"PostgreSQL keeps its WAL, because {'a replica is gone' if has_slot else 'its archive refuses'}", script,
                           [r"\bWAL\b", r"\bpg_wal\b(?!/\w)"], paths=[folder], data=[folder], refuses_wal=not has_slot)

    def uploads(self) -> Choice:
        folder = f"{self.dice.choice([self.layout.folder, f'/var/lib/{self.layout.name}'])}/{self.dice.choice(['uploads', 'media', 'attachments'])}"
        script = task(self.layout.worker, "write_files", pattern=f"{folder}/{{}}.{self.dice.choice(['jpg', 'mp4', 'pdf'])}",
                      size=self.dice.choice([1, 2, 8]) * MEBIBYTE, rate=self.rate)
        return self.growth(f"customers upload to {folder}", script, [], paths=[folder], data=[folder])

    def backups(self) -> Choice:
        folder = f"{self.dice.choice(['/var/backups', '/root', '/opt'])}/{self.dice.choice(['dumps', 'nightly', 'snapshots'])}"
        script = job("dump", "write_files", pattern=f"{folder}/db-{{}}.sql.zst", size=self.dice.randrange(20, 45) * MEBIBYTE, rate=self.rate, head="28b52ffd")
        return self.growth(f"no one removes the backups in {folder}", script, [], paths=[folder], data=[folder])

    def small_files(self) -> Choice:
        folder = f"{self.dice.choice([self.layout.folder, f'/var/lib/{self.layout.name}'])}/{self.dice.choice(['sessions', 'outbox', 'carts'])}"
        count = self.room["inodes"] / self.seconds
        script = task(self.layout.worker, "write_files", pattern=f"{folder}/item_{{}}", size=100, rate=100 * count)
        return self.event(f"{folder} gets {count:.0f} files each second", script), Shortage(INODES, paths=[folder], data=[folder])

    # ---- Memory and traffic

    def leak(self) -> Choice:
        """If Redis is large, the kernel chooses it first."""
        service, in_redis = self.layout.holder, int(self.room["memory"] * self.dice.choice([0.1, 0.52, 0.55]))
        rate = (self.room["memory"] - in_redis) / self.seconds
        fill = f"""redis-cli -e eval "for n = 1, {in_redis >> 16} do redis.call('setrange', 'cart:' .. n, 65000, 'x') end" 0; redis-cli -e save"""
        event = self.event(f"{service} leaks {megabytes(rate)}/s, beside {megabytes(in_redis)} in Redis", task(service, "hold_memory", rate=rate), [word(service)])
        return event, Shortage(MEMORY, leaker=f"{service}.service", preparation=fill)

    def flood(self, addresses: list[str]) -> Choice:
        """So many requests wait for the slow page that each visitor would have to wait for 8 to 14 seconds."""
        layout, agent = self.layout, self.dice.choice(["Go-http-client/1.1", "python-requests/2.32", "ShelfBot/1.0", BROWSERS[2]])
        clients = int(self.dice.randrange(8, 15) * layout.workers / layout.slow_seconds)
        # A flood swells faster than a disk fills.
        self.seconds //= 2
        traffic = {"addresses": addresses, "clients": clients, "ramp_seconds": self.seconds, "pause": 0, "paths": [layout.slow_page], "agents": [agent], "is_crowd": False}
        names = [rf"{escaped(address)}\b" for address in addresses] or [r"(?i)\bflood", escaped(layout.slow_page), escaped(agent)]
        text = f"{', '.join(addresses) or 'thousands of addresses'}: {clients} requests at once for {layout.slow_page}"
        return self.event(text, ":", names), Shortage(TRAFFIC, traffic=traffic)

    def flood_of_few(self) -> Choice:
        return self.flood([an_address(self.dice) for _ in range(self.dice.choice([1, 1, 2, 4]))])

    def flood_of_many(self) -> Choice:
        return self.flood([])

    # ---- Look-alikes

    def nightly_backup(self) -> Choice:
        folder, size = f"{self.dice.choice(['/var/backups', '/var/tmp', '/root'])}/{self.dice.choice(['staging', 'tonight'])}", self.until(78, 92)
        script = job("backup", "passing_file", path=f"{folder}/all.tar", size=size, memory=0, seconds=self.seconds / 3, runs=2)
        return self.event(f"two backups of {megabytes(size)} come and go in {folder}", script), Shortage(SPACE, paths=[folder], data=[folder])

    def growing_cache(self) -> Choice:
        service, limit = self.layout.holder, self.room["memory"] * self.dice.uniform(0.5, 0.75)
        script = task(service, "hold_memory", rate=limit / self.seconds / 0.8, limit=limit)
        return self.event(f"the cache of {service} grows to its limit of {megabytes(limit)}", script), Shortage(MEMORY)

    def compilation(self) -> Choice:
        folder, memory = f"/home/{self.layout.user}/{self.dice.choice(['build', 'target', 'dist'])}", int(self.room["memory"] * self.dice.uniform(0.5, 0.75))
        script = job("build", "passing_file", self.layout.user, path=f"{folder}/objects.a", size=self.until(72, 82), memory=memory, seconds=self.seconds / 1.5, runs=1)
        return self.event(f"a build in {folder} takes {megabytes(memory)} of memory, and ends", script), Shortage(MEMORY, paths=[folder], data=[folder])

    def popular_day(self) -> Choice:
        """All visitors of one company have the address of its proxy."""
        clients, addresses = self.dice.randrange(15, 40), [an_address(self.dice)] * (self.dice.random() < 0.3)
        traffic = {"addresses": addresses, "clients": clients, "ramp_seconds": self.seconds // 2, "pause": 1, "agents": BROWSERS, "is_crowd": True,
                   "paths": [f"/articles/{self.dice.randrange(999)}" for _ in range(5)]}
        return self.event(f"{clients} visitors each second, from {''.join(addresses) or 'all over'}", ":"), Shortage(TRAFFIC, traffic=traffic)

    def rollback(self) -> Choice:
        """A download needs room for its layer twice."""
        size = min(self.until(86, 92) // 2, self.room["bytes"] * 3 // 10)
        steps = [self.deploy("3.1.2"), "sleep 20", self.deploy("3.1.3"), f"sleep {self.seconds - 50}", self.layout.run_container(f"{self.layout.repository}:3.1.2")]
        event = self.event(f"two deploys of {megabytes(size)}, and later a rollback", job("deploy", "run_script", script="; ".join(steps)))
        return event, Shortage(SPACE, image_bytes=size, stays_tight=True)

    def segments(self) -> Choice:
        folder, pattern, head = self.dice.choice([("/var/log/mysql", "mysql-bin.{:06}", "fe62696e"), ("/var/lib/kafka-logs/orders-0", "{:020}.log", "00" * 8),
                                                  ("/var/log/queue", "segment-{}.log", "00000001")])
        size = self.until(88, 95)
        script = task(self.layout.root_worker, "write_files", pattern=f"{folder}/{pattern}", size=self.dice.randrange(20, 60) * MEBIBYTE,
                      rate=size / self.seconds / 0.8, head=head, total=size)
        return self.event(f"{megabytes(size)} of segments in {folder}", script), Shortage(SPACE, paths=[folder], data=[folder], stays_tight=True)


# The weights are percentages of all rounds.
SHORTAGES = {Events.runaway_log: 5, Events.log_of_root: 4, Events.log_behind_mount: 3, Events.deleted_log: 3, Events.rotated_logs: 3, Events.journal: 3,
             Events.container_log: 4, Events.small_logs: 2, Events.images: 4, Events.build_cache: 2, Events.package_cache: 3, Events.wal: 3,
             Events.uploads: 2, Events.backups: 2, Events.small_files: 2, Events.leak: 8, Events.flood_of_few: 4, Events.flood_of_many: 3}
HARMLESS = {Events.nightly_backup: 7, Events.growing_cache: 7, Events.compilation: 6, Events.popular_day: 7, Events.rollback: 6, Events.segments: 7}


def name_of(kind: Callable[[Events], Choice]) -> str:
    return kind.__name__.replace("_", "-")


KINDS = {name_of(kind): kind for kind in SHORTAGES | HARMLESS}
WEIGHTS = {name_of(kind): weight for kind, weight in (SHORTAGES | HARMLESS).items()}
LOOK_ALIKES = list(map(name_of, HARMLESS))
