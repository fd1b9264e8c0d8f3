"""Writes types and signatures as text. Two spellings of the same type get the same text.

Aliases and `Self` are replaced, generic parameters are numbered, and all bounds move to a sorted `where`.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from crates import Crate, Foreign, Item, Json, tagged

ELIDED = "'_"


def angled(parts: list[str]) -> str:
    return f"<{', '.join(parts)}>" if parts else ""


def written(parameters: Json) -> list[Json]:
    """Leaves out the parameters that the compiler adds for each `impl Trait`."""
    return [each for each in parameters if not tagged(each["kind"])[1].get("is_synthetic")]


@dataclass(frozen=True)
class Printer:
    crate: Crate
    name_of: Callable[[Item], str]
    # The text for each generic parameter, and for `Self`.
    bindings: dict[str, str] = field(default_factory=dict)

    def bind(self, bindings: dict[str, str]) -> "Printer":
        return replace(self, bindings=self.bindings | bindings)

    def declare(self, parameters: Json) -> "Printer":
        names = enumerate((each["name"] for each in written(parameters)), len(self.bindings.keys() - {"Self"}))
        return self.bind({name: f"'l{number}" if name[0] == "'" else f"T{number}" for number, name in names})

    def bound_to(self, name: str) -> str:
        return self.bindings.get(name, name)

    def type(self, value: Json) -> str:
        kind, inner = tagged(value or {"tuple": []})
        match kind:
            case "primitive" | "generic" | "lifetime" | "outlives" | "param":
                return self.bound_to(inner)
            case "type" | "equality":
                return self.type(inner)
            case "const" | "constant":
                return self.bound_to(inner["value"] or inner["expr"])
            case "resolved_path":
                return self.path(inner)
            case "tuple":
                return f"({self.types(inner)}{',' if len(inner) == 1 else ''})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {self.bound_to(inner['len'])}]"
            case "borrowed_ref":
                lifetime = f"{self.bound_to(inner['lifetime'] or ELIDED)} ".removeprefix(f"{ELIDED} ")
                return f"&{lifetime}{'mut ' if inner['is_mutable'] else ''}{self.type(inner['type'])}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.type(inner['type'])}"
            case "impl_trait" | "constraint":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                lifetimes = [{"lifetime": inner["lifetime"]}] if inner["lifetime"] else []
                return f"dyn {self.bounds([{'trait_bound': each} for each in inner['traits']] + lifetimes)}"
            case "trait_bound":
                mark = "?" if inner.get("modifier") == "maybe" else ""
                return mark + self.declare(inner["generic_params"]).path(inner["trait"])
            case "use":
                return f"use<{self.types(inner)}>"
            case "function_pointer":
                return self.function(inner | {"generics": {"params": inner["generic_params"], "where_predicates": []}})
            case "qualified_path":
                trait = f" as {self.path(inner['trait'])}" if inner["trait"] else ""
                return f"<{self.type(inner['self_type'])}{trait}>::{inner['name']}{self.arguments(inner['args'])}"
        raise ValueError(f"rustdoc wrote an unknown kind of type; add it to {__file__}: {value}")

    def types(self, values: Json) -> str:
        return ", ".join(map(self.type, values))

    def bounds(self, values: Json) -> str:
        return " + ".join(sorted(map(self.type, values)))

    def path(self, path: Json) -> str:
        target = self.crate.find(path["id"])
        if isinstance(target, Foreign):
            # New versions of Rust move items between these three crates.
            return re.sub(r"^(core|alloc)::", "std::", target.path) + self.arguments(path["args"])
        if target.kind == "type_alias":
            return self.expand(target, path["args"]["angle_bracketed"]["args"] if path["args"] else [])
        return self.name_of(target) + self.arguments(path["args"])

    def expand(self, alias: Item, arguments: Json) -> str:
        lifetimes = (self.type(each) for each in arguments if "lifetime" in each)
        others = (self.type(each) for each in arguments if "lifetime" not in each)
        inside = Printer(alias.crate, self.name_of)
        for parameter in alias.inner["generics"]["params"]:
            if "lifetime" in parameter["kind"]:
                text = next(lifetimes, ELIDED)
            else:
                text = next(others, None) or inside.default(parameter)
            inside = inside.bind({parameter["name"]: text})
        return inside.type(alias.inner["type"])

    def default(self, parameter: Json) -> str:
        value = tagged(parameter["kind"])[1].get("default") or ""
        return value if isinstance(value, str) else self.type(value)

    def arguments(self, arguments: Json) -> str:
        if not arguments:
            return ""
        kind, inner = tagged(arguments)
        if kind == "parenthesized":
            return f"({self.types(inner['inputs'])}) -> {self.type(inner['output'])}"
        constraints = sorted(f"{each['name']} = {self.type(each['binding'])}" for each in inner["constraints"])
        return angled([text for text in map(self.type, inner["args"]) if text != ELIDED] + constraints)

    def generics(self, generics: Json, middle: str = "") -> str:
        """Returns `<parameters>middle where bounds`. The caller has declared the parameters."""
        parameters = []
        rules: set[str] = set()
        for parameter in written(generics["params"]):
            kind, inner = tagged(parameter["kind"])
            name = self.bound_to(parameter["name"])
            declaration = f"const {name}: {self.type(inner['type'])}" if kind == "const" else name
            parameters.append(f"{declaration} = {self.default(parameter)}".removesuffix(" = "))
            rules |= self.rules(name, inner)
        for kind, inner in map(tagged, generics["where_predicates"]):
            inside = self.declare(inner.get("generic_params", []))
            subject = self.bound_to(inner["lifetime"]) if kind == "lifetime_predicate" else inside.type(inner["type"])
            rules |= inside.rules(subject, inner)
        return angled(parameters) + middle + (f" where {', '.join(sorted(rules))}" if rules else "")

    def rules(self, subject: str, inner: Json) -> set[str]:
        bounds = [*map(self.type, inner.get("bounds", [])), *map(self.bound_to, inner.get("outlives", []))]
        return {f"{subject}: {bound}" for bound in bounds}

    def function(self, function: Json) -> str:
        """Leaves out `const`, because a function may become constant."""
        inside = self.declare(function["generics"]["params"])
        header, signature = function["header"], function["sig"]
        words = "".join(f"{word} " for word in ("async", "unsafe") if header[f"is_{word}"])
        abi = "" if header["abi"] == "Rust" else f"extern {tagged(header['abi'])[0]} "
        inputs = (("self: " if name == "self" else "") + inside.type(value) for name, value in signature["inputs"])
        call = f"({', '.join(inputs)}) -> {inside.type(signature['output'])}"
        return f"{words}{abi}fn{inside.generics(function['generics'], call)}"

    def item(self, item: Item) -> str:
        """The declaration of an item, without its name and its members."""
        inner = item.inner
        match item.kind:
            case "function":
                return self.function(inner)
            case "struct_field":
                return self.type(inner)
            case "constant" | "assoc_const" | "static":
                word = "const" if item.kind != "static" else "static mut" if inner["is_mutable"] else "static"
                return f"{word} " + re.sub(r"<'static>|'static, |(?<=&)'static ", "", self.type(inner["type"]))
            case "struct" | "enum" | "trait" | "type_alias" | "assoc_type":
                inside = self.declare(inner["generics"]["params"])
                bounds = f": {inside.bounds(inner['bounds'])}" if inner.get("bounds") else ""
                value = f" = {inside.type(inner['type'])}" if inner.get("type") else ""
                word = f"unsafe {item.kind}" if inner.get("is_unsafe") else item.kind
                return word + inside.generics(inner["generics"], bounds + value)
            case "module" | "macro" | "variant":
                return item.kind
        raise ValueError(f"{item.place}: {item.kind} is an unknown kind of item; add it to {__file__}")
