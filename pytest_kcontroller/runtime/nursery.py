"""A task group with a deterministic cancellation order, and helpers for cancellation.

asyncio.TaskGroup keeps its tasks in a set ordered by address, so they are cancelled in a different order in each run. A
nursery keeps a list: tasks are cancelled newest first and awaited one by one.
"""

import asyncio
from collections.abc import Coroutine
from types import TracebackType
from typing import Any, Self


class Nursery:
    """A group of tasks that end with their block: `async with Nursery() as tasks: tasks.start(work(), name="work")`.

    Leaving the block cancels the running tasks and waits for them. The first task that fails cancels the block, and so
    the other tasks, and the block raises its exception. An outside cancellation is never lost: if it arrives while a
    failure is being raised, it is delivered at the next await.
    """

    def __init__(self) -> None:
        self._tasks: list[asyncio.Task[Any]] = []
        self._owner: asyncio.Task[Any] | None = None
        self._failure: BaseException | None = None
        self._cancelled_owner = False
        self._closing = self._closed = False

    def start(self, coroutine: Coroutine[Any, Any, Any], *, name: str) -> asyncio.Task[Any]:
        """Starts a task. While the block is exiting, the task is cancelled at once; after that, raises RuntimeError."""
        if self._closed:
            coroutine.close()
            raise RuntimeError(f"cannot start the task {name!r}: the nursery is closed")
        task = asyncio.get_running_loop().create_task(coroutine, name=name)
        self._tasks.append(task)
        task.add_done_callback(self._done)
        if self._closing:
            task.cancel()
        return task

    async def __aenter__(self) -> Self:
        self._owner = asyncio.current_task()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> bool:
        self._closing = True
        block_failed_first = (
            raised is not None and self._failure is None and not isinstance(raised, asyncio.CancelledError)
        )
        cancelled = await self._cancel_tasks()
        self._closed = True
        self._revert_cancellation()
        if self._failure is None:
            if cancelled is not None:
                raise cancelled
            return False
        if block_failed_first and raised is not None:
            raised.add_note(f"a task also failed while the nursery was exiting: {self._failure!r}")
            return False
        raise self._failure

    async def _cancel_tasks(self) -> asyncio.CancelledError | None:
        """Cancels all tasks and waits for each. Returns any cancellation of the owner that arrived meanwhile."""
        cancelled: asyncio.CancelledError | None = None
        for task in reversed(self._tasks):
            task.cancel()
        while self._tasks:
            task = self._tasks[-1]
            try:
                await wait_done(task)
            except asyncio.CancelledError as cancellation:
                cancelled = cancellation
                continue
            self._tasks.remove(task)
            self._record_failure(task)  # its done-callback may not have run yet
        return cancelled

    def _revert_cancellation(self) -> None:
        """Reverts the cancellation that a failing task caused, and redelivers any outside cancellation."""
        owner = self._owner
        if owner is None or not self._cancelled_owner:
            return
        if owner.uncancel() > 0:
            owner.uncancel()
            owner.cancel()

    def _done(self, task: asyncio.Task[Any]) -> None:
        if self._closing:  # __aexit__ records failures in its own order
            return
        self._tasks.remove(task)
        self._record_failure(task)
        if self._failure is not None and not self._cancelled_owner and self._owner is not None:
            self._cancelled_owner = True
            self._owner.cancel()

    def _record_failure(self, task: asyncio.Task[Any]) -> None:
        if task.cancelled() or (failure := task.exception()) is None:
            return
        if self._failure is None:
            self._failure = failure


async def shielded[T](work: Coroutine[Any, Any, T], *, timeout_s: float | None = None) -> T:
    """Runs `work` to completion even if the calling task is cancelled, then raises the cancellation.

    The protection ends `timeout_s` from now. From then on, an earlier or later cancellation also cancels the work.
    """
    task = asyncio.ensure_future(work)
    loop = asyncio.get_running_loop()
    caller = asyncio.current_task()
    deadline = None if timeout_s is None else loop.time() + timeout_s
    cancelled: asyncio.CancelledError | None = None
    while not task.done():
        if deadline is not None and caller is not None and caller.cancelling():
            _cancel_at(deadline, task)
            deadline = None
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError as cancellation:
            if task.cancelled():
                raise
            cancelled = cancellation
    result = task.result()
    if cancelled is not None:
        raise cancelled
    return result


def _cancel_at(when: float, task: asyncio.Task[Any]) -> None:
    timer = task.get_loop().call_at(when, task.cancel)
    task.add_done_callback(lambda _: timer.cancel())


async def wait_done(task: asyncio.Task[Any]) -> None:
    """Waits until `task` is done, without raising its exception. Cancelling the wait does not cancel the task."""
    if task.done():
        return
    done = asyncio.get_running_loop().create_future()

    def wake(_: asyncio.Task[Any]) -> None:
        if not done.done():
            done.set_result(None)

    task.add_done_callback(wake)
    try:
        await done
    finally:
        task.remove_done_callback(wake)
