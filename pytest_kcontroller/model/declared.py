"""Reads what a user's class declares. A plugin's `__getattr__` may respond to any name."""

from __future__ import annotations

import dis
from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from functools import cached_property
from inspect import getattr_static
from types import CodeType, FunctionType

UNDEFINED_NAME = "kcontroller_undefined"


def declared_attribute(plugin: object, name: str) -> object:
    """Returns the attribute, or None if the plugin does not declare it.

    A wrapper declares what it forwards. An object that has a value for every name, such as a mock, does not.
    """
    if getattr_static(plugin, name, None) is not None:
        return getattr(plugin, name, None)
    if _look_up(plugin, UNDEFINED_NAME) is not None:
        return None
    return _look_up(plugin, name)


def resembled_name(name: str, known: Iterable[str]) -> str | None:
    """Returns the known name of which `name` may be a misspelling. Case and underscores do not count."""
    by_letters = {letters(candidate): candidate for candidate in known}
    close = get_close_matches(letters(name), by_letters, 1, cutoff=0.8)
    return by_letters[close[0]] if close else None


def letters(name: str) -> str:
    return name.lower().replace("_", "")


def class_attributes(classes: Iterable[type]) -> dict[str, object]:
    """Returns what the bodies of the classes define, without special names. An earlier class takes precedence."""
    found: dict[str, object] = {}
    for cls in classes:
        for name, value in vars(cls).items():
            if not name.startswith("__"):
                found.setdefault(name, value)
    return found


def names_used(classes: Iterable[type], *operations: str) -> set[str]:
    """Returns the names and strings to which the methods of the classes apply one of the bytecode operations."""
    codes = [code for cls in classes for value in vars(cls).values() for code in _method_code(value)]
    return {
        instruction.argval
        for code in codes
        for instruction in dis.get_instructions(code)
        if instruction.opname in operations and isinstance(instruction.argval, str)
    }


def names_read(classes: Iterable[type]) -> set[str]:
    """Returns the attributes that the methods of the classes may read. Their strings count, because of `getattr`."""
    return names_used(classes, "LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR", "LOAD_CONST")


def _method_code(value: object) -> Iterator[CodeType]:
    if isinstance(value, staticmethod | classmethod):
        yield from _method_code(value.__func__)
    elif isinstance(value, property):
        yield from _method_code(value.fget)
    elif isinstance(value, cached_property):
        yield from _method_code(value.func)
    elif isinstance(value, FunctionType):
        yield from _with_nested(value.__code__)
    if (wrapped := getattr_static(value, "__wrapped__", None)) is not None and isinstance(wrapped, FunctionType):
        yield from _method_code(wrapped)


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)


def _look_up(plugin: object, name: str) -> object:
    try:
        return getattr(plugin, name)
    except Exception:  # noqa: BLE001 - a `__getattr__` that reads a dictionary raises KeyError
        return None
