"""Reads an optional attribute of a plugin, whose `__getattr__` may respond to any name."""

from __future__ import annotations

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


def _look_up(plugin: object, name: str) -> object:
    try:
        return getattr(plugin, name)
    except Exception:  # noqa: BLE001 - a `__getattr__` that reads a dictionary raises KeyError
        return None
