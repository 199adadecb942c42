"""Checks the structure of a recording, so that a damaged one is an error and never a verdict."""

import re
import reprlib
from collections.abc import Mapping
from typing import Any

from pytest_kcontroller.utils.shapes import (
    ANY,
    LIST,
    OBJECT,
    STRING,
    Shape,
    integer,
    list_of,
    mapping_of,
    one_of,
    optional,
    record,
    row,
)

FIRST_STUB = 101
MAX_STUBS = 20
MAX_STEPS = 1000

_NUMBER = integer(0, 2**31 - 1)
_REPLICAS = list_of(_NUMBER)
_TOPIC = STRING.narrow("a topic name", re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}").fullmatch)
_ASSIGNMENT = mapping_of(_REPLICAS)
_TOPIC_ZNODE = record(
    {"partitions": _ASSIGNMENT, "adding_replicas": optional(_ASSIGNMENT), "removing_replicas": optional(_ASSIGNMENT)}
)
_STATE_ZNODE = record({"leader": ANY, "isr": _REPLICAS})
_RESULTS = {
    "shutdown": list_of(row(STRING, _NUMBER)),
    "move": list_of(row(STRING, _NUMBER, ANY)),
    "alter": list_of(row(STRING, list_of(row(_NUMBER, *[ANY] * 6)))),
}


def _is_written(value: Any) -> bool:
    return value == "deleted" or _STATE_ZNODE.accepts(value) or _TOPIC_ZNODE.accepts(value)


def _is_response(value: Any) -> bool:
    match value:
        case [str(request), int(), results] if request in _RESULTS:
            return _RESULTS[request].accepts(results)
    return isinstance(value, str)


_WRITTEN = LIST.narrow("a list of states or assignments", lambda values: values and all(map(_is_written, values)))
_ENTRY = record(
    {
        "ans": ANY.narrow("a response, the name of an error or null", _is_response),
        "znodes": mapping_of(_WRITTEN),
        "got": mapping_of(list_of(row(STRING, STRING, _NUMBER, OBJECT))),
        "cache": mapping_of(mapping_of(OBJECT)),
        "nodes": mapping_of(list_of(STRING)),
        "brokers": optional(mapping_of(OBJECT)),
        "plan": optional(OBJECT),
    }
)
_RECORDING = record(
    {
        "format": optional(integer(1)),
        "stubs": integer(1, MAX_STUBS),
        "racks": optional(mapping_of(STRING)),
        "steps": list_of(LIST).narrow(f"a list of 1 to {MAX_STEPS} steps", lambda steps: 0 < len(steps) <= MAX_STEPS),
        "log": list_of(_ENTRY),
    }
)


def _arguments(stub: Shape) -> Mapping[str, Shape]:
    """The shape of each step's arguments."""
    partition = row(_TOPIC, _NUMBER)
    shapes = {
        "create extend": row(_TOPIC, list_of(_REPLICAS)),
        "delete": row(_TOPIC),
        "stop start bounce logdir shutdown": row(stub),
        "rack": row(stub, STRING),
        "depose kill nothing": row(),
        "elect cancel": row(list_of(partition)),
        "reassign move": row(list_of(row(_TOPIC, _NUMBER, _REPLICAS))),
        "unclean": row(_TOPIC, one_of("true", "false")),
        "isr alter": LIST.narrow("a partition", lambda value: len(value) <= 3 and partition.accepts(value[:2])),
    }
    return {name: shape for names, shape in shapes.items() for name in names.split()}


def find_problem(value: Any) -> str | None:
    """Returns what is wrong with the JSON value of a recording, or None."""
    if problem := _RECORDING.problem(value):
        return str(problem)
    steps = value["steps"]
    log = value["log"]
    arguments = _arguments(integer(FIRST_STUB, FIRST_STUB + value["stubs"] - 1))
    for number, step in enumerate(steps):
        if not (step and isinstance(step[0], str) and step[0] in arguments and arguments[step[0]].accepts(step[1:])):
            return f"step {number} is unknown or has wrong arguments: {reprlib.repr(step)}"
    if len(log) > len(steps) or (len(log) < len(steps) and not (log and log[-1].get("restless"))):
        return f"it has {len(steps)} steps, but {len(log)} log entries"
    if any(entry.get("restless") for entry in log[:-1]):
        return "only the last log entry can be `restless`"
    return None
