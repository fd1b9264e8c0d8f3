"""Lists what programs can rely on: paths, the facts about each item, and implementations of traits.

A signature names one of our types by a released path. So the text stays the same when the type moves.
"""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NotRequired, TypedDict

from crates import Crate, Export, Foreign, Item, exports, tagged
from signatures import Printer, angled

# Programs for stable Rust can't name these.
UNSTABLE_TRAITS = ("Freeze", "UnsafeUnpin", "TrivialClone")
# A path in a module `internal`, or a type without a path.
UNPROMISED = re.compile(r"::internal\b|\b_::")
TYPES = ("struct", "enum", "trait")
EXHAUSTIVE = " (exhaustive)"
DISCRIMINANT = " (discriminant)"
IMPLEMENTABLE = " (implementable)"


class Listing(TypedDict):
    # From "NAMESPACE PATH" to a key of `items`, which is the first such path of the item.
    paths: dict[str, str]
    # The text of each fact, by its key.
    items: dict[str, dict[str, str]]
    impls: list[str]
    # The keys of the items that it doesn't offer. Their types may get fields and variants.
    hidden: NotRequired[list[str]]


@dataclass(frozen=True)
class Fact:
    # It follows the path of the item: "", "::method", ".field" or " (property)".
    key: str
    text: str = ""
    # The fact declares this member.
    member: Item | None = None
    is_hidden: bool = False
    # If the release has the fact with this key, then programs break when the member is added.
    closed_by: str | None = None


def path_of(key: str) -> str:
    return key.split()[1]


def unnamed(item: Item) -> str:
    return f"_::{item.crate.root.name}::{item.name}"


def fields(item: Item) -> tuple[str, list[Item], bool]:
    """The shape of a struct or variant, its public fields, and whether a program can write a literal."""
    shape, inner = tagged(item.inner["kind"])
    if inner is None:
        return "unit", [], item.is_exhaustive
    numbers = inner if shape == "tuple" else inner["fields"]
    has_private = None in numbers if shape == "tuple" else inner["has_stripped_fields"]
    public = [item.crate.items[number] for number in numbers if number is not None]
    return "tuple" if shape == "tuple" else "braces", public, item.is_exhaustive and not has_private


def behind_alias(item: Item | Foreign) -> Item | Foreign:
    """Follows an alias that only gives another name to one of our types."""
    if isinstance(item, Foreign) or item.kind != "type_alias" or "resolved_path" not in item.inner["type"]:
        return item
    path = item.inner["type"]["resolved_path"]
    target = item.crate.find(path["id"])
    if isinstance(target, Foreign):
        return item
    own, other = (
        Printer(each.crate, lambda named: named.name).declare(each.inner["generics"]["params"])
        for each in (item, target)
    )
    defaults = [own.default(each) for each in item.inner["generics"]["params"]]
    has_same_defaults = defaults == [other.default(each) for each in target.inner["generics"]["params"]]
    passes_all = own.arguments(path["args"]) == angled(list(own.bindings.values()))
    return behind_alias(target) if has_same_defaults and passes_all else item


class Api:
    def __init__(self, crates: list[Crate], released_paths: dict[str, str]) -> None:
        self.crates = crates
        self.paths: dict[str, Export] = {}
        for crate in crates:
            for namespace, path, export in exports(crate.root, crate.root.name, crate.root.is_hidden):
                self.add(namespace, path, export)
        self.add_unnamed(released_paths)

        def preference(key: str) -> tuple[bool, bool, bool, bool, int, str]:
            export = self.paths[key]
            is_home = isinstance(export.target, Item) and (
                path_of(key).startswith(f"{export.target.crate.root.name}::") and key.endswith(export.target.name)
            )
            return key not in released_paths, not key.startswith("type"), export.is_hidden, not is_home, len(key), key

        self.keys: dict[Item | Foreign, list[str]] = defaultdict(list)
        for key in sorted(self.paths, key=preference):
            self.keys[self.paths[key].target].append(key)
        self.names = {item: released_paths.get(keys[0], keys[0]) for item, keys in self.keys.items()}

    def add(self, namespace: str, path: str, export: Export) -> None:
        target = export.target
        self.paths[f"{namespace} {path}"] = Export(behind_alias(target), export.is_hidden)
        # Neither `use Name::*` nor `Name(1)` works with a type alias.
        if target.kind == "enum":
            self.paths[f"variants {path}"] = export
        if isinstance(target, Item) and target.kind == "struct":
            shape, _, has_literal = fields(target)
            if has_literal and shape != "braces":
                self.paths[f"constructor {path}"] = export

    def add_unnamed(self, released_paths: dict[str, str]) -> None:
        """A program can get a value whose type it can't import, and read its fields. We call it `_::crate::Type`."""
        named = {export.target for key, export in self.paths.items() if not UNPROMISED.search(key)}
        released = {export.target for key, export in self.paths.items() if key in released_paths}
        for item in (item for crate in self.crates for item in crate.items.values() if item.kind in TYPES):
            key = f"type {unnamed(item)}"
            if item not in named or (key in released_paths and key not in self.paths and item not in released):
                self.paths[key] = Export(item, is_hidden=True)

    def name_of(self, item: Item) -> str:
        return path_of(self.names[item]) if item in self.names else unnamed(item)

    def facts(self, item: Item | Foreign) -> Iterator[Fact]:
        if isinstance(item, Foreign):
            yield Fact("", item.path)
            return
        yield from declaration("", item, Printer(item.crate, self.name_of))
        if item.kind == "trait":
            yield from trait_facts(item, self.printer(item))
        if item.kind in ("struct", "enum"):
            printer = self.printer(item)
            printer = printer.bind({"Self": self.name_of(item) + angled(list(printer.bindings.values()))})
            yield from variant_facts(item, printer) if item.kind == "enum" else field_facts("", item, printer)
            for block in item.children("impls"):
                if not block.inner["trait"]:
                    yield from self.method_facts(block, printer.bound_to("Self"))

    def printer(self, item: Item) -> Printer:
        """A printer for the members of a type, a trait or an `impl`."""
        printer = Printer(item.crate, self.name_of).declare(item.inner["generics"]["params"])
        return printer.bind({"Self": printer.type(item.inner["for"])}) if item.kind == "impl" else printer

    def method_facts(self, block: Item, own_type: str) -> Iterator[Fact]:
        printer = self.printer(block)
        header = printer.generics(block.inner["generics"], f" {printer.bound_to('Self')}")
        # A generic type can have methods of the same name in several blocks.
        suffix = "" if header == f" {own_type}" else f" (in impl{header})"
        for member in block.children("items"):
            yield from declaration(f"::{member.name}{suffix}", member, printer, is_hidden=block.is_hidden)

    def impls(self) -> Iterator[str]:
        """The implementations of traits, wherever they are. Those that follow from a blanket one are left out."""
        for block in (item for crate in self.crates for item in crate.items.values() if item.kind == "impl"):
            inner = block.inner
            if not inner["trait"] or inner["blanket_impl"] or inner["is_negative"]:
                continue
            printer = self.printer(block)
            trait = printer.path(inner["trait"])
            if trait.startswith("std::") and trait.endswith(UNSTABLE_TRAITS):
                continue
            header = "impl" + printer.generics(inner["generics"], f" {trait} for {printer.bound_to('Self')}")
            yield header
            for member in block.children("items"):
                if member.kind == "assoc_type":
                    yield f"{header} {{ {member.name}: {printer.item(member)} }}"

    def listing(self) -> Listing:
        """All that a release promises. That is everything outside of the modules `internal`."""
        paths: dict[str, str] = {}
        items: dict[str, dict[str, str]] = {}
        pending = [key for key in self.paths if not UNPROMISED.search(key)]
        while pending:
            key = pending.pop()
            item = self.paths[key].target
            name = paths[key] = self.names[item]
            if name not in items:
                items[name] = {fact.key: fact.text for fact in self.facts(item)}
                pending += (f"type {path}" for path in re.findall(r"\b_::\w+::\w+", " ".join(items[name].values())))
        impls = sorted({text for text in self.impls() if not UNPROMISED.search(text)})
        return {"paths": paths, "items": items, "impls": impls, "hidden": sorted(items.keys() - self.offered(paths))}

    def offered(self, paths: dict[str, str]) -> set[str]:
        """The items with a visible path, and the types that a program gets from their visible members."""
        found: set[str] = set()
        pending = [key for key in paths if not self.paths[key].is_hidden]
        while pending:
            key = pending.pop()
            if key in paths and paths[key] not in found:
                found.add(paths[key])
                texts = (fact.text for fact in self.facts(self.paths[key].target) if not fact.is_hidden)
                pending += (f"type {path}" for path in re.findall(r"\w+(?:::\w+)+", " ".join(texts)))
        return found


def declaration(
    key: str, item: Item, printer: Printer, is_hidden: bool = False, closed_by: str | None = None
) -> Iterator[Fact]:
    yield Fact(key, printer.item(item), item, is_hidden or item.is_hidden, closed_by)
    if item.kind == "function" and item.inner["header"]["is_const"]:
        yield Fact(f"{key} (const)")


def field_facts(key: str, item: Item, printer: Printer) -> Iterator[Fact]:
    shape, public, has_literal = fields(item)
    if has_literal:
        yield Fact(key + EXHAUSTIVE, shape)
    for field in public:
        yield from declaration(f"{key}.{field.name}", field, printer, closed_by=key + EXHAUSTIVE)


def variant_facts(item: Item, printer: Printer) -> Iterator[Fact]:
    if item.is_exhaustive:
        yield Fact(EXHAUSTIVE)
    number = -1
    for variant in item.children("variants"):
        key, explicit = f"::{variant.name}", variant.inner["discriminant"]
        yield from declaration(key, variant, printer, closed_by=EXHAUSTIVE)
        yield from field_facts(key, variant, printer)
        # Casts and a derived order depend on it.
        number = int(explicit["value"]) if explicit else number + 1
        yield Fact(key + DISCRIMINANT, str(number))


def trait_facts(item: Item, printer: Printer) -> Iterator[Fact]:
    yield Fact(IMPLEMENTABLE)
    if item.inner["is_dyn_compatible"]:
        yield Fact(" (usable with dyn)")
    for member in item.children("items"):
        key = f"::{member.name}"
        has_default = member.inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[member.kind]]
        yield from declaration(key, member, printer, closed_by=None if has_default else IMPLEMENTABLE)
        if has_default:
            yield Fact(f"{key} (default)")
