"""Stops several components, continuing after failures and reporting all of them."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from pytest_kcontroller.errors import EnvironmentFailure, KControllerError

Stop = Callable[[], Awaitable[object]]


async def stop_all(*stages: Sequence[Stop]) -> None:
    """Runs the stages in order, and the callables within a stage concurrently.

    A bug or cancellation is raised in preference to a KControllerError. Several KControllerErrors are combined into one
    EnvironmentFailure.
    """
    failures: list[BaseException] = []
    for stage in stages:
        for result in await asyncio.gather(*(stop() for stop in stage), return_exceptions=True):
            if isinstance(result, BaseException):
                failures.append(result)
    if bugs := [failure for failure in failures if not isinstance(failure, KControllerError)]:
        raise bugs[0]
    if len(failures) > 1:
        raise EnvironmentFailure("\n".join(map(str, failures)))
    if failures:
        raise failures[0]
