"""Sets the environment variables of a run. All threads share them, so runs with different variables take turns."""

import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager

from pytest_kcontroller.per_thread import PerThread


class _Turns:
    """Admits any number of blocks with equal variables. The first sets the variables, and the last restores them."""

    def __init__(self) -> None:
        self._queue = threading.Lock()
        self._changed = threading.Condition()
        self._variables: dict[str, str] = {}
        self._blocks = 0
        self._restore = ExitStack()

    @contextmanager
    def take(self, variables: dict[str, str]) -> Iterator[None]:
        with self._queue, self._changed:  # a waiting thread holds the queue, so that later blocks cannot starve it
            self._changed.wait_for(lambda: not self._blocks or variables == self._variables)
            if not self._blocks:
                self._restore.enter_context(set_variables(variables))
            self._variables = variables
            self._blocks += 1
        try:
            yield
        finally:
            with self._changed:
                self._blocks -= 1
                if not self._blocks:
                    self._restore.close()
                    self._changed.notify_all()


_turns = _Turns()
_has_turn = PerThread(False)


@contextmanager
def environment(variables: Mapping[str, str]) -> Iterator[None]:
    """Sets environment variables for the duration of the block. Waits while another thread's block has other ones."""
    with set_variables(variables) if _has_turn.get() else _turns.take(dict(variables)), _has_turn.holding(True):
        yield


@contextmanager
def set_variables(variables: Mapping[str, str]) -> Iterator[None]:
    """Sets environment variables for the duration of the block, without waiting for other threads."""
    previous = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            os.environ.pop(name, None)
        os.environ.update(previous)
