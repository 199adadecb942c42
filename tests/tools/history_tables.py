"""Generates the event tables of docs/4-internals/history.md from the event classes."""

import inspect
from collections.abc import Iterable, Iterator, Mapping, Sequence
from types import ModuleType, NoneType, UnionType
from typing import Any, Union, get_args, get_origin, get_type_hints

from kcontroller_chaos.history import transactions
from pytest_kcontroller.model.history import (
    broker,
    controller,
    engine,
    faults,
    kraft,
    node,
    plugins,
    preference,
    program,
    relay,
    timing,
)
from pytest_kcontroller.model.history.event import About, Batch, HistoryEvent, field_names, kinds
from pytest_kcontroller.model.history.fields import COLUMNS

GROUPS: Mapping[str, ModuleType] = {
    "Node process": node,
    "Controller": controller,
    "Preferred leaders": preference,
    "Chosen plugins": plugins,
    "Broker": broker,
    "Your program": program,
    "Engine and tests": engine,
    "Timed invariants": timing,
    "Faults": faults,
    "Your clients on Kafka": relay,
    "ZooKeeper's log": transactions,
    "The log of a KRaft controller": kraft,
}
_SCALAR_NAMES = {int: "integer", float: "number", str: "string", bool: "boolean", Any: "any"}


def docs_tables() -> str:
    """Returns one table of event kinds per writer, followed by a table of all fields."""
    parts = []
    for title, module in GROUPS.items():
        group = [kind for kind in kinds() if kind.__module__ == module.__name__]
        parts += [f"## {title}\n", *_kinds(group), ""]
    return "\n".join([*parts, "## Fields\n", *_fields(kinds()), ""])


def _kinds(group: Sequence[type[HistoryEvent]]) -> Iterator[str]:
    """Renders the table of a group of event kinds. Fields that all of them share are listed once, above it."""
    shared = [name for name in field_names(group[0]) if all(name in field_names(kind) for kind in group)]
    if len(group) > 1 and shared:
        yield f"All have {_code_list(shared)}.\n"
    else:
        shared = []
    yield "| Kind | Description | Fields |"
    yield "|---|---|---|"
    for kind in group:
        description = " ".join((inspect.getdoc(kind) or "").split())
        columns = f" of {_code_list(kind.columns)}" if issubclass(kind, Batch) else ""
        fields = _code_list(name for name in field_names(kind) if name not in shared) + columns
        yield f"| `{kind.kind}` | {description} | {fields} |".replace("  |", " |")


def _code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _fields(all_kinds: Iterable[type[HistoryEvent]]) -> Iterator[str]:
    """Yields the rows by field name. A name with several meanings gets one row for each."""
    meanings: dict[str, dict[tuple[str, str], list[str]]] = {}
    for kind in all_kinds:
        hints = get_type_hints(kind, include_extras=True)
        columns = kind.columns if issubclass(kind, Batch) else ()
        for name in (*field_names(kind), *columns):
            hint = COLUMNS[name] if name in columns else hints[name]
            meanings.setdefault(name, {}).setdefault(_type_and_meaning(hint), []).append(kind.kind)
    yield "| Field | Type | Description |"
    yield "|---|---|---|"
    for name in sorted(meanings):
        for (type_name, meaning), where in meanings[name].items():
            of = f" ({_code_list(_whole_families(where))})" if len(meanings[name]) > 1 else ""
            yield f"| `{name}` | {type_name} | {meaning}{of} |"


def _whole_families(where: Sequence[str]) -> Iterator[str]:
    """Abbreviates a complete family of kinds, as in `fault.*`."""
    families: dict[str, list[str]] = {}
    for name in where:
        families.setdefault(name.partition(".")[0], []).append(name)
    for family, members in families.items():
        every = [kind.kind for kind in kinds() if kind.kind.startswith(f"{family}.")]
        yield from [f"{family}.*"] if len(members) == len(every) > 1 else members


def _type_and_meaning(hint: Any) -> tuple[str, str]:
    about = next(annotation for annotation in hint.__metadata__ if isinstance(annotation, About))
    unit = f", in {about.unit}" if about.unit else ""
    return _type(get_args(hint)[0]), f"{about.meaning}{unit}"


def _type(hint: Any) -> str:
    origin = get_origin(hint)
    arguments = get_args(hint)
    if origin in (Union, UnionType):
        return " or ".join("null" if argument is NoneType else _type(argument) for argument in arguments)
    if origin is list:
        return f"list of {_type(arguments[0])}s" if arguments[0] in (int, str) else "list of objects"
    return _SCALAR_NAMES.get(hint, "object")
