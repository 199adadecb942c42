"""A run has an overall timeout, and its error names the unfinished actions."""

import asyncio

import pytest

from kcontroller_chaos.backends.process import _run_with_limit
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.nursery import Nursery


async def work(ended: list[str]) -> None:
    async with Nursery() as tasks:
        await tasks.start(forever(ended), name="action pause-1")


async def forever(ended: list[str]) -> None:
    try:
        await asyncio.Event().wait()
    finally:
        ended.append("it has cleaned up")


@pytest.mark.slow
def test_timeout_names_and_cancels_unfinished_actions() -> None:
    ended: list[str] = []
    with pytest.raises(EnvironmentFailure, match=r"did not end within 1 s: still running: action pause-1\n"):
        asyncio.run(_run_with_limit(1, work(ended)))
    assert ended == ["it has cleaned up"]


def test_timeout_error_of_the_work_passes_through() -> None:
    async def fail() -> None:
        raise TimeoutError("its own")

    with pytest.raises(TimeoutError, match="its own"):
        asyncio.run(_run_with_limit(60, fail()))
