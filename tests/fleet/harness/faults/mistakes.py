"""The mistakes that people make in a text. They know no format."""

import re

COMMENTS = ("#", ";", "//", "/*", "*", "<!--", "--")
OPPOSITES = {"on": "off", "yes": "no", "true": "false"}
OPPOSITES |= {value: key for key, value in OPPOSITES.items()}


def statements(text):
    """The numbers of the lines that are neither empty nor comments."""
    return [number for number, line in enumerate(text.split("\n")) if line.strip() and not line.lstrip().startswith(COMMENTS)]


def replace(dice, line, pattern, change):
    if not (found := list(re.finditer(pattern, line))):
        return None
    old = dice.choice(found)
    new = change(old[0])
    return [line[:old.start()] + new + line[old.end():]], new


def drop(_dice, _line):
    return [], ""


def double(_dice, line):
    return [line, line], ""


def misspell(dice, line):
    def typo(word):
        at = dice.randrange(1, len(word) - 1)
        return word[:at] + dice.choice(["", word[at] * 2, word[at + 1]]) + word[at + 1:]

    return replace(dice, line, r"[A-Za-z][A-Za-z_]{3,}", typo)


def change_value(dice, line):
    def other(value):
        if value.isdigit():
            return str(dice.choice([0, 1, int(value) + 1, int(value) * 10, int(value) // 10]))
        return OPPOSITES[value]

    return replace(dice, line, rf"\b(\d+|{'|'.join(OPPOSITES)})\b", other)


def drop_sign(dice, line):
    return replace(dice, line, r"""[;{}()\[\]"'=:,<>]""", lambda _: "")


MISTAKES = [drop, drop, double, misspell, misspell, misspell, change_value, change_value, drop_sign]


def make(dice, text):
    """Returns the new text, a description, and the new word if no other place has it."""
    lines = text.split("\n")
    while True:
        number, mistake = dice.choice(statements(text)), dice.choice(MISTAKES)
        if (made := mistake(dice, lines[number])) and made[0] != [lines[number]]:
            new, word = made
            shown = [f"`{line.strip()[:100]}`" for line in [lines[number], *new]]
            done = {0: f"drop {shown[0]}", 1: " → ".join(shown), 2: f"double {shown[0]}"}[len(new)]
            is_new = len(word) > 3 and not re.search(rf"\b{word}\b", text)
            return "\n".join(lines[:number] + new + lines[number + 1:]), f"line {number + 1}: {done}", word if is_new else ""
