"""Faults that need a kernel of their own. They happen one after the other, to nginx on one virtual machine.

Each fault returns whether Hearten was right, and the details. It raises `Wrong` if it could not be played.
"""

import re
import sys
import time
import urllib.request

from ..system import Wrong, wait_for
from .agent import LEARNS_WITHIN, Agent
from .clients import attempt
from .virtual import BOOTS_WITHIN, VirtualHost

# The agent is slow on an emulated processor.
WITHIN = 180
PROFILE = "profile nginx /usr/sbin/nginx { capability, network, signal, file, deny /etc/nginx/nginx.conf r, }"


def happens(condition):
    end = time.monotonic() + WITHIN
    while not (found := condition()) and time.monotonic() < end:
        time.sleep(3)
    return found


class Faults:
    def __init__(self, fleet):
        self.host, self.received, self.seen = fleet.admin, fleet.provider.received, 0

    def play(self, name):
        self.seen = len(self.received)
        try:
            is_right, details = getattr(self, name.replace("-", "_"))()
            result = "right" if is_right else "wrong"
        except Wrong as wrong:
            result, details = "void", str(wrong)
        return {"fault": name, "result": result, "details": " ".join(details.split())}

    def serves(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return attempt(lambda: b"nginx" in opener.open(f"http://{self.host.address}", timeout=5).read())[0]

    def problems(self):
        return [text for _, is_over, text in self.received[self.seen:] if not is_over]

    def messages(self):
        return " | ".join(self.problems()) or "no message"

    def reports(self, cause):
        return happens(lambda: any(re.search(cause, text.lower()) for text in self.problems())), self.messages()

    def settle(self):
        wait_for("nginx", self.serves, WITHIN, pause=2)
        time.sleep(LEARNS_WITHIN)

    def oom_killer(self):
        """Debian's unit has no `Restart=`, so only Hearten can bring nginx back."""
        killed = self.host.run("""pid=$(cat /run/nginx.pid); echo 1000 >/proc/$pid/oom_score_adj; echo f >/proc/sysrq-trigger
            while test -e /proc/$pid; do sleep 1; done; dmesg | grep -q "Killed process $pid (nginx)"; echo $pid""").strip()
        is_back = happens(lambda: self.serves() and self.host.succeeds(f"pid=$(cat /run/nginx.pid); test $pid != {killed}"))
        self.host.run("systemctl start nginx")
        self.settle()
        return is_back, f"nginx {'serves again' if is_back else 'stays down'}; {self.messages()}"

    def exhaustion(self):
        """Small processes take all memory, so the agent is the largest. It must survive, and pass none of its protection on."""
        self.host.run("""echo 'check = [{ name = "score", every = "10s", command = "(sleep 1; cat /proc/self/oom_score_adj) >>/run/score" }]' >/run/score.toml
            hearten apply /run/score.toml; until test -s /run/score; do sleep 1; done""")
        pid = self.host.run("systemctl show -P MainPID hearten").strip()
        self.host.run("""systemd-run -q --unit hogs -p OOMPolicy=continue -p TasksMax=infinity sh -c \
            'for n in $(seq 70); do dd if=/dev/zero bs=16M count=1 | sleep 999 & done; wait'""")
        wait_for("the OOM killer", lambda: self.host.succeeds("dmesg | grep 'Killed process .*(dd)'"), WITHIN, pause=3)
        found = self.host.attempt(f"""systemctl stop hogs; sort -u /run/score; cat /proc/{pid}/oom_score_adj && grep VmLck /proc/{pid}/status ||
            journalctl -q -o cat -u hearten -n 25""").stdout
        self.settle()
        return re.match(r"0\s+-900\s+VmLck:\s+[1-9]", found), f"the scores of a check and of the agent: {found}"

    def reboot(self):
        boot = self.host.run("cat /proc/sys/kernel/random/boot_id; systemd-run -q --on-active=1 systemctl reboot")
        wait_for("a new boot", lambda: (done := self.host.attempt("cat /proc/sys/kernel/random/boot_id", timeout=5)).returncode == 0
                 and done.stdout != boot, BOOTS_WITHIN, pause=5)
        is_back = happens(self.host.fleet.is_complete)
        self.settle()
        return is_back and not self.problems(), f"the agent {'is back' if is_back else 'stays down'}; {self.messages()}"

    def apparmor(self):
        self.host.run(f"echo '{PROFILE}' >/etc/apparmor.d/nginx; apparmor_parser -r /etc/apparmor.d/nginx; ! systemctl restart nginx")
        found = self.reports("apparmor")
        self.host.run("apparmor_parser -R /etc/apparmor.d/nginx; rm /etc/apparmor.d/nginx; systemctl reset-failed; systemctl restart nginx")
        self.settle()
        return found

    def read_only_disk(self):
        # Debian 13 may then start no program either, so the shell itself tries to write.
        self.host.run("echo test >/sys/fs/ext4/vda/trigger_fs_error; ! true >/etc/test")
        return self.reports("read-only|disk|file system")


# The disk stays read-only, so that comes last.
NAMES = ["oom-killer", "exhaustion", "reboot", "apparmor", "read-only-disk"]


def main(fleet_of, order, ready):
    fleet = fleet_of(["web-1"], {}, kind=VirtualHost)
    faults, host, results, began = Faults(fleet), fleet.admin, [], time.monotonic()

    def say(text):
        print(f"{time.monotonic() - began:4.0f} s  {text}", file=sys.stderr, flush=True)

    ready()
    host.insert(order["layers"])
    say("Booting ...")
    host.power_on()
    host.wait_for_boot()
    host.run("systemctl -q enable --now nginx")
    say("Setting up Hearten ...")
    Agent(fleet).set_up(patience=600)
    for name in order["faults"]:
        results.append(faults.play(name))
        say("{result:<7}{fault:<16}{details}".format(**results[-1]))
    return results
