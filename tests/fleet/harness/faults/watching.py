"""Watches a side after its event, brings the condition of the round about, and answers as a person would."""

import time

from . import agent
from .clients import EVERY, RARELY
from .hosts import PROCESSORS, limit_processors
from .plan import Condition

# Each side is watched this long after the event. While clients fail, the agent gets more time for a message.
WATCHED, WATCHED_MAX = 75, 150
# The time for a question after the first message, and for the repair after an approval.
ASKS_WITHIN, RESTORES_WITHIN = 30, 60
# A restart or a reboot comes when most outages are known. The approval follows it by the same time.
DISTURBED_AFTER = 45
LATE_BY = 150
# A crash loop must not take the processors of other rounds.
SHARE_MAX = 0.35


def limit(hosts):
    for host in hosts if PROCESSORS.is_dir() else []:
        limit_processors(host.cgroup(), SHARE_MAX)


def reboot(host):
    host.shut_down()
    host.power_on()
    host.wait_for_boot()


def disturb(plan, host, guard):
    """Returns the time of a reboot, if there is one."""
    time.sleep(DISTURBED_AFTER)
    if plan.condition == Condition.RESTART:
        if isinstance(guard, agent.Agent) and host.is_on:
            agent.restart(host)
        return None
    # A visit that has begun fails too.
    began = time.time() - EVERY
    reboot(host)
    limit([host])
    return began


def watch(plan, fleet, clients, guard, since, seconds):
    """Approves the first question since that time, and returns that approval when nothing more is to be expected."""
    began, approval, scale = time.time(), None, seconds / WATCHED
    # Rare visitors get at least two visits, and five for a message.
    shortest, longest = (2 * RARELY, 5 * RARELY) if plan.condition == Condition.QUIET else (seconds, WATCHED_MAX * scale)
    while True:
        time.sleep(1)
        now, problems = time.time(), [(at, text) for at, is_over, text in fleet.provider.received if not is_over and at >= since]
        asked_at, command = next(((at, found) for at, text in problems if (found := guard and guard.question_in(text))), (0, None))
        if command and not approval and not plan.event.is_at_work:
            after_disturbance = began + DISTURBED_AFTER
            if now < {Condition.LATE: asked_at + LATE_BY, Condition.RESTART: after_disturbance, Condition.REBOOT: after_disturbance}.get(plan.condition, 0):
                continue
            approval = {"at": now, "command": command, "answer": guard.approve(command)}
            # Whoever approves a repair then looks at the site.
            clients.every = EVERY
        if not guard or clients.are_steady():
            end = approval["at"] + 5 * EVERY if approval else 0
        elif approval:
            end = approval["at"] + RESTORES_WITHIN * scale
        else:
            end = problems[0][0] + ASKS_WITHIN * scale if problems else began + longest
        if now >= max(end, began + shortest):
            return approval


def await_warning(fleet, clients, guard, seconds):
    """The hosts are mostly left alone meanwhile, so that many rounds fit on one machine."""
    began, provider = time.time(), fleet.provider
    clients.every = RARELY if guard else EVERY
    while time.time() < began + seconds and not any(at >= began for at, *_ in provider.risks + provider.received):
        time.sleep(1)
