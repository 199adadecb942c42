"""Finds the attributes of a contract's test class that have no effect."""

from __future__ import annotations

from abc import ABC
from collections.abc import Iterator
from difflib import get_close_matches
from types import FunctionType

from pytest_kcontroller.model.declared import class_attributes, letters, names_read, names_used, resembled_name
from pytest_kcontroller.model.text import safe_repr

_SWITCHES = ("balanced", "may_reject", "rack_aware", "strict_policies")
_OF_PLUGIN = ("defines_preferred_leader", "kcontroller_check", "needs_log_ends")
_OF_PYTEST = ("pytest", "test", "setup", "teardown")


def attribute_notes(test_class: type) -> list[str]:
    """Returns a note for each attribute that neither the contract nor a method of the test class reads."""
    contracts = [cls for cls in test_class.__mro__ if cls.__module__.startswith(f"{__package__}.")]
    own = [cls for cls in test_class.__mro__ if cls not in (*contracts, ABC, object)]
    known = [name for cls in contracts for name in cls.__annotations__ if not name.startswith("_")]
    return [f"{test_class.__name__}.{problem}" for problem in _problems(own, known)]


def _problems(classes: list[type], known: list[str]) -> Iterator[str]:
    attributes = class_attributes(classes)
    read = names_read(classes)
    for name, value in attributes.items():
        if name in known:
            if name in _SWITCHES and value not in (True, False, None):
                yield f"{name} is {safe_repr(value)}; use True or False"
        elif name not in read and (hint := _hint(name, value, known)):
            yield f"{name} has no effect; {hint}"
    for cls in classes:
        for name in vars(cls).get("__annotations__", ()):
            if name in known and name not in attributes:
                yield f"{name} is annotated without a value; write `{name} = ...`"
    for name in sorted(names_used(classes, "STORE_ATTR").intersection(known) - read):
        yield f"{name} is set in a method, but the contract reads its class; set it in the body of the class"


def _hint(name: str, value: object, known: list[str]) -> str:
    """Returns what to write instead, or "" for a helper, a fixture or a constant."""
    if meant := resembled_name(name, _OF_PLUGIN):
        return f"set `{meant}` in the plugin's class"
    is_method = isinstance(value, FunctionType) or hasattr(type(value), "__get__") or callable(value)
    if name.startswith(("_", *_OF_PYTEST)) or (is_method and not isinstance(value, type)):
        return ""
    by_letters = {letters(candidate): candidate for candidate in known}
    if name[0].isupper() and letters(name) not in by_letters:
        return ""
    close = get_close_matches(letters(name.removeprefix("kcontroller")), by_letters, 1)
    return f"did you mean `{by_letters[close[0]]}`?" if close else f"this contract reads {', '.join(sorted(known))}"
