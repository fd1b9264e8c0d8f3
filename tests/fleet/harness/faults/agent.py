"""Hearten as its README sets it up, and the person who answers its questions. The judge doesn't use this module."""

import json
import re
import time
from pathlib import Path

from ..host import GATEWAY
from ..outcome import overview_line
from ..system import Wrong, run, wait_for

DATA = "/var/lib/hearten"
# It must outlast a boot.
RECORDS = "/var/tmp/hearten-decisions"
RECORD = f"{RECORDS}/latest"
RECORDING = "/etc/systemd/system/hearten.service.d/record.conf"
ENABLED = "/etc/systemd/system/multi-user.target.wants/hearten.service"
APPROVAL = r"`(hearten approve [^`]+)`"
# The agent looks for changes twice a minute, and trusts a start after ten seconds.
LEARNS_WITHIN, TRUSTS_AFTER = 40, 15


def record_decisions(host):
    host.run(f"mkdir -p {RECORDS} $(dirname {RECORDING}); printf '[Service]\\nEnvironment=HEARTEN_RECORD={RECORD}\\n"
             f"ExecStartPre=-mv --backup=numbered {RECORD} {RECORD}.old\\n' >{RECORDING}; systemctl daemon-reload")


def decisions(host):
    """The inputs that the agent has recorded. It may be writing the last line."""
    files = Path(f"/proc/{host.init}/root{RECORDS}").glob("*") if host.init else []
    lines = [line for file in files for line in file.read_text(errors="replace").split("\n")[:-1]]
    return sorted(filter(None, map(whole_record, lines)), key=lambda one: one["at"])


def whole_record(line):
    """A full disk cuts a line."""
    try:
        return json.loads(line)
    except json.JSONDecodeError:
        return None


def remove(host):
    """Call it while the host is off."""
    run("rm", "-rf", host.file(DATA), host.file(ENABLED))


def restart(host):
    host.run("systemctl restart --no-block hearten")


class Agent:
    def __init__(self, fleet):
        self.fleet = fleet

    def set_up(self, patience=150):
        """Returns what `discover` has printed."""
        admin, *others = hosts = self.fleet.hosts.values()
        for host in hosts:
            record_decisions(host)
        token = re.search(r"hearten1-\S+", admin.run("hearten up --service"))[0]
        for host in others:
            host.run(f"hearten up --service {token}")
        wait_for("a complete mesh", self.fleet.is_complete, pause=1)
        admin.run(f"hearten notifier add ntfy http://{GATEWAY}/ops")
        if "SERVICE" not in (printed := admin.attempt("hearten discover --apply").stdout):
            raise Wrong(f"nothing was discovered: {printed}")
        for host in hosts:
            wait_for("the first record of changes", lambda host=host: host.succeeds("hearten changes"), patience, pause=patience / 30)
        time.sleep(LEARNS_WITHIN)
        return printed

    def wait_until_ready(self):
        wait_for("a complete mesh", self.fleet.is_complete, 120, pause=2)
        time.sleep(TRUSTS_AFTER)

    def learn_of(self, _plan):
        """Only a stand-in is told what has happened."""

    def shows_green(self):
        return overview_line(self.fleet.admin.page("/")).startswith("green")

    def question_in(self, message):
        return (found := re.search(APPROVAL, message)) and found[1]

    def approve(self, command):
        return self.fleet.admin.attempt(command).stdout.strip()
