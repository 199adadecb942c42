"""Detects fatal infrastructure failures of a real cluster, such as the exit of ZooKeeper or the proxy server."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from pathlib import Path
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.nursery import Nursery


class FailureMonitor:
    """Records the first fatal failure and raises it to later callers. The exit of a node is not fatal.

    When a watched process exits, the monitor calls `export_logs`, then `abort`, which releases blocked callers.
    """

    def __init__(self, logs: Path, export_logs: Callable[[], None], abort: Callable[[], Awaitable[None]]) -> None:
        self._logs = logs
        self._export_logs = export_logs
        self._abort = abort
        self._watches: list[asyncio.Task[None]] = []
        self._failed = asyncio.Event()
        self.failure: EnvironmentFailure | None = None
        self.reported = False
        """True once the infrastructure failure was raised to a caller."""
        self.stopping = False
        """True once the cluster is being stopped. Exits are expected from then on."""

    def watch(self, summary: str, log_name: str, detail: Coroutine[Any, Any, str]) -> None:
        """Records the failure `summary: detail` when `detail` returns."""

        async def watch() -> None:
            message = f"{summary}: {await detail}"
            try:
                self._export_logs()
            finally:  # the disk may be full
                if self.fail(message, self._logs / log_name):
                    await self._abort()

        self._watches.append(asyncio.create_task(watch(), name=f"watch: {summary}"))

    async def cancel_watches(self) -> None:
        for watch in self._watches:
            watch.cancel()

    def fail(self, message: str, where: Path) -> bool:
        """Records a failure. Returns False if it was ignored because of an earlier failure or a shutdown."""
        if self.stopping or self.failure is not None:
            return False
        self.failure = EnvironmentFailure(message, where=str(where))
        self._failed.set()
        return True

    def check(self) -> None:
        """Raises the recorded failure, if any."""
        if self.failure is not None:
            self.reported = True
            raise EnvironmentFailure(self.failure.what, where=self.failure.where)

    async def guard[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work`. On a fatal failure, cancels it and raises EnvironmentFailure."""

        async def raise_on_failure() -> None:
            await self._failed.wait()
            self.check()

        async with Nursery() as tasks:
            tasks.start(raise_on_failure(), name="guard")
            return await work
        raise AssertionError("unreachable")
