"""Timeouts and bounded waits."""

import asyncio
from collections.abc import Callable
from types import TracebackType
from typing import Any, Self


class Timeout:
    """Like asyncio.Timeout, but counted from the start of the block, and cheaper: every request has one."""

    __slots__ = ("_cancelled", "_expired", "_seconds", "_task", "_timer")

    def __init__(self, seconds: float | None) -> None:
        self._seconds = seconds
        self._expired = False
        self._cancelled = 0
        self._task: asyncio.Task[Any] | None = None
        """The task that is inside the block."""
        self._timer: asyncio.Handle | None = None

    def reschedule(self, when: float | None) -> None:
        """Moves the deadline to the event loop time `when`. Raises RuntimeError outside the block or after expiry."""
        if self._task is None or self._expired:
            raise RuntimeError("only an active timeout can be rescheduled")
        if self._timer is not None:
            self._timer.cancel()
        loop = self._task.get_loop()
        if when is None:
            self._timer = None
        elif when <= loop.time():
            self._timer = loop.call_soon(self._expire, self._task)
        else:
            self._timer = loop.call_at(when, self._expire, self._task)

    def expired(self) -> bool:
        return self._expired

    async def __aenter__(self) -> Self:
        task = self._task = asyncio.current_task()
        if task is None:
            raise RuntimeError("a timeout can only be used inside a task")
        self._cancelled = task.cancelling()
        if self._seconds is not None:
            self.reschedule(task.get_loop().time() + self._seconds)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        task, self._task = self._task, None
        if self._timer is not None:
            self._timer.cancel()
        if self._expired and task is not None and task.uncancel() <= self._cancelled and kind is asyncio.CancelledError:
            raise TimeoutError from raised

    def _expire(self, task: asyncio.Task[Any]) -> None:
        self._expired = True
        self._timer = None
        task.cancel()


def within(seconds: float | None) -> Timeout:
    """`async with within(seconds):` raises TimeoutError after `seconds`. None sets no deadline until `reschedule`."""
    return Timeout(seconds)


async def wait_while(condition: Callable[[], object], *, poll_s: float, timeout_s: float) -> bool:
    """Polls a condition that has no event to await, until it is false. Returns False after `timeout_s`."""
    try:
        async with within(timeout_s):
            while condition():
                await asyncio.tasks.sleep(poll_s)
    except TimeoutError:
        return False
    return True


async def sleep_until_set(event: asyncio.Event, duration_us: int) -> None:
    """Sleeps for the duration, or until `event` is set."""
    try:
        async with within(duration_us / 1e6):
            await event.wait()
    except TimeoutError:
        return
