"""Checks a history event against the declaration of its kind, so that no consumer meets a missing or mistyped field.

Unknown kinds and extra fields pass: plugins may record their own.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from types import NoneType
from typing import Any

from kcontroller_chaos.effects import decode_effect
from kcontroller_chaos.history.transactions import ZkTxn
from kcontroller_chaos.history.upgrade import ADDED_FIELDS
from pytest_kcontroller.model.history import FaultAsked, KraftTree, NodeMetadata, ZkTree
from pytest_kcontroller.model.history.engine import AdminEvent
from pytest_kcontroller.model.history.event import TOPICS, Batch, HistoryEvent, declared, field_names
from pytest_kcontroller.model.history.fields import COLUMNS
from pytest_kcontroller.utils.shapes import (
    BOOLEAN,
    INTEGER,
    OBJECT,
    STRING,
    Problem,
    Shape,
    list_of,
    mapping_of,
    nullable,
    optional,
    record,
    shape_of,
)
from pytest_kcontroller.utils.type_hints import type_hints


def event_problem(value: Any) -> str | None:
    """Returns what is wrong with a parsed line of a history, or None if it is a valid event."""
    if type(value) is not dict:
        return "is not a history event"
    name = value.get("kind")
    known = type(name) is str and declared(name) is not None
    found = _event_shape(name if known else "").problem(value)
    return None if found is None else f"invalid {name if known else 'history'} event: {found}"


def _columns(names: tuple[str, ...]) -> Shape:
    lists = record({name: list_of(shape_of(COLUMNS[name])) for name in names})

    def content(value: dict[str, Any]) -> Problem | None:
        found = lists.problem(value)
        if found is None and len({len(value[name]) for name in names}) > 1:
            return Problem("has columns of different lengths")
        return found

    return replace(OBJECT, content=content)


_DATA = Shape("a string, an object or null", (str, dict, NoneType))
_WRITE = record({"path": STRING, "data": _DATA, "version": optional(nullable(INTEGER))})
_OPERATIONS = {
    "error": record({"code": INTEGER}),
    **dict.fromkeys(("create", "create2", "set", "delete", "check"), _WRITE),
}
_OTHER_OPERATION = record({"type": STRING, "path": nullable(STRING), "data": _DATA})


def _operation(value: dict[str, Any]) -> Problem | None:
    name = value.get("type")
    return (_OPERATIONS.get(name, _OTHER_OPERATION) if type(name) is str else _OTHER_OPERATION).problem(value)


def _effect(value: dict[str, Any]) -> Problem | None:
    try:
        decode_effect(value)
    except KeyError, TypeError, ValueError:
        return Problem("is not a known effect")
    return None


_TREE_PARTITION = record(
    {
        "topic": STRING,
        "partition": INTEGER,
        **dict.fromkeys(("replicas", "adding", "removing"), list_of(INTEGER)),
        "isr": nullable(list_of(INTEGER)),
        **dict.fromkeys(("leader", "leader_epoch", "controller_epoch", "version"), nullable(INTEGER)),
    }
)
_METADATA_PARTITION = record(
    {"leader": INTEGER, "leader_epoch": INTEGER, "partition_epoch": optional(INTEGER), "isr": list_of(INTEGER)}
)
_REFINED: Mapping[type[HistoryEvent], Mapping[str, Shape]] = {
    ZkTxn: {
        "restated": optional(nullable(BOOLEAN)),
        "error": optional(nullable(INTEGER)),
        "ops": optional(list_of(replace(OBJECT, content=_operation))),
    },
    FaultAsked: {"effects": nullable(list_of(replace(OBJECT, content=_effect)))},
    ZkTree: {"partitions": list_of(_TREE_PARTITION)},
    KraftTree: {"partitions": list_of(_TREE_PARTITION)},
    NodeMetadata: {
        "metadata": record(
            {"controller": nullable(INTEGER), "brokers": OBJECT, "partitions": mapping_of(_METADATA_PARTITION)}
        )
    },
}
"""Fields that have more structure than their annotations declare."""


@cache
def _event_shape(kind_name: str) -> Shape:
    kind = declared(kind_name)
    fields = {"writer": STRING, "seq": INTEGER, "t_us": INTEGER, "kind": STRING}
    if kind is not None:
        hints = type_hints(kind)
        fields |= {
            name: shape_of(hints[name]) for name in field_names(kind) if name != TOPICS or not issubclass(kind, Batch)
        }
        fields |= _REFINED.get(kind, {})
        for name in ADDED_FIELDS.get(kind_name, ()):
            fields[name] = optional(fields[name])
        if issubclass(kind, Batch):
            fields[TOPICS] = mapping_of(_columns(kind.columns))
        if issubclass(kind, AdminEvent):
            del fields["arguments"]  # stored as fields of their own
    return record(fields)
