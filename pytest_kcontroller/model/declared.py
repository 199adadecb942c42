"""Reads an optional attribute of a plugin, whose `__getattr__` may respond to any name."""

from __future__ import annotations

from collections.abc import Sequence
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


def misspelled_attributes(plugin: object, known: Sequence[str]) -> dict[str, str]:
    """Maps each attribute that resembles a `known` one, which the plugin lacks, to that name."""
    missing = [name for name in known if declared_attribute(plugin, name) is None]
    found = {}
    for name in dir(plugin):
        if name.startswith("kcontroller") and (close := get_close_matches(name, missing, 1, cutoff=0.8)):
            found[name] = close[0]
    return found


def _look_up(plugin: object, name: str) -> object:
    try:
        return getattr(plugin, name)
    except Exception:  # noqa: BLE001 - a `__getattr__` that reads a dictionary raises KeyError
        return None
