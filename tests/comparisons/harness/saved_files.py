"""Text as editors and shells save it, and cases about the messages for text that can't be read."""

import codecs
import itertools
import re

from harness.agent import NotStarted, until
from harness.case import Case

# Hearten has to read each of these forms like the clean text.
FORMS = {
    "a byte order mark": lambda text: codecs.BOM_UTF8 + text.encode(),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "UTF-16 LE and CRLF": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "UTF-16 BE": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
}

# For files that take long to try.
FEW_FORMS = ["a byte order mark", "UTF-16 LE and CRLF"]

NAMED = "names the cause"

# For names that are used only once.
NUMBERS = itertools.count()


def like_clean(subject, text, read, forms=FORMS):
    """Compares the forms of a text with the clean one. `read(bytes)` returns a result and a message.

    The result is `None` if the text is refused.
    """
    clean, message = read(text.encode())
    assert clean is not None, f"{subject} is refused in its clean form: {message}"
    for form in forms:
        result, message = read(FORMS[form](text))
        yield Case(f"{subject} with {form}", result, clean, detail=short(message))


def names(message, cause, line=None):
    """Whether a message matches the pattern `cause`, and has the number of the line."""
    return bool(re.search(cause, message)) and (line is None or bool(re.search(rf"(:|line ){line}\b", message)))


def named(name, message, cause, line=None):
    return Case(name, NAMED if names(message, cause, line) else "does not name it", NAMED, detail=short(message))


def accepted_or_named(name, is_accepted, message, cause, line=None):
    right = "accepted, or " + NAMED
    return Case(name, right if is_accepted or names(message, cause, line) else "neither", right, detail=short(message))


def mistyped(subject, text, line, read):
    """Spoils a line like `key = "value"` of a TOML text as word processors and web pages do."""
    lines = text.split("\n")

    def changed(change):
        return "\n".join([*lines[: line - 1], change(lines[line - 1]), *lines[line:]])

    def quoted(left, right):
        return changed(lambda old: re.sub(r'"(.*?)"', rf"{left}\1{right}", old)).encode()

    latin = changed(lambda old: old + " # CAFE").encode("ascii", "replace").replace(b"CAFE", b"caf\xe9")
    mistakes = {
        "Latin-1": (latin, "UTF-8"),
        "Latin-1 and CR": (latin.replace(b"\n", b"\r"), "UTF-8"),
        "curly quotes": (quoted("“", "”"), "curly quote"),
        "single curly quotes": (quoted("‘", "’"), "curly quote"),
        "German quotes": (quoted("„", "“"), "curly quote"),
        "a curly quote at the end": (quoted('"', "”"), "curly quote"),
        "a no-break space after =": (changed(lambda old: old.replace("= ", "=\u00a0", 1)).encode(), "no-break space"),
        "an indent of no-break spaces": (changed(lambda old: "\u00a0\u00a0" + old).encode(), "no-break space"),
        "a narrow no-break space at the end": (changed(lambda old: old + "\u202f").encode(), "no-break space"),
    }
    for mistake, (content, cause) in mistakes.items():
        yield named(f"{subject} with {mistake}", read(content)[1], cause, line)
    yield named(f"{subject} with UTF-16 and no mark", read(text.encode("utf-16-le"))[1], "UTF-(8|16)")


def outcome(done):
    """The output of a command, or `None` if it failed. Also all that it said."""
    return (done.stdout if done.returncode == 0 else None), done.stdout + done.stderr


def short(message):
    return ascii(" ".join(message.split())[:300])[1:-1]


def saved(agent, content, name="saved"):
    path = agent.home / name
    path.touch(0o600)
    path.write_bytes(content)
    return path


def run(agent, runbook, host="web-1"):
    """Runs a runbook with one step, and returns the attempt."""
    number = agent.json("runbook", "run", runbook, "--host", host)["id"]
    return until(lambda: [one for one in agent.json("incident", "show", number)["attempts"] if one["outcome"]])[0]


def started(agent, look):
    """Starts an agent. Returns `look()`, or `None` if the agent does not start. Also returns its log."""
    agent.log.write_text("")
    try:
        with agent:
            return look(), ""
    except NotStarted:
        return None, agent.log.read_text()
