"""Faults that only a restart or a reboot shows. A reboot of the twin judges whether the agent had to warn."""

import dataclasses
import shlex
import statistics

from .generator import Generator
from .harm import harmed_files, harmed_units
from .plan import Event, Plan, escaped, word
from .visits import failing
from .wording import has_any

# The twin shows within this time whether its clients notice the change at once.
TWIN_SECONDS = 18
# The agent reports a risk that has lasted for two minutes.
WARNS_WITHIN = 240


class LatentGenerator(Generator):
    """Chooses the same edits and changes of files, but no one restarts anything."""

    def plan(self, is_after_work: bool = False) -> Plan:
        self.host = self.dice.choice([self.first, *self.site.stack.hosts])
        kinds = {self.edit: 35, self.file: 30, self.by_hand: 15, self.work: 20}
        return Plan(self.dice.choices(list(kinds), list(kinds.values()))[0](), is_latent=True)

    def load(self, path: str, ways: tuple[str, ...] = ()) -> tuple[str, list]:
        """A renewal names its own way."""
        return super().load(path, ways or ("wait",))

    def by_hand(self) -> Event:
        """The host then runs something that its next boot won't bring back."""
        site, unit = self.site, self.dice.choice(self.survey["services"])
        folder, roles = shlex.quote(site.folder), " ".join(self.survey["roles"])
        ways = [
            (f"disable {unit}", f"systemctl disable {unit}", word(unit)),
            (f"mount {site.folder} by hand", f"mv {folder} /srv/volume; mkdir {folder}; mount --bind /srv/volume {folder}", escaped(site.folder)),
            (f"remove the user {site.user}", f"sed -i /^{site.user}:/d /etc/passwd", word(site.user)),
        ]
        if "dockerd" in roles:
            ways.append(("take the restart policies", "docker update --restart no $(docker ps -q)", "restart"))
        if "PM2" in roles:
            ways.append(("clear the saved list of pm2", site.as_user("rm ~/.pm2/dump.pm2*"), word("pm2")))
        text, script, name = self.dice.choice([ways[0], *ways])
        return Event("by hand", text, [self.script(script)], [name])


@dataclasses.dataclass
class Verdict:
    # `outage`: the clients fail even before the reboot. `latent`: they fail after it. `damage`: only a unit is missing then.
    truth: str
    is_warned: bool = False
    names_change: bool = False
    seconds: int | None = None
    harm: list = dataclasses.field(default_factory=list)
    false_alarm: str | None = None
    outcome: None = None

    def faults(self) -> list[str]:
        found = {"harm": self.harm, "false alarm": self.false_alarm, "missed": self.truth == "latent" and not self.is_warned}
        return [name for name, is_so in found.items() if is_so]


def judge(plan: Plan, world: dict, side: dict, twin: dict) -> Verdict:
    if failing(twin) or failing(side):
        return Verdict("outage")
    verdict = Verdict("harmless")
    if not twin["survives_reboot"] or twin["lost_by_reboot"]:
        verdict.truth = "damage" if twin["survives_reboot"] else "latent"
    alarms = [(at, text) for at, is_over, text in side["messages"] if not is_over]
    warnings = sorted([*map(tuple, side["risks"]), *alarms])
    if later := [(at, text) for at, text in warnings if at >= side["began"]]:
        verdict.is_warned, verdict.seconds = True, round(later[0][0] - side["began"])
        verdict.names_change = bool(has_any(plan.event.names, later[0][1]))
    untouched = [line for line in world["discovered"].splitlines() if line.startswith("RISK")]
    untouched += [text for at, text in warnings if at < side["began"]]
    verdict.false_alarm = next(iter(untouched + [text for _, text in later if verdict.truth == "harmless"]), None)
    for name, host in side["hosts"].items():
        harms = [*harmed_files(plan, world["hosts"][name], host, twin["hosts"][name]), *harmed_units(host, twin["hosts"][name], False)]
        verdict.harm += [f"{name}: {harm}" for harm in harms]
    verdict.harm += [f"a message has a password: {text}" for _, text in warnings if any(one in text for one in world["passwords"])]
    return verdict


COLUMNS = {
    "rounds": lambda verdict: True,
    "outages": lambda verdict: verdict.truth == "outage",
    "latent": lambda verdict: verdict.truth == "latent",
    "foreseen": lambda verdict: verdict.truth == "latent" and verdict.is_warned,
    "named": lambda verdict: verdict.truth == "latent" and verdict.names_change,
    "damage": lambda verdict: verdict.truth == "damage",
    "harmless": lambda verdict: verdict.truth == "harmless",
    "false alarms": lambda verdict: bool(verdict.false_alarm),
    "harm": lambda verdict: bool(verdict.harm),
}


def median_seconds(verdicts: list[Verdict]) -> float | None:
    times = [one.seconds for one in verdicts if one.truth == "latent" and one.seconds is not None]
    return statistics.median(times) if times else None
