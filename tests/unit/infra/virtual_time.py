"""An event loop in which sleeping takes no real time."""

import asyncio
import selectors
from collections.abc import Coroutine
from typing import Any


class VirtualTimeSelector(selectors.SelectSelector):
    """A selector that advances virtual time instead of waiting."""

    def __init__(self, late: float) -> None:
        super().__init__()
        self.now, self._late = 0.0, late

    def select(self, timeout: float | None = None) -> list[Any]:
        assert timeout is not None, "nothing will ever happen"
        if timeout > 0:
            self.now += timeout + self._late
        return []


def run_in_virtual_time[T](work: Coroutine[Any, Any, T], late: float = 0.0) -> T:
    """Runs a coroutine that does no I/O. Time jumps to each timer, plus `late` seconds."""
    selector = VirtualTimeSelector(late)
    loop = asyncio.SelectorEventLoop(selector)
    loop.time = lambda: selector.now  # type: ignore[method-assign]
    loop._clock_resolution = 1e-9  # type: ignore[attr-defined]
    try:
        return loop.run_until_complete(work)
    finally:
        loop.close()
