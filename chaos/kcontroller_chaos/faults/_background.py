"""The background task of a fault that acts repeatedly. `inject` starts it and `heal` stops it."""

import asyncio
from collections.abc import Coroutine
from typing import Any

from kcontroller_chaos.injection import Injection
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.nursery import wait_done


def start(on: Injection, work: Coroutine[Any, Any, None]) -> None:
    """Runs `work` in the background. An injection can have only one such task."""
    on.kept.append(asyncio.get_running_loop().create_task(work, name=f"{on.fault} background"))


async def stop(on: Injection) -> None:
    """Cancels the task and waits for it. Ignores its exception, which `verify_running` reports."""
    for task in (kept for kept in on.kept if isinstance(kept, asyncio.Task)):
        task.cancel()
        await wait_done(task)
        _ = task.cancelled() or task.exception()


def verify_running(on: Injection) -> None:
    """Raises EnvironmentFailure if the task has ended early."""
    for task in on.kept:
        if task.done():
            why = "" if task.cancelled() or task.exception() is None else f": {task.exception()}"
            raise EnvironmentFailure(f"the fault's background task ended early{why}")
