"""Reads the JSON files of rustdoc, and follows re-exports from one of our crates to another."""

import json
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any

FORMAT_TESTED = 57
FOLDERS = ("protocol", "consensus", "node", "simulator")
NAMESPACES = {"function": "value", "constant": "value", "static": "value", "macro": "macro"}


def tagged(value: Json) -> tuple[str, Json]:
    """Splits an enum of rustdoc into its variant and its content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


class Item:
    """A definition in one of our crates. Each has exactly one object."""

    def __init__(self, crate: "Crate", data: Json) -> None:
        self.crate = crate
        self.name: str = data["name"]
        self.kind, self.inner = tagged(data["inner"])
        self.is_hidden = {"other": "#[doc(hidden)]"} in data["attrs"]
        self.is_exhaustive = "non_exhaustive" not in data["attrs"]
        span = data["span"]
        self.place = f"{span['filename']}:{span['begin'][0]}" if span else ""

    def children(self, key: str) -> list["Item"]:
        return [self.crate.items[number] for number in self.inner[key]]


@dataclass(frozen=True)
class Foreign:
    """A definition in a dependency, or in the standard library."""

    kind: str
    path: str


@dataclass(frozen=True)
class Export:
    target: Item | Foreign
    is_hidden: bool


class Crate:
    def __init__(self, data: Json, definitions: dict[Foreign, Item]) -> None:
        """Adds its items to `definitions`, which all crates share."""
        self.definitions = definitions
        self.paths = {int(key): Foreign(row["kind"], "::".join(row["path"])) for key, row in data["paths"].items()}
        self.items = {row["id"]: Item(self, row) for row in data["index"].values() if row["crate_id"] == 0}
        self.root = self.items[data["root"]]
        definitions.update({path: self.items[number] for number, path in self.paths.items() if number in self.items})

    def find(self, number: int) -> Item | Foreign:
        return self.items.get(number) or self.definitions.get(self.paths[number], self.paths[number])


def read(folder: Path) -> list[Crate]:
    """Returns the libraries in `FOLDERS`. Programs and the crates of the tests promise nothing."""
    definitions: dict[Foreign, Item] = {}
    crates = []
    for file in sorted(folder.glob("*.json")):
        if file.name.startswith("."):
            continue
        data = json.loads(file.read_bytes())
        if data["format_version"] != FORMAT_TESTED:
            print(f"note: {file} has format {data['format_version']}; we know {FORMAT_TESTED}", file=sys.stderr)
        source = Path(data["index"][str(data["root"])]["span"]["filename"])
        if source.parts[0] in FOLDERS and source.name == "lib.rs":
            crates.append(Crate(data, definitions))
    return crates


def scope(module: Item, importers: tuple[Item, ...] = ()) -> dict[tuple[str, str], Export]:
    """The exports of a module or an enum, by namespace and name. An explicit name wins over a glob."""
    explicit: dict[tuple[str, str], Export] = {}
    globbed: dict[tuple[str, str], Export] = {}
    for child in module.children("variants" if module.kind == "enum" else "items"):
        target: Item | Foreign = child
        name = child.name
        if child.kind == "use":
            number, name = child.inner["id"], child.inner["name"]
            target = Foreign("primitive", child.inner["source"]) if number is None else child.crate.find(number)
        if child.kind != "use" or not child.inner["is_glob"]:
            is_hidden = child.is_hidden or (isinstance(target, Item) and target.is_hidden)
            explicit[NAMESPACES.get(target.kind, "type"), name] = Export(target, is_hidden)
        elif isinstance(target, Foreign):
            explicit["glob", target.path] = Export(target, child.is_hidden)
        elif target not in importers:
            for key, export in scope(target, (*importers, module)).items():
                if key not in globbed or globbed[key].is_hidden:
                    globbed[key] = Export(export.target, export.is_hidden or child.is_hidden)
    return globbed | explicit


def exports(
    module: Item, prefix: str, is_hidden: bool, parents: tuple[Item, ...] = ()
) -> Iterator[tuple[str, str, Export]]:
    """Yields the namespace, the path and the target of all that a program can import from a module."""
    for (namespace, name), export in scope(module).items():
        path, target = f"{prefix}::{name}", export.target
        yield namespace, path, Export(target, is_hidden or export.is_hidden)
        if isinstance(target, Item) and target.kind == "module" and target not in (*parents, module):
            yield from exports(target, path, is_hidden or export.is_hidden, (*parents, module))
