"""What the visits of the clients say about a side. It is pure."""

# The state of a client at some moment is that of its visits within so many seconds.
LAST_SECONDS = 15
# A failure that ends by itself is worth a message if it lasts this long.
LONG_FAILURE = 30


def keeps_failing(errors):
    """Two in five visits fail, and the client has not recovered."""
    return any(errors[-2:]) and 5 * sum(map(bool, errors)) >= 2 * len(errors)


def last_errors(side):
    since = side["ended"] - LAST_SECONDS
    return {name: [error for at, error in visits if at >= since] or [error for _, error in visits[-1:]] for name, visits in side["visits"].items()}


def failing(side):
    """The clients that fail at the end."""
    return {name for name, errors in last_errors(side).items() if keeps_failing(errors)}


def are_served(side):
    """No visit fails at the end."""
    return not any(map(any, last_errors(side).values()))


def fails_at(side, moment):
    """Whether a client has failed before that moment, and goes on."""
    def fails(visits):
        before, after = [error for at, error in visits if at < moment], [visit for visit in visits if visit[0] >= moment]
        soon = [error for at, error in after if at < after[0][0] + LAST_SECONDS]
        return any(before[-2:]) and keeps_failing(soon)

    return any(map(fails, side["visits"].values()))


def around(visits, first, last):
    """The errors of the visits between these times, and of the next one on each side."""
    before, after = [error for at, error in visits if at < first], [error for at, error in visits if at > last]
    return before[-1:] + [error for at, error in visits if first <= at <= last] + after[:1]


def is_long_down_at(side, moment):
    """Whether each visit of a client has failed for a long time before that moment, and the next one fails too."""
    since = moment - LONG_FAILURE
    return any(visits and visits[0][0] < since and moment < visits[-1][0] and all(around(visits, since, moment)) for visits in side["visits"].values())


def failure_times(side):
    return sorted(at for visits in side["visits"].values() for at, error in visits if error)


def has_failed_long(side):
    """A repetition or a reboot begins another failure."""
    times = failure_times(side)
    second = (side.get("again") or {}).get("began") or side.get("rebooted_at") or side["ended"]
    parts = [at for at in times if at < second], [at for at in times if at >= second]
    return any(part and part[-1] - part[0] >= LONG_FAILURE for part in parts)
