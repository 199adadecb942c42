"""Renders field types, defaults and calls as Python source, with the line breaks that ruff would choose."""

from collections.abc import Sequence

from pytest_kcontroller.wire.generate.schema import NO_VERSIONS, NUMBERS, RECORDS, UUID, Field, MessageSchema

WIDTH = 120


def annotation(f: Field) -> str:
    name = _scalar(f.type.name)
    if f.type.array:
        name = f"list[{name}]" if f.type.is_struct or f.type.name == "string" else f"tuple[{name}, ...]"
    return name if f.nullable == NO_VERSIONS and not f.type.is_single_struct else f"{name} | None"


def _scalar(name: str) -> str:
    if name in NUMBERS:
        return {"bool": "bool", "float64": "float"}.get(name, "int")
    return {UUID: "bytes", "string": "str", RECORDS: "bytes"}.get(name, name)


def is_optional(f: Field, schema: MessageSchema) -> bool:
    """Returns whether a field is optional: it has a default, or some versions lack it."""
    return f.default is not None or not all(f.in_body(version) for version in schema.supported_versions)


def default_value(f: Field) -> str:
    """Returns the source of a field's default: that of the schema, or else the one that Kafka's classes use."""
    kind = annotation(f).removesuffix(" | None")
    if f.default is None and f.type.array:
        return "[]" if kind.startswith("list") else "()"
    if f.default is None and f.type.name == UUID:
        return "bytes(16)"
    if f.default is None:
        return {"bool": "False", "float": "0.0", "int": "0", "str": '""', "bytes": 'b""'}[kind]
    if f.default == "null":
        return "None"
    if kind == "bool":
        return f.default.capitalize()
    if kind in ("int", "float"):
        return str(int(f.default, 0)) if kind == "int" else repr(float(f.default))
    return f'"{f.default}"'


def call(indent: int, function: str, args: Sequence[str], *, outer: str = "") -> list[str]:
    """Renders `outer(function(args))` on one line, or with one argument per line if that is too long."""
    before, after = (f"{outer}(", ")") if outer else ("", "")
    pad = " " * indent
    if len(line := f"{pad}{before}{function}({', '.join(args)}){after}") <= WIDTH:
        return [line]
    if not outer:
        return [f"{pad}{function}(", *(f"{pad}    {arg}," for arg in args), f"{pad})"]
    if len(line := f"{pad}    {function}({', '.join(args)})") <= WIDTH:
        return [f"{pad}{before}", line, f"{pad})"]
    return [f"{pad}{before}", *call(indent + 4, function, args), f"{pad})"]


def define(name: str, parameters: str, result: str) -> list[str]:
    """Renders a function signature."""
    if len(line := f"def {name}({parameters}) -> {result}:") <= WIDTH:
        return [line]
    return [f"def {name}(", *(f"    {parameter}," for parameter in parameters.split(", ")), f") -> {result}:"]
