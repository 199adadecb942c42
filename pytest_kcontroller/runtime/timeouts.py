"""A timeout that also works in a task that is already being cancelled.

Before Python 3.11.3 (Debian 12 has 3.11.2), `asyncio.timeout` raises TimeoutError only if nothing else has cancelled
the task. After Ctrl-C, cleanup that waits for a process and then kills it would be cancelled before the kill.
"""

from __future__ import annotations

import asyncio
from types import TracebackType
from typing import Self


class Timeout:
    """Wraps asyncio.Timeout and has the same interface."""

    def __init__(self, timeout: asyncio.Timeout) -> None:
        self._timeout, self._cancelled = timeout, 0

    def reschedule(self, when: float | None) -> None:
        """Moves the deadline to the event loop time `when`."""
        self._timeout.reschedule(when)

    def expired(self) -> bool:
        return self._timeout.expired()

    async def __aenter__(self) -> Self:
        self._cancelled = _cancelling()
        await self._timeout.__aenter__()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._timeout.__aexit__(kind, raised, trace)
        if kind is asyncio.CancelledError and self.expired() and _cancelling() <= self._cancelled:
            raise TimeoutError from raised


def within(seconds: float | None) -> Timeout:
    """`async with within(seconds):` raises TimeoutError after `seconds`. None sets no deadline until `reschedule`."""
    return Timeout(asyncio.timeout(seconds))


def _cancelling() -> int:
    """Returns the number of pending cancellations of the current task."""
    task = asyncio.current_task()
    return 0 if task is None else task.cancelling()


async def sleep_until_set(event: asyncio.Event, duration_us: int) -> None:
    """Sleeps for the duration, or until `event` is set."""
    try:
        async with within(duration_us / 1e6):
            await event.wait()
    except TimeoutError:
        return
