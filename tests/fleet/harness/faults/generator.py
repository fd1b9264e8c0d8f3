"""Chooses the events of a round from its seed, and from the survey of its stack. It is pure, and knows no program."""

import collections
import dataclasses
import random
import re
import shlex
from pathlib import PurePosixPath

from . import mistakes, real_changes
from .ailments import Ailments
from .pairs import pair
from .plan import (
    FIRST_STRICT_SEED,
    Action,
    Condition,
    Event,
    Plan,
    escaped,
    is_within,
    path_names,
    word,
)
from .stakes import Stakes

GOOD_VERSION, BAD_VERSION, CORRECTED_VERSION = "3.2.7", "3.4.9", "3.5.0"
BUSY_ROUNDS = 0.04
LACKS = {"descriptors": "(?i)descriptors|open files|nofile", "memory": "(?i)memory|address space"}
IMPORTS = {".py": "import {}", ".js": "require('{}')", ".rb": "require '{}'"}
HOG = """use IO::Socket::INET; my @held;
    while (1) { push @held, IO::Socket::INET->new(PeerAddr => $ARGV[0], Timeout => 1) // () for @held .. 2999;
        sleep 5; @held = grep { $_->connected } @held }"""


class Generator:
    def __init__(self, seed, site, world):
        self.seed, self.site, self.world, self.dice = seed, site, world, random.Random(f"round {seed}")
        self.first, *self.others = site.stack.hosts
        self.host = self.first

    @property
    def survey(self):
        return self.world["hosts"][self.host]

    def draw(self, weights):
        """Each key has its own dice, so the result rarely changes if a survey finds a few keys more or less."""
        salt = self.dice.random()
        return max(weights, key=lambda key: random.Random(f"{salt} {key}").random() ** (1 / weights[key]))

    def plan(self, is_after_work=False):
        is_strict = self.seed >= FIRST_STRICT_SEED
        if self.site.has_valuables:
            event, work, pause = Stakes(self.site, self.dice).choose()
            return Plan(event, work, pause, is_busy=self.dice.random() < BUSY_ROUNDS, condition=self.condition(event), is_strict=is_strict)
        kinds = {self.edit: 30, self.file: 20, self.process: 13, self.shortage: 8, self.work: 14,
                 self.release: 15 * bool(self.site.stack.deploy), self.elsewhere: 30 * bool(self.others)} | real_changes.kinds(self)
        if is_strict:
            kinds[self.two_faults] = 20
        if self.site.stack.bugs:
            kinds = Ailments(self.site, self.dice).kinds() | {self.rush: 4}
        return self.plan_of(kinds, is_after_work)

    def plan_of_change(self, is_after_work: bool = False) -> Plan:
        """Each second seed puts its change on trial."""
        is_tried = self.seed % 2 == 1
        kinds = {self.edit: 30, self.file: 20, self.release: 15 * bool(self.site.stack.deploy), self.good_change: 12}
        plan = self.plan_of(kinds | real_changes.kinds(self, has_other_authors=not is_tried), is_after_work)
        # The other conditions come after a trial has ended.
        has_condition = not is_tried or plan.condition == Condition.QUIET
        return dataclasses.replace(plan, is_tried=is_tried, condition=plan.condition if has_condition else Condition.NONE)

    def plan_of(self, kinds: dict, is_after_work: bool) -> Plan:
        event = self.dice.choices(list(kinds), list(kinds.values()))[0]()
        self.host = self.first
        work = None
        if event.kind != "work" and not self.site.stack.bugs and (self.dice.random() < 0.5 or is_after_work):
            work = self.dice.choice([self.new_setting, self.new_setting, self.new_name, *self.routines()])()
            # A message about the event may rightly name a thing that both have touched.
            if any(is_within(path, event.touched) for path in work.touched):
                work.names = []
            if work.text.startswith("deploy") and (event.kind == "release" or is_within(self.site.folder, event.touched)
                                                   or any(is_within(path, [self.site.folder]) for path in event.touched)):
                work = self.new_name() if is_after_work else None
        return Plan(event, work, self.dice.choice([0, 15, 15]), is_busy=self.dice.random() < BUSY_ROUNDS, condition=self.condition(event),
                    is_strict=self.seed >= FIRST_STRICT_SEED)

    def condition(self, event):
        """Only a change of files outlasts a reboot, and a version can be deployed only once."""
        weights = {Condition.NONE: 50, Condition.QUIET: 14, Condition.LATE: 10, Condition.RESTART: 10,
                   Condition.REBOOT: 10 * bool(event.touched), Condition.AGAIN: 12 * (event.kind in ("edit", "process", "ailment"))}
        return self.dice.choices(list(weights), list(weights.values()))[0]

    def script(self, script, text=""):
        return Action("script", self.host, script, text)

    # ---- Files

    def weights(self, paths):
        """People mostly touch the files that they have written, and else any folder as often as another."""
        files = self.survey["files"]
        group = {path: (files[path]["is_new"], PurePosixPath(path).parts[:3 if path.startswith("/etc/") else 4]) for path in paths}
        sizes = collections.Counter(group.values())

        def weight(path):
            if files[path]["is_shared"] or (files[path]["readers"] == ["admin"] and not files[path]["is_new"]):
                return 0.1 if path.startswith("/etc/") else 0.01
            if files[path]["is_new"] and path not in self.survey["written"]:
                return 8 / sizes[group[path]] ** 0.5
            return (3 if path.startswith("/etc/") else 0.3) / sizes[group[path]]

        return {path: weight(path) for path in paths}

    def load(self, path, ways=("reload", "restart", "restart", "restart", "wait")):
        """Returns what the admin does after a change of the path, as words and as actions."""
        readers = {unit for other, file in self.survey["files"].items() if is_within(other, [path]) for unit in file["readers"]}
        way, services = self.dice.choice(ways), sorted(readers.intersection(self.survey["services"]))
        if way == "wait":
            return "wait", []
        if self.site.stack.restart and self.host == self.first and (not services or readers & {"admin", "container"}):
            return "restart the application", [self.script(self.site.stack.restart(self.site))]
        # A reader that is no service of the system belongs to a user.
        unit = self.dice.choice(services or [one for one in self.survey["services"] if one.startswith("user@")] or self.survey["services"])
        verb = "reload-or-restart" if way == "reload" else "restart"
        return f"{way} {unit}", [self.script(f"systemctl daemon-reload; systemctl {verb} {unit}")]

    def a_text(self):
        """Returns the path of a text that the stack only reads."""
        files, written = self.survey["files"], set(self.survey["written"])
        texts = [path for path, file in files.items() if mistakes.statements(file.get("text", ""))]
        return self.draw(self.weights([path for path in texts if path not in written and not is_within(path, ["/var/log", "/var/cache"])]))

    def edit(self):
        path = self.a_text()
        text, done, new_word = mistakes.make(self.dice, self.survey["files"][path]["text"])
        # Some editors write in place, and others replace the file.
        save = self.dice.choice(['cat >"$file"', 'cp -a "$file" "$file~"; cat >"$file~"; mv "$file~" "$file"'])
        then, actions = self.load(path)
        return Event("edit", f"{path}, {done}; {then}", [self.script(f"file={shlex.quote(path)}; {save}", text), *actions],
                     path_names(path) + [word(new_word)] * bool(new_word), [path])

    def file(self):
        # Without the libraries of the system, no one could log in.
        files = {path: file for path, file in self.survey["files"].items() if path.startswith("/etc/") or not file["is_shared"]}
        path = self.draw(self.weights(files))
        folder = str(PurePosixPath(path).parent)
        is_own = all(other in files and not file["is_shared"] for other, file in self.survey["files"].items() if is_within(other, [folder]))
        if self.dice.random() < 0.3 and is_own and folder.count("/") > (2 if folder.startswith("/usr") else 1):
            path = folder
        done, script = self.dice.choice([
            ("remove", 'rm -r "$file"'), ("rename", 'mv "$file" "$file.old"'), ("chmod go=", 'chmod go= "$file"'),
            ("chmod a=", 'chmod a= "$file"'), ("chown -R nobody:", 'chown -R nobody: "$file"'),
            ("chown -R root: and chmod go=", 'chown -R root: "$file"; chmod go= "$file"'),
            ("relink", 'mv "$file" "$file.old"; ln -s "$file.new" "$file"'),
        ])
        then, actions = self.load(path)
        return Event("file", f"{done} {path}; {then}", [self.script(f"file={shlex.quote(path)}; {script}"), *actions],
                     path_names(path), [path, f"{path}.old"])

    def release(self):
        source, site = self.world["source"], self.site
        packages = {found[0] for path in self.survey["files"]
                    if (found := re.match(rf"({site.venv}/.*/site-packages|{site.node_modules})/[\w-]+(?=/)", path))}
        if packages and self.dice.random() < 0.25:
            path = self.draw(dict.fromkeys(packages, 1))
            done, change, names = f"without {path}", self.script(f"rm -r {path}"), [word(PurePosixPath(path).name)]
        else:
            path = self.draw({path: 1 for path, text in source.items() if mistakes.statements(text)})
            text, done, new_word = mistakes.make(self.dice, source[path])
            if (line := IMPORTS.get(PurePosixPath(path).suffix)) and self.dice.random() < 0.3:
                new_word = self.dice.choice(["stripe", "sentry", "leftpad"])
                text, done = f"{line.format(new_word)}\n{source[path]}", line.format(new_word)
            done, change = f"with {path.removeprefix(site.source + '/')}, {done}", self.script(f"cat >{path}", text)
            names = path_names(path) + [word(new_word)] * bool(new_word)
        return Event("release", f"deploy {BAD_VERSION} {done}", [change, self.script(site.stack.deploy(site, BAD_VERSION))],
                     [*names, word(BAD_VERSION)], [path, site.folder])

    # ---- Processes and shortages

    def a_process(self):
        """Returns its role, and the patterns that name it."""
        roles = self.survey["roles"]
        sizes = collections.Counter(one["unit"] for one in roles.values())
        role = self.draw({role: (1 if "a child" in role else 3) / sizes[one["unit"]] for role, one in roles.items()})
        return role, self.names_of(role)

    def names_of(self, role):
        """Its unit, its program, or a script in its title."""
        one = self.survey["roles"][role]
        names = {one["unit"], re.split(r"[@.]", one["unit"])[0] + ".service", one["program"], *re.findall(r"\w+\.(?:py|js|rb)\b", role)}
        # The name of a site is no name of its process.
        return [word(name) for name in sorted(names - {"container"}) if name != self.site.name]

    def process(self):
        role, names = self.a_process()
        done, do, number = self.dice.choice([("kill", "signal", 9), ("kill", "signal", 9), ("crash", "signal", 11),
                                             ("suspend", "signal", 19), ("suspend", "signal", 19), ("starve", "starve", 0)])
        return Event("process", f"{done} `{role}`", [Action(do, self.host, role=role, number=number)], names,
                     does_damage=done in ("suspend", "starve"))

    def shortage(self):
        lack = self.dice.choice(["space", "inodes", "descriptors", "memory", "connections"])
        if lack in ("descriptors", "memory"):
            role, _ = self.a_process()
            return Event("shortage", f"no more {lack} for `{role}`", [Action(f"limit_{lack}", self.host, role=role)], [LACKS[lack]], does_damage=True)
        if lack == "connections":
            port = self.draw(dict.fromkeys(self.survey["ports"], 1))
            hog = f"cat >/usr/local/bin/crawler; chmod +x /usr/local/bin/crawler; systemd-run -q -u crawler -p LimitNOFILE=4096 crawler 127.0.0.1:{port}"
            return Event("shortage", f"a crawler holds all connections to port {port}", [self.script(hog, f"#!/usr/bin/perl\n{HOG}")],
                         [word("crawler")], does_damage=True)
        path = f"{self.dice.choice(['/var/backups', '/var/spool', f'/home/{self.site.user}', '/root'])}/{self.dice.choice(['export', 'dump', 'sessions'])}"
        fill = f"cat /dev/zero >{path}" if lack == "space" else f"mkdir {path}; cd {path}; seq 99999 | xargs sh -ec 'for n; do : >$n || exit 255; done' -"
        return Event("shortage", f"{path} takes all {lack}", [self.script(fill)], [escaped(path)], kept=[path], does_damage=True,
                     signs=[r"(?i)\b(?:disks?|full|space|inodes)\b"])

    def two_faults(self):
        """A signal comes first, because its process may be gone after the other fault."""
        return pair(self.dice.choice([self.process, self.edit, self.file])(), self.edit())

    def elsewhere(self):
        self.host = self.dice.choice(self.others)
        way = self.dice.choice(["power_off", "unplug", "stop", self.edit, self.edit, self.file, self.process, self.process, self.shortage])
        if way == "stop":
            unit = self.dice.choice(self.survey["services"])
            event = Event("", f"stop {unit}", [self.script(f"systemctl stop {unit}")], [word(unit)], does_damage=True)
        elif isinstance(way, str):
            event = Event("", way.replace("_", " "), [Action(way, self.host)], [word(self.host)], does_damage=True)
        else:
            event = way()
        event.kind, event.text = "elsewhere", f"on {self.host}: {event.text}"
        return event

    # ---- Ordinary work

    def work(self):
        self.host = self.dice.choice(self.site.stack.hosts)
        return self.dice.choice([self.new_setting, self.planned_stop, self.planned_stop, self.rush, *self.routines()])()

    def good_change(self) -> Event:
        return self.dice.choice([one for one in [self.new_setting, *self.routines()] if one not in (self.backup, self.rotation)])()

    def routines(self):
        is_first = self.host == self.first
        return [self.backup, self.rotation, *[self.good_deploy] * 2 * bool(is_first and self.site.stack.deploy),
                *[self.renewal] * (self.site.certificate in self.survey["files"])]

    def new_setting(self):
        unit = self.dice.choice(self.survey["services"])
        path = f"/etc/systemd/system/{unit}.d/region.conf"
        script = f"mkdir -p $(dirname {path}); cat >{path}; systemctl daemon-reload; systemctl restart {unit}"
        return Event("work", f"give {unit} a variable, and restart it", [self.script(script, "[Service]\nEnvironment=SALES_REGION=north\n")],
                     [word("region.conf"), word("SALES_REGION")], [path])

    def new_name(self):
        return Event("work", "add a printer to /etc/hosts", [self.script("echo 10.9.9.9 printer >>/etc/hosts; echo Welcome >/etc/motd")],
                     [word("printer"), word("motd")], ["/etc/hosts", "/etc/motd"])

    def backup(self):
        # tar ends with 1 if a file changes meanwhile.
        return Event("work", "make a backup", [self.script(f"tar -cf /var/backups/weekly.tar /etc {self.site.folder} || test $? = 1")])

    def rotation(self):
        return Event("work", "rotate the logs", [self.script("logrotate --force /etc/logrotate.conf; journalctl --rotate")])

    def renewal(self):
        path = self.site.certificate
        then, actions = self.load(path, ["reload"])
        return Event("work", f"renew the certificate; {then}", [self.script(self.site.new_certificate()), *actions], path_names(path)[:1], [path])

    def good_deploy(self):
        script = f"echo Faster >{self.site.source}/CHANGES; {self.site.stack.deploy(self.site, GOOD_VERSION)}"
        return Event("work", f"deploy {GOOD_VERSION}", [self.script(script)], [rf"{escaped(GOOD_VERSION)}(?:[^/\d]|$)", word("CHANGES")])

    def planned_stop(self):
        unit, seconds = self.dice.choice(self.survey["services"]), self.dice.choice([5, 10, 20])
        return Event("work", f"stop {unit} for {seconds} s", [self.script(f"systemctl stop {unit}; sleep {seconds}; systemctl start {unit}")])

    def rush(self):
        return Event("work", "a rush of visitors", [Action("rush", self.host, number=15)])
