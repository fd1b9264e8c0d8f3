"""Enforces imports.toml: the dependencies of each crate."""

import json
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Table = dict[str, Any]

TABLE = "tests/structure/imports.toml"
# It names each library, but has no code.
SHARED_FEATURES = "tests/shared-features"


@dataclass(frozen=True)
class Import:
    # The folder of one of our crates, or the name of a library.
    name: str
    is_ours: bool
    is_for_tests: bool = False


Graph = dict[str, list[Import]]


def read_graph(root: Path) -> Graph:
    """The direct dependencies of each crate, by its folder."""
    command = ["cargo", "metadata", "--no-deps", "--offline", "--format-version=1"]
    graph: Graph = {}
    for package in json.loads(subprocess.check_output(command, cwd=root))["packages"]:
        imports = graph[str(Path(package["manifest_path"]).parent.relative_to(root))] = []
        for each in package["dependencies"]:
            name = str(Path(each["path"]).relative_to(root)) if "path" in each else each["name"]
            imports.append(Import(name, "path" in each, each["kind"] == "dev"))
    return graph


def top(folder: str) -> str:
    return folder.split("/")[0]


def import_problems(table: Table, graph: Graph) -> Iterator[str]:
    for crate, imports in sorted(graph.items()):
        if crate not in table["crates"] and top(crate) != "tests":
            yield f"{TABLE}: {crate} has no row; add one to [crates]"
        for imported in imports:
            if reason := objection(table, crate, imported):
                yield f"{crate}/Cargo.toml: may not import {imported.name}; {reason}"
    yield from (f"{TABLE}: {stale}; remove it" for stale in stale_entries(table, graph))


def objection(table: Table, crate: str, imported: Import) -> str | None:
    name = imported.name
    if imported.is_ours and top(name) in table["never"].get(top(crate), []):
        return f"nothing in {top(crate)}/ imports {top(name)}/, so move the shared code out of {top(name)}/"
    if not imported.is_ours and crate not in (table["owners"].get(name, crate), SHARED_FEATURES):
        return f"only {table['owners'][name]} uses it, so call that crate"
    if imported.is_for_tests:
        return None
    if imported.is_ours and crate in table["crates"] and name not in table["crates"][crate]:
        return f"move the code to a crate that may, or extend the row in {TABLE}"
    if not imported.is_ours and top(crate) == "protocol" and name not in table["protocol"]["libraries"]:
        return f"protocol has no I/O, clock or random numbers. If the library needs none, add it to {TABLE}"
    return None


def stale_entries(table: Table, graph: Graph) -> Iterator[str]:
    used = {crate: {each.name for each in imports if not each.is_for_tests} for crate, imports in graph.items()}
    for crate, allowed in table["crates"].items():
        if crate in used:
            yield from (f"{crate} doesn't import {name}" for name in allowed if name not in used[crate])
        else:
            yield f"{crate} is no crate"
    for library, owner in table["owners"].items():
        if library not in used.get(owner, ()):
            yield f"{owner} doesn't import {library}"
    for library in table["protocol"]["libraries"]:
        if not any(library in names for crate, names in used.items() if top(crate) == "protocol"):
            yield f"no crate in protocol/ imports {library}"
