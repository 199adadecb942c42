"""Waits for a condition that has no event of its own. Tests poll only through this module (tests/meta/test_waiting.py)."""

import asyncio
import inspect
import subprocess
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import pytest

from pytest_kcontroller.infra.timing import scaled

Description = str | Callable[[], object]
TIMEOUT_S = 60.0
FIRST_PAUSE_S, LONGEST_PAUSE_S = 0.005, 0.05


def wait_until[T](
    condition: Callable[[], T | None],
    what: Description = "",
    *,
    process: subprocess.Popen[Any] | None = None,
    timeout_s: float = TIMEOUT_S,
) -> T:
    """Returns the first true result of `condition`.

    Fails the test after `timeout_s` times KC_TIMEOUT_SCALE, or as soon as `process` has exited. The failure shows `what`,
    or its result if it is a function.
    """
    pauses = _pauses(what, process, timeout_s, time.monotonic)  # noqa: TID251
    while not (result := condition()):
        time.sleep(next(pauses))  # noqa: TID251
    return result


async def wait_until_async[T](
    condition: Callable[[], Awaitable[T | None] | T | None],
    what: Description = "",
    *,
    process: subprocess.Popen[Any] | None = None,
    timeout_s: float = TIMEOUT_S,
) -> T:
    """Like `wait_until`, in the time of the running event loop. `condition` may return an awaitable."""
    pauses = _pauses(what, process, timeout_s, asyncio.get_running_loop().time)
    while not (result := await found if inspect.isawaitable(found := condition()) else found):  # noqa: ASYNC110
        await asyncio.sleep(next(pauses))
    return result


def _pauses(
    what: Description, process: subprocess.Popen[Any] | None, timeout_s: float, now: Callable[[], float]
) -> Iterator[float]:
    """Yields the time until each next poll. The condition is polled once more after the wait has run out."""
    deadline, pause_s, reason = now() + scaled(timeout_s), FIRST_PAUSE_S, ""
    while not reason:
        if process is not None and process.poll() is not None:
            reason = f"the process exited with status {process.returncode} and the output {process.communicate()}"
        elif now() > deadline:
            reason = f"timed out after {scaled(timeout_s):g} s"
        yield pause_s
        pause_s = min(2 * pause_s, LONGEST_PAUSE_S)
    description = what() if callable(what) else what
    pytest.fail(f"{reason}: {description}" if what else reason)
