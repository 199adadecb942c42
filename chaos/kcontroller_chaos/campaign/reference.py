"""Renders the key declarations as the JSON schema (campaign.schema.json) and as Markdown tables for the docs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from kcontroller_chaos.admin import ACTIONS
from kcontroller_chaos.campaign.keys import VARIED_SECTIONS, VARY, WEIGHT, Section, sections
from kcontroller_chaos.catalogue import Catalogue
from kcontroller_chaos.catalogue.actions import keys_of
from kcontroller_chaos.catalogue.invariants import keys_of as invariants_of
from kcontroller_chaos.catalogue.key import REQUIRED, Key, format_literal
from kcontroller_chaos.catalogue.kind import Kind, docstring_summary
from kcontroller_chaos.znode_invariants import KINDS

_SEEDS = r"^\s*\d+(\.\.\d+)?\s*(,\s*\d+(\.\.\d+)?\s*)*$"
"""The pattern of a seed list, as seeds.py parses it."""
_IDS: dict[str, Any] = {"type": "array", "items": {"type": "integer", "minimum": 0}}


def json_schema(catalogue: Catalogue) -> dict[str, Any]:
    """Returns the contents of campaign.schema.json (JSON Schema 2020-12)."""
    known = sections(catalogue)
    return {
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "kcontroller campaign",
        "type": "object",
        "additionalProperties": False,
        "required": [section.name for section in known if section.required],
        "properties": {section.name: _section_schema(section) for section in known} | {VARY: _vary_schema()},
    }


def _vary_schema() -> dict[str, Any]:
    changes = {name: {"type": ["object", "array"]} for name in VARIED_SECTIONS}
    option = {
        "type": "object",
        "additionalProperties": False,
        "properties": {WEIGHT.name: _key_schema(WEIGHT)} | changes,
    }
    group = {"type": "object", "minProperties": 1, "additionalProperties": option}
    return {"type": "object", "additionalProperties": group}


def _section_schema(section: Section) -> dict[str, Any]:
    table: dict[str, Any] = {
        "type": "object",
        "additionalProperties": False,
        "properties": {key.name: _key_schema(key) for key in section.keys},
    }
    if required := [key.name for key in section.keys if key.default is REQUIRED]:
        table["required"] = required
    return {"type": "array", "items": table} if section.many else table


def _key_schema(key: Key) -> dict[str, Any]:
    schema: dict[str, Any] = {"description": f"{key.help} ({key.unit})" if key.unit else key.help}
    if key.type == "seeds":
        seed = {"type": "integer", "minimum": 0}
        schema["oneOf"] = [{"type": "string", "pattern": _SEEDS}, {"type": "array", "items": seed, "minItems": 1}]
    elif key.type == "plugin":
        schema["type"] = ["string", "object"]
    elif key.type == "names":
        schema |= {"type": "array", "items": {"enum": list(key.choices)} if key.choices else {"type": "string"}}
        return schema if key.default is REQUIRED else schema | {"default": key.default}
    elif key.type == "integer or ids":
        schema |= _IDS | {"type": ["integer", "array"], "minItems": 1, "maxItems": key.maximum, "uniqueItems": True}
    elif key.type == "replicas":
        replicas = _IDS | {"minItems": 1, "uniqueItems": True}
        return schema | {"type": "array", "items": replicas, "minItems": 1, "maxItems": key.maximum}
    elif key.type == "nodes":
        schema |= _IDS
        return schema if key.default is None else schema | {"default": key.default}
    elif key.type == "range":
        numbers = {"type": "number", "minimum": key.minimum or 0, "maximum": key.maximum}
        return schema | {"type": "array", "items": numbers, "minItems": 2, "maxItems": 2, "default": key.default}
    elif key.type == "integer or string":
        schema["type"] = ["integer", "string"]
    elif key.type == "date":
        schema |= {"type": "string", "format": "date"}
    else:
        schema["type"] = key.type
    if key.type == "object" and key.choices:
        schema |= {
            "additionalProperties": False,
            "properties": {name: {"type": ["string", "object"]} for name in key.choices},
        }
    elif key.type == "integer or string" and key.choices:
        schema["enum"] = [*(int(choice) for choice in key.choices if choice.lstrip("-").isdigit()), *key.choices]
    elif key.choices:
        schema["enum"] = [int(choice) if key.type == "integer" else choice for choice in key.choices]
    if key.minimum is not None:
        schema["minimum"] = key.minimum
    if key.maximum is not None:
        schema["maximum"] = key.maximum
    if key.default is not REQUIRED and key.default is not None:
        schema["default"] = key.default
    return schema


def docs_table(catalogue: Catalogue) -> str:
    """Returns the key tables of docs/campaigns.md."""
    lines: list[str] = []
    for section in sections(catalogue):
        lines += [f"### `{section.header}`: {section.help}", "", *_table(section.keys), ""]
    return "\n".join(lines)


def actions_table() -> str:
    """Returns the table of admin actions in docs/campaigns.md."""
    lines = ["| Action | Keys | Description |", "|---|---|---|"]
    for kind, action in ACTIONS.items():
        named = ", ".join(f"`{key.name}`" + (" (required)" if key.default is REQUIRED else "") for key in keys_of(kind))
        lines.append(f"| `{kind}` | {named} | {docstring_summary(action)} |")
    return "\n".join(lines)


def invariants_table() -> str:
    """Returns the table of `[[invariants]]` kinds in docs/invariants.md."""
    lines = ["| Kind | Keys | Verdicts |", "|---|---|---|"]
    for kind, classes in KINDS.items():
        keys = ", ".join(
            f"`{key.name}`" + (" (required)" if key.default is REQUIRED else "") for key in invariants_of(kind)
        )
        paths = "(...)" if any(key.name == "path" for key in invariants_of(kind)) else ""
        verdicts = "<br>".join(f"`{one.rule}{paths}`, {one.kind}: {docstring_summary(one)}" for one in classes)
        lines.append(f"| `{kind}` | {keys} | {verdicts} |")
    return "\n".join(lines)


def parameters_table(kind: Kind) -> str:
    """Returns the table of one fault's parameters in docs/faults.md."""
    return "\n".join(_table(kind.keys))


def _table(keys: Sequence[Key]) -> list[str]:
    return ["| Key | Type | Default | Description |", "|---|---|---|---|", *map(_row, keys)]


def _row(key: Key) -> str:
    default = (
        "required" if key.default is REQUIRED else "" if key.default is None else f"`{format_literal(key.default)}`"
    )
    choices = f" (one of {', '.join(f'`{choice}`' for choice in key.choices)})" if key.choices else ""
    kind = f"{key.type}, {key.unit}" if key.unit else key.type
    return f"| `{key.name}` | {kind} | {default} | {key.help}{choices} |"
