"""Holds the state of a run that is not passed as an argument, so that runs in other threads do not see it.

A context variable would not do: a simulated task keeps the context in which it was created, while the state must apply
to everything that the simulation's thread runs.
"""

import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any


class _Local(threading.local):
    values: Mapping[object, Any] = {}
    """Replaced on each change, so that threads can share it."""


_local = _Local()


class PerThread[T]:
    """A variable with one value per thread. A new thread starts with `default`, unless it runs `inheriting`."""

    def __init__(self, default: T) -> None:
        self._default = default

    def get(self) -> T:
        value: T = _local.values.get(self, self._default)
        return value

    def set(self, value: T) -> None:
        _local.values = {**_local.values, self: value}

    @contextmanager
    def holding(self, value: T) -> Iterator[None]:
        """Sets the variable for the duration of the block."""
        before = self.get()
        self.set(value)
        try:
            yield
        finally:
            self.set(before)


def inheriting[T](call: Callable[[], T]) -> Callable[[], T]:
    """Returns `call` as the target of a new thread, which starts with the calling thread's current values."""
    values = _local.values

    def run() -> T:
        _local.values = values
        return call()

    return run
