"""Declares a campaign key or fault parameter (type, unit, bounds, choices) and validates values against it.

The declarations drive the errors of campaign files and `chaos.inject`, the JSON schema and the tables in the docs.

msgspec or pydantic (50 and 78 ms of CPU to import, against 2) would replace only `Key.check`. They report no units,
suggestions or line numbers, would need models built after plugins load, and would be a dependency of every test suite.
"""

import dataclasses
import datetime
import functools
import json
import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from kcontroller_chaos.history.former import renamed_hint
from kcontroller_chaos.workloads.workload import KEY
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.suggestions import nearest
from pytest_kcontroller.utils.text import short_repr
from pytest_kcontroller.utils.type_hints import is_resolved, type_hints

MAX_NUMBER = 10**9
"""The upper bound of a key that declares none."""

REQUIRED: Any = sentinel("REQUIRED")
"""The default of a required key."""
_UNEVALUATED = sentinel("_UNEVALUATED")
"""Stands for an annotation that cannot be evaluated."""

_TYPES: Mapping[str, tuple[type, ...]] = {
    "string": (str,),
    "integer": (int,),
    "number": (int, float),
    "boolean": (bool,),
    "object": (dict,),
    "plugin": (str, dict),
    "file": (str, dict),
    "seeds": (str, list),
    "names": (list,),
    "nodes": (list,),
    "tables": (list,),
    "integer or ids": (int, list),
    "integer or string": (int, str),
    "replicas": (list,),
    "range": (list,),
    "date": (datetime.date,),
    "scalar": (str, int, float),
    "any": (str, int, float, list, dict),
}
_TUPLES = ("nodes", "names", "tables")
"""The types whose lists become tuples."""
_TYPE_NAMES = {"string": "a string", "integer": "an integer", "number": "a number", "boolean": "true or false"}
_TYPE_NAMES |= {"object": "a table", "plugin": "a name or a table", "seeds": '"1..20" or a list of integers'}
_TYPE_NAMES |= {"names": "a list of names", "nodes": "a list of node ids", "range": "[min, max]"}
_TYPE_NAMES |= {"integer or ids": "an integer or a list of node ids", "replicas": "a list of replica lists"}
_TYPE_NAMES |= {"date": "a date (without quotes: 2027-03-01)", "integer or string": "an integer or a string"}
_TYPE_NAMES |= {"file": "a file name", "tables": "a list of tables"}
_TYPE_NAMES |= {"scalar": "a string, a number or a boolean", "any": "a string, number, boolean, list or table"}
PARAMETER_TYPES: Mapping[Any, str] = {str: "string", int: "integer", float: "number", bool: "boolean"}
"""The types allowed for a fault's parameters."""
ACTION_TYPES: Mapping[Any, str] = {**PARAMETER_TYPES, tuple[int, ...]: "nodes", str | Mapping[str, Any]: "file"}
"""The types allowed for an admin action's parameters."""
WORKLOAD_TYPES: Mapping[Any, str] = {
    **PARAMETER_TYPES,
    int | str: "integer or string",
    Mapping[str, str]: "object",
    tuple[str, ...]: "names",
    tuple[Mapping[str, Any], ...]: "tables",
}
"""The types allowed for a workload's keys."""


@dataclass(frozen=True, slots=True)
class Key:
    """One key. `type` is a JSON schema type, or another name in `_TYPES`.

    `choices` lists the allowed values or, for a table, the allowed keys.
    """

    name: str
    type: str
    help: str
    default: Any = None
    unit: str = ""
    choices: tuple[str, ...] = ()
    minimum: float | None = None
    maximum: float | None = None
    accepts_inf: bool = False

    def check(self, value: Any) -> tuple[str, str] | None:
        """Returns a message and a hint if the value is invalid, otherwise None."""
        invalid = self.type == "names" and isinstance(value, list) and not all(isinstance(name, str) for name in value)
        invalid = invalid or (isinstance(value, bool) and self.type not in ("boolean", "scalar", "any"))
        if invalid or isinstance(value, datetime.datetime) or not isinstance(value, _TYPES[self.type]):
            shown = "this value" if self.name == "env" else short_repr(value)  # it may have a secret
            return f"{shown} is not {_TYPE_NAMES[self.type]}", self.help
        if self.type == "plugin" and isinstance(value, dict) and not isinstance(value.get("name"), str):
            return "the table has no `name`", self.help
        if self.type == "file" and isinstance(value, dict):
            return None if self._is_expanded_file(value) else (f"{short_repr(value)} is not a file name", self.help)
        if self.type in ("nodes", "integer or ids") and isinstance(value, list):
            return self._check_nodes(value)
        if self.type == "replicas" and isinstance(value, list):
            return self._check_replicas(value)
        if self.type == "range" and isinstance(value, list):
            return self._check_range(value)
        if isinstance(value, int | float) and (problem := self._check_number(value)):
            return problem
        names = value if isinstance(value, dict | list) else (str(value),)
        unknown = [name for name in names if name not in self.choices] if self.choices else []
        if not unknown:
            return None
        name = unknown[0]
        explanation = self.help if f"`{name}`" in self.help else ""
        return f"{name!r} is not known", renamed_hint(name) or explanation or nearest(name, self.choices)

    def _is_expanded_file(self, table: dict[str, Any]) -> bool:
        """Whether the table has the shape with which campaign/expansion.py replaces a file name."""
        lists = (table.get("notes", []), table.get("topics", []))
        replicas = table.get("replicas", {})
        return (
            isinstance(table.get("file"), str)
            and table.keys() <= {"file", "notes", "topics", "replicas"}
            and all(isinstance(texts, list) and all(isinstance(text, str) for text in texts) for texts in lists)
            and isinstance(replicas, dict)
            and all(re.fullmatch(r".+-[0-9]{1,100}", name) for name in replicas)
            and all(isinstance(ids, list) and self._check_nodes(ids) is None for ids in replicas.values())
        )

    def _check_number(self, value: float) -> tuple[str, str] | None:
        if self.accepts_inf and value == math.inf:
            return None
        unit = f" {self.unit}" if self.unit else ""
        maximum = MAX_NUMBER if self.maximum is None else self.maximum
        if self.minimum is not None and value < self.minimum:
            return f"{short_repr(value)} is less than {self.minimum:g}{unit}", self.help
        if not value <= maximum:  # also true for NaN
            return f"{short_repr(value)} is not a number up to {maximum:,}{unit}", self.help
        return None

    def _check_nodes(self, value: list[Any]) -> tuple[str, str] | None:
        invalid = next((item for item in value if type(item) is not int or item < 0), None)
        return (
            None if invalid is None else (f"{short_repr(invalid)} in {short_repr(value)} is not a node id", self.help)
        )

    def _check_replicas(self, value: list[Any]) -> tuple[str, str] | None:
        if not value or not all(isinstance(item, list) for item in value):
            return f"{short_repr(value)} is not {_TYPE_NAMES[self.type]}", self.help
        if self.maximum is not None and len(value) > self.maximum:
            return f"has {len(value):,} partitions; the limit is {self.maximum:,}", "split the topic"
        return next(filter(None, map(self._check_nodes, value)), None)

    def _check_range(self, value: list[Any]) -> tuple[str, str] | None:
        numbers = [item for item in value if isinstance(item, int | float) and not isinstance(item, bool)]
        if len(numbers) != 2 or len(value) != 2 or not (self.minimum or 0) <= numbers[0] <= numbers[1]:
            minimum = f"{self.minimum or 0:g}"
            what = f"{short_repr(value)} is not a range: expected [min, max] with {minimum} <= min <= max"
            return what, self.help
        return self._check_number(numbers[0]) or self._check_number(numbers[1])


def parameters(declared: type, types: Mapping[Any, str] = PARAMETER_TYPES) -> tuple[Key, ...]:
    """Returns the keys for the fields of a fault or, with other `types`, of an admin action or a workload.

    Raises TypeError for a field that a campaign file cannot express.
    """
    hints = _types_of(declared)
    return tuple(_parameter(field, hints[field.name], types) for field in dataclasses.fields(declared))


@functools.cache
def _types_of(declared: type) -> Mapping[str, Any]:
    """Returns each field's annotation or, if that cannot be evaluated, the type that its default implies."""
    hints = type_hints(declared)
    types = {}
    for field in dataclasses.fields(declared):
        implied = type(field.default) if type(field.default) in (bool, float) else _UNEVALUATED
        types[field.name] = hints[field.name] if is_resolved(hints[field.name]) else implied
    return types


def _parameter(field: dataclasses.Field[Any], kind: Any, types: Mapping[Any, str]) -> Key:
    type_name = types.get(kind)
    if kind is _UNEVALUATED:
        type_name = "scalar" if types is PARAMETER_TYPES else "any"
    if type_name is None:
        raise TypeError(f"the type of {field.name} is {kind!r}, not str, int, float or bool")
    metadata = field.metadata
    default = REQUIRED if field.default is dataclasses.MISSING else field.default
    if type_name in ("object", "any") and field.default_factory is not dataclasses.MISSING:
        default = field.default_factory()
    key = Key(
        metadata.get(KEY, field.name),
        type_name,
        metadata.get("help", ""),
        default,
        metadata.get("unit", ""),
        tuple(metadata.get("choices", ())),
        metadata.get("least"),
        metadata.get("most"),
    )
    if default is REQUIRED and types is PARAMETER_TYPES:
        raise TypeError(f"{field.name} has no default")
    is_list = isinstance(default, tuple) if key.type == "any" else key.type in _TUPLES
    is_unset = default is REQUIRED or default == ""
    if not is_unset and (problem := key.check(list(default) if is_list else default)):
        raise TypeError(f"invalid default for {field.name}: {problem[0]}")
    return key


def merged(declared: Mapping[str, Iterable[Key]], word: str, *, unless_alike: bool = False) -> tuple[Key, ...]:
    """Merges same-named keys of several kinds or modes into one key that accepts any of their values.

    The help text lists each owner after `word` ("for kill: ..."), with its default if the defaults differ. With
    `unless_alike`, identical help texts are not attributed.
    """
    named: dict[str, dict[str, Key]] = {}
    for owner, keys in declared.items():
        for key in keys:
            named.setdefault(key.name, {})[owner] = key
    return tuple(_merged(by_owner, word, unless_alike) for by_owner in named.values())


def _merged(by_owner: Mapping[str, Key], word: str, unless_alike: bool) -> Key:
    keys = tuple(by_owner.values())
    same_default = keys[0].default is not REQUIRED and all(key.default == keys[0].default for key in keys)
    owners_by_help: dict[str, list[str]] = {}
    for owner, key in by_owner.items():
        default = "required" if key.default is REQUIRED else f"default {format_literal(key.default)}"
        owners_by_help.setdefault(key.help if same_default else f"{key.help} ({default})", []).append(owner)
    plain = unless_alike and len(owners_by_help) == 1
    minimum = [key.minimum for key in keys if key.minimum is not None]
    maximum = [key.maximum for key in keys if key.maximum is not None]
    choices = dict.fromkeys(choice for key in keys for choice in key.choices)
    return replace(
        keys[0],
        help=next(iter(owners_by_help))
        if plain
        else "; ".join(f"{word} {', '.join(by)}: {help}" for help, by in owners_by_help.items()),
        default=keys[0].default if same_default else None,
        choices=tuple(choices) if all(key.choices for key in keys) else (),
        minimum=min(minimum) if len(minimum) == len(keys) else None,
        maximum=max(maximum) if len(maximum) == len(keys) else None,
    )


def format_literal(value: object) -> str:
    """Formats a value as in a campaign file."""
    return json.dumps(value)


class InvalidKeyError(UsageError):
    """A parameter of a fault, admin action or invariant is unknown, missing or invalid."""

    def __init__(self, kind: str, key: str, what: str, hint: str) -> None:
        self.key = key
        super().__init__(what, where=f"`{kind}.{key}`", hint=hint)


class UnknownKeyError(InvalidKeyError):
    """A table or a kind of entry has no such key."""


def check_values(
    kind: str, keys: Iterable[Key], values: Mapping[str, Any], common: Iterable[str] = ()
) -> dict[str, Any]:
    """Returns the values converted to their field types, or raises InvalidKeyError. `common` keys are only for hints."""
    by_name = {key.name: key for key in keys}
    for name, value in values.items():
        if name not in by_name:
            raise UnknownKeyError(kind, name, f"{kind} has no key `{name}`", nearest(name, (*by_name, *common)))
        if problem := by_name[name].check(value):
            raise InvalidKeyError(kind, name, *problem)
    for name, key in by_name.items():
        if key.default is REQUIRED and name not in values:
            raise InvalidKeyError(kind, name, f"the key `{name}` is missing", key.help)
    convert: dict[str, Any] = {**dict.fromkeys(_TUPLES, tuple), "number": float}
    convert["any"] = lambda value: tuple(value) if isinstance(value, list) else value
    return {name: convert.get(by_name[name].type, lambda same: same)(value) for name, value in values.items()}
