"""Reads what a user's class declares. A plugin's `__getattr__` may respond to any name."""

from collections.abc import Iterable
from difflib import get_close_matches
from inspect import getattr_static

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
    """Returns the known name of which `name` is a close misspelling. A private name or a constant is never one."""
    if name.startswith("_") or name.isupper():
        return None
    by_letters = {_letters(candidate): candidate for candidate in known}
    close = get_close_matches(_letters(name), by_letters, 1, cutoff=0.9)
    return by_letters[close[0]] if close else None


def _letters(name: str) -> str:
    return name.lower().replace("_", "")


def class_attributes(classes: Iterable[type]) -> dict[str, object]:
    """Returns what the bodies of the classes define, without special names. An earlier class takes precedence."""
    found: dict[str, object] = {}
    for cls in classes:
        for name, value in vars(cls).items():
            if not name.startswith("__"):
                found.setdefault(name, value)
    return found


def _look_up(plugin: object, name: str) -> object:
    try:
        return getattr(plugin, name)
    except Exception:  # noqa: BLE001 - a `__getattr__` that reads a dictionary raises KeyError
        return None
