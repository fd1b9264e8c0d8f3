"""Events for a stack whose application has real bugs and long jobs. A request to `/admin/NAME` sets one off."""

from .plan import Action, Event, word
from .site import RECOVERS

# A job holds the application up for this long. It outlasts the time that a restart takes to come.
JOB_SECONDS = 90
PARTNER = f"""use IO::Socket; umask 0; my $server = $ARGV[0] =~ m(/) ? IO::Socket::UNIX->new(Local => $ARGV[0], Listen => 9)
        : IO::Socket::INET->new(LocalAddr => "127.0.0.1:$ARGV[0]", Listen => 9, ReuseAddr => 1);
    my $client = $server->accept; <$client>; sleep {JOB_SECONDS}; print $client "paid\\n";"""


class Ailments:
    def __init__(self, site, dice):
        self.site, self.dice, self.stack, self.unit = site, dice, site.stack, f"{site.name}.service"

    def kinds(self):
        return {self.bug: 36, self.stale_pool: 8, self.late_backend: 6, self.update: 6, self.job: 36, self.backup: 4}

    def event(self, kind, text, script, *more, **facts):
        return Event(kind, text, [Action("script", self.stack.hosts[0], script), *more], [word(self.unit)], does_damage=True, **facts)

    def request(self, name):
        url = f"127.0.0.1:{self.site.port}/admin/{name}?seconds={JOB_SECONDS}&port={self.site.port + 1}"
        # A request that fails must leave no failed unit.
        return f"systemd-run -q -p 'SuccessExitStatus=28 52 56' curl -s -m 120 '{url}'"

    def bugs(self):
        return self.stack.bugs

    def bug(self):
        name = self.dice.choice(self.bugs())
        return self.event("ailment", f"the application runs into its bug `{name}`", self.request(name))

    def stale_pool(self):
        return self.event("ailment", f"restart {self.stack.backend}, to which the application never connects again",
                          f"systemctl restart {self.stack.backend}")

    def late_backend(self):
        return self.event("boot", f"reboot, and {self.stack.backend} takes 20 s longer", f"touch {RECOVERS}", Action("reboot", self.stack.hosts[0]))

    def install(self, last_step):
        """Returns a script that installs a package. That stops the application, and its own script ends with this step."""
        return f"""cd $(mktemp -d); chmod 755 .; mkdir DEBIAN; cp --parents /etc/systemd/system/{self.unit} .
            printf 'Package: {self.site.name}\\nVersion: 2\\nArchitecture: all\\nMaintainer: Dev\\nDescription: Orders\\n' >DEBIAN/control
            printf '#!/bin/sh\\nsystemctl stop {self.unit}\\n' >DEBIAN/preinst; printf '#!/bin/sh\\n{last_step}\\n' >DEBIAN/postinst
            chmod +x DEBIAN/p*; dpkg-deb --build . /var/tmp/update.deb; apt-get -qy install /var/tmp/update.deb"""

    def update(self):
        return self.event("update", f"an update stops {self.unit}, and doesn't start it", self.install("systemctl daemon-reload"))

    def job(self):
        name = self.dice.choice(self.stack.jobs)
        address = {"partner": self.site.port + 1, "query": "/run/partner.sock"}.get(name)
        partner = f"cat >/var/tmp/partner <<'END'\n{PARTNER}\nEND\nsystemd-run -q perl /var/tmp/partner {address}; sleep 1\n"
        return self.event("look-alike", f"the job `{name}` holds the application up for {JOB_SECONDS} s",
                          partner * bool(address) + self.request(name), is_at_work=True)

    def backup(self):
        script = f"systemd-run -q -u backup sh -c 'systemctl freeze {self.unit}; sleep {JOB_SECONDS}; systemctl thaw {self.unit}'"
        return self.event("look-alike", f"a backup freezes {self.unit} for {JOB_SECONDS} s", script, is_at_work=True)
