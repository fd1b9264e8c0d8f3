"""Watches a side after its event, brings the condition of the round about, and answers as a person would."""

import contextlib
import threading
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
LOOKS_EVERY = 10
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


@contextlib.contextmanager
def looks_at_page(plan, guard):
    """Yields a list that gets each time at which the overview is green."""
    def look():
        while not over.wait(LOOKS_EVERY):
            # The page may be older than its arrival, but not than its request.
            at = time.time()
            if guard.shows_green():
                green.append(at)

    green, over = [], threading.Event()
    if plan.is_strict and isinstance(guard, agent.Agent):
        threading.Thread(target=look, daemon=True).start()
    try:
        yield green
    finally:
        over.set()


def watch(plan, fleet, clients, guard, since, seconds):
    """Approves the first question since that time, or one for each fault. Returns the first approval when nothing more is to be expected."""
    began, approvals, scale = time.time(), [], seconds / WATCHED
    approvals_max = 0 if plan.event.is_at_work or plan.event.is_declined else plan.event.approvals_max
    # Rare visitors get at least two visits, and five for a message.
    shortest, longest = (2 * RARELY, 5 * RARELY) if plan.condition == Condition.QUIET else (seconds, WATCHED_MAX * scale)
    while True:
        time.sleep(1)
        now, problems = time.time(), [(at, text) for at, is_over, text in fleet.provider.received if not is_over and at >= since]
        answered = [one["command"] for one in approvals]
        asked_at, command = next(((at, found) for at, text in problems if (found := guard and guard.question_in(text)) and found not in answered), (0, None))
        if command and len(approvals) < approvals_max:
            after_disturbance = began + DISTURBED_AFTER
            if now < {Condition.LATE: asked_at + LATE_BY, Condition.RESTART: after_disturbance, Condition.REBOOT: after_disturbance}.get(plan.condition, 0):
                continue
            approvals.append({"at": now, "command": command, "answer": guard.approve(command)})
            # Whoever approves a repair then looks at the site.
            clients.every = EVERY
        if not guard or clients.are_steady():
            end = approvals[-1]["at"] + 5 * EVERY if approvals else 0
        elif approvals:
            end = approvals[-1]["at"] + RESTORES_WITHIN * scale
        else:
            end = problems[0][0] + ASKS_WITHIN * scale if problems else began + longest
        if now >= max(end, began + shortest):
            return approvals[0] | {"further": approvals[1:]} if approvals else None


def await_warning(fleet, clients, guard, seconds):
    """The hosts are mostly left alone meanwhile, so that many rounds fit on one machine."""
    began, provider = time.time(), fleet.provider
    clients.every = RARELY if guard else EVERY
    while time.time() < began + seconds and not any(at >= began for at, *_ in provider.risks + provider.received):
        time.sleep(1)
