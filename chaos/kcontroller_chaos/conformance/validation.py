"""Checks the structure of a recording, so that a damaged one is an error and never a verdict."""

from __future__ import annotations

import re
import reprlib
from collections.abc import Callable, Mapping
from typing import Any

FIRST_STUB, MAX_STUBS, MAX_STEPS = 101, 20, 1000

Test = Callable[[Any], bool]


def _number(value: Any) -> bool:
    return type(value) is int and 0 <= value < 2**31


def _text(value: Any) -> bool:
    return isinstance(value, str)


def _topic(value: Any) -> bool:
    return _text(value) and re.fullmatch(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}", value) is not None


def _anything(value: Any) -> bool:
    return True


def _list(test: Test) -> Test:
    return lambda value: isinstance(value, list) and all(map(test, value))


def _table(test: Test) -> Test:
    return lambda value: isinstance(value, dict) and all(map(test, value.values()))


def _row(*tests: Test) -> Test:
    def matches(value: Any) -> bool:
        same_length = isinstance(value, list) and len(value) == len(tests)
        return same_length and all(test(each) for test, each in zip(tests, value, strict=True))

    return matches


def _fields(**tests: Test) -> Test:
    return lambda value: isinstance(value, dict) and all(key in value and tests[key](value[key]) for key in tests)


def _steps(stub: Test) -> Mapping[str, Test]:
    """The test of each step's arguments."""
    replicas = _list(_number)
    tests = {
        "create extend": _row(_topic, _list(replicas)),
        "delete": _row(_topic),
        "stop start bounce logdir shutdown": _row(stub),
        "rack": _row(stub, _text),
        "depose kill nothing": _row(),
        "elect cancel": _row(_list(_row(_topic, _number))),
        "reassign move": _row(_list(_row(_topic, _number, replicas))),
        "unclean": _row(_topic, lambda value: value in ("true", "false")),
        "isr alter": lambda value: len(value) <= 3 and _row(_topic, _number)(value[:2]),
    }
    return {name: test for names, test in tests.items() for name in names.split()}


def _written(value: Any) -> bool:
    state = _fields(leader=_anything, isr=_list(_number))
    replicas = _table(_list(_number))
    if _fields(partitions=replicas)(value):
        return all(replicas(value.get(key, {})) for key in ("adding_replicas", "removing_replicas"))
    return value == "deleted" or state(value)


def _response(value: Any) -> bool:
    match value:
        case ["shutdown", int(), remaining]:
            return _list(_row(_text, _number))(remaining)
        case ["move", int(), results]:
            return _list(_row(_text, _number, _anything))(results)
        case ["alter", int(), topics]:
            return _list(_row(_text, _list(_row(_number, *[_anything] * 6))))(topics)
    return value is None or _text(value)


_ENTRY: Mapping[str, Test] = {
    "ans": _response,
    "znodes": _table(lambda values: bool(values) and _list(_written)(values)),
    "got": _table(_list(_row(_text, _text, _number, _table(_anything)))),
    "cache": _table(_table(_table(_anything))),
    "nodes": _table(_list(_text)),
}
_OPTIONAL: Mapping[str, Test] = {"brokers": _table(_table(_anything)), "plan": _table(_anything)}


def find_problem(value: Any) -> str | None:
    """Returns what is wrong with the JSON value of a recording, or None."""
    if not _fields(stubs=_number, steps=_list(_list(_anything)), log=_list(_table(_anything)))(value):
        return "it needs the number `stubs`, and the lists `steps` and `log`"
    stubs, steps, log = value["stubs"], value["steps"], value["log"]
    if not (0 < stubs <= MAX_STUBS and 0 < len(steps) <= MAX_STEPS):
        return f"it must have 1 to {MAX_STUBS} stubs and 1 to {MAX_STEPS} steps"
    if not (_number(version := value.get("format", 1)) and version > 0):
        return "`format` must be a positive integer"
    if not _table(_text)(value.get("racks", {})):
        return "`racks` must map stubs to names"
    tests = _steps(lambda stub: _number(stub) and 0 <= stub - FIRST_STUB < stubs)
    for number, step in enumerate(steps):
        if not (step and _text(step[0]) and step[0] in tests and tests[step[0]](step[1:])):
            return f"step {number} is unknown or has wrong arguments: {reprlib.repr(step)}"
    if len(log) > len(steps) or (len(log) < len(steps) and not (log and log[-1].get("restless"))):
        return f"it has {len(steps)} steps, but {len(log)} log entries"
    if any(entry.get("restless") for entry in log[:-1]):
        return "only the last log entry can be `restless`"
    for number, entry in enumerate(log):
        for key, test in (*_ENTRY.items(), *(pair for pair in _OPTIONAL.items() if pair[0] in entry)):
            if key not in entry or not test(entry[key]):
                return f"`{key}` of log entry {number} is missing or invalid"
    return None
