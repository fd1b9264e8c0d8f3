"""Records the interface of a release, and checks that another binary still has all of it.

The record has one item per line. The modules `interface_*` yield the items that a binary really
has. Some items can be tried but not listed, so these modules also get the recorded names.
"""

import interface_commands
import interface_mesh
import interface_variables
import story
from host import Failure
from mesh import open_mesh


def extract(binary, recorded):
    def known(kind):
        return [item.removeprefix(f"{kind} ") for item in recorded if item.startswith(f"{kind} ")]

    with open_mesh(binary) as mesh:
        changes = story.play(mesh)
        return {
            *interface_commands.items(mesh.voter, known),
            *interface_mesh.items(mesh, changes, known),
            *interface_variables.items(mesh),
        }


def check(binary, release):
    recorded = (release / "interface.txt").read_text().splitlines()
    found = extract(binary, recorded)
    missing = [item for item in recorded if item not in found]
    if missing:
        raise Failure("\n".join(["these released items have disappeared:", *missing]))


def pin(binary, release):
    """Keeps only the items of both runs, because some fields depend on timing."""
    items = set.intersection(*(extract(binary, []) for _ in range(2)))
    (release / "interface.txt").write_text("".join(f"{item}\n" for item in sorted(items)))
