"""What a message is about, and what it blames. It is pure, and only finds names and a few plain phrases."""

import re

from .plan import is_within, word

# A phone shows about so much of a message.
SHOWN_CHARACTERS = 200
BLAME = re.compile(r"(?:^|\s)(/[^\s:,;]+) (?:(?:has |was )?changed|was (?:created|removed|renamed|moved))\b")
DENIAL = re.compile(r"no recent change|nothing points to|nothing has changed", re.IGNORECASE)


def has_any(patterns, text):
    return any(re.search(pattern, text) for pattern in patterns)


def service_names(world):
    """Patterns for the site, and for the units, programs and ports of its stack."""
    roles = [role for survey in world["hosts"].values() for role in survey["roles"].values()]
    names = {name for role in roles for name in (re.split(r"[@.]", role["unit"])[0], role["program"])} | set(world.get("names", []))
    ports = [rf"(?:port |:){port}\b" for survey in world["hosts"].values() for port in survey.get("ports", [])]
    return [rf"\b{re.escape(name)}\b" for name in sorted(names)] + ports + [word("localhost")]


def is_about(plan, world, text):
    return has_any(service_names(world) + plan.event.names + plan.event.signs, text)


def blames_another(plan, twin, text):
    """A tool that deploys a release decides itself which files it writes."""
    event = plan.event
    deployed = [path for host in twin["hosts"].values() for path in host["changes"]] if event.kind == "release" else []

    def is_involved(path):
        return (is_within(path, event.touched + event.kept) or has_any(event.names, path)
                or any(is_within(own, [path]) for own in event.touched + deployed))

    return has_any(plan.work.names if plan.work else [], text) or not all(map(is_involved, BLAME.findall(text)))


def cause_in(plan, world, twin, texts):
    """Only the first message about the outage counts for the right cause, but any can blame something else."""
    if any(blames_another(plan, twin, text) for text in texts):
        return "wrong"
    if not (first := next((text for text in texts if is_about(plan, world, text)), None)):
        return None
    shown = first[:SHOWN_CHARACTERS]
    if plan.event.kind == "shortage":
        # A service is only its victim.
        shown = re.sub("|".join(service_names(world)), " ", shown)
    is_denied = plan.event.touched and DENIAL.search(first)
    return "right" if has_any(plan.event.names, shown) and not is_denied else "none"
