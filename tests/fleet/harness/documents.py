"""Takes the examples from the README and the manual. Only `every`, `service` and addresses are changed."""

import re
import tomllib

from .host import GATEWAY
from .system import REPOSITORY, Wrong

ADDRESSES = {
    "https://ntfy.sh": f"http://{GATEWAY}",
    "http://127.0.0.1:9099": f"http://{GATEWAY}",
    "https://cloud.example": f"http://{GATEWAY}/cloud",
}

NOTIFIER = f"""[[notifier]]
name = "ops"
kind = "ntfy"
url  = "http://{GATEWAY}/ops"
"""


def example(reference):
    """Reads `FILE.toml`, or with `FILE.md#NAME` the first block of TOML that contains this name."""
    path, _, name = reference.partition("#")
    text = (REPOSITORY / path).read_text()
    if path.endswith(".toml"):
        return text
    for block in re.findall(r"^```toml\n(.*?)^```", text, re.M | re.S):
        if re.search(rf'^name\s*=\s*"{re.escape(name)}"', block, re.M):
            return block
    raise Wrong(f'{path} has no example with the name "{name}"')


def tables(text):
    return re.split(r"^(?=\[)", text, flags=re.M)


def with_interval(table, every):
    if not table.startswith("[[check]]") or re.search(r"^(job|alert)\s*=", table, re.M):
        return table
    heading, rest = table.split("\n", 1)
    return f'{heading}\nevery = "{every}"\n' + re.sub(r"^every\s*=.*\n", "", rest, flags=re.M)


def describe(host, labels):
    labels = {"bmc": host.controller, "mac": host.mac, **labels}
    pairs = ", ".join(f'{key} = "{value}"' for key, value in labels.items())
    return f'[[host]]\nname = "{host.name}"\naddress = "{host.address}"\nlabels = {{ {pairs} }}\n'


def assemble(situation, fleet):
    """Returns all documents of a situation as one file."""
    # A stop is the simplest fault, and `service` would leave it alone. `admins` plays the examples with that key.
    examples = [re.sub(r"^service\s*=.*\n", "", example(one), flags=re.M) for one in situation["examples"]]
    parts = tables("\n".join([*examples, situation["document"]]))
    if situation["limits"] == "without":
        if not any(table.startswith("[limits") for table in parts):
            raise Wrong("the examples have no [limits] to leave out")
        parts = [table for table in parts if not table.startswith("[limits")]
    text = "".join(with_interval(table, situation["every"]) for table in parts) + "\n"
    for old, new in ADDRESSES.items():
        text = text.replace(old, new)
    if "notifier" not in tomllib.loads(text):
        text += NOTIFIER
    if situation["describe_hosts"]:
        text += "".join(describe(host, fleet.labels.get(name, {})) for name, host in fleet.hosts.items())
    return text
