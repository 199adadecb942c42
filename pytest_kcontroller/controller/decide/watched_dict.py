"""Notices whether a selector reads an input that is empty because the selector has not declared it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any


def _watched(method: Callable[..., Any]) -> Any:
    def read(self: EmptyWatchedDict, *arguments: object) -> Any:
        self.was_read = True
        return method(self, *arguments)

    return read


class EmptyWatchedDict(dict[Any, Any]):
    """Comparing and printing it do not count as reads."""

    was_read = False

    __contains__ = _watched(dict.__contains__)
    __getitem__ = _watched(dict.__getitem__)
    __iter__ = _watched(dict.__iter__)
    __len__ = _watched(dict.__len__)
    copy = _watched(dict.copy)
    get = _watched(dict.get)
    items = _watched(dict.items)
    keys = _watched(dict.keys)
    values = _watched(dict.values)
