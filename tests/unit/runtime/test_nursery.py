import asyncio
import contextlib
from collections.abc import Coroutine
from typing import Any

import pytest

from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.timeouts import within


def run(main: Coroutine[Any, Any, Any]) -> Any:
    with Scheduler() as world:
        return world.run_until_complete(world.process("p").create_task(main, name="main"))


async def fail(after_s: float, message: str = "boom") -> None:
    await asyncio.sleep(after_s)
    raise ValueError(message)


def test_exit_cancels_newest_first_and_waits() -> None:
    ended: list[int] = []

    async def child(number: int) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(1)
            ended.append(number)

    async def main() -> float:
        async with Nursery() as tasks:
            for number in range(60):
                tasks.start(child(number), name=str(number))
            await asyncio.sleep(0)
        return asyncio.get_running_loop().time()

    assert run(main()) == 1.0
    assert ended == list(range(59, -1, -1))


def test_a_failing_task_cancels_the_block_and_the_others() -> None:
    async def main() -> None:
        with pytest.raises(ValueError, match="boom"):
            async with Nursery() as tasks:
                other = tasks.start(asyncio.sleep(1000), name="other")
                tasks.start(fail(1), name="fails")
                await asyncio.sleep(1000)
        assert other.cancelled()
        assert asyncio.get_running_loop().time() == 1.0
        task = asyncio.current_task()
        assert task is not None
        assert task.cancelling() == 0
        await asyncio.sleep(1)  # no cancellation is left over

    run(main())


def test_a_block_that_swallows_the_cancellation_still_raises_the_failure() -> None:
    async def main() -> None:
        with pytest.raises(ValueError, match="boom"):
            async with Nursery() as tasks:
                tasks.start(fail(1), name="fails")
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.sleep(1000)
        task = asyncio.current_task()
        assert task is not None
        assert task.cancelling() == 0

    run(main())


def test_failure_at_the_moment_of_exit_is_raised() -> None:
    async def main() -> None:
        with pytest.raises(ValueError, match="boom"):
            async with Nursery() as tasks:
                tasks.start(fail(0), name="fails")
                await asyncio.sleep(0)
                await asyncio.sleep(0)  # the task is done; its done-callback is not

    run(main())


def test_a_failure_while_cleaning_up_is_raised() -> None:
    async def bad_cleaner() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            raise ValueError("in cleaning up")

    async def main() -> None:
        with pytest.raises(ValueError, match="cleaning up"):
            async with Nursery() as tasks:
                tasks.start(bad_cleaner(), name="bad")
                await asyncio.sleep(1)
        with pytest.raises(KeyError) as raised:
            async with Nursery() as tasks:
                tasks.start(bad_cleaner(), name="bad")
                await asyncio.sleep(1)
                raise KeyError("the block's own")
        assert "cleaning up" in raised.value.__notes__[0]

    run(main())


def test_outside_cancellation_during_exit_is_not_lost() -> None:
    cleaned: list[str] = []

    async def slow_cleaner() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(10)
            cleaned.append("yes")

    async def main() -> None:
        async with Nursery() as tasks:
            tasks.start(slow_cleaner(), name="slow")
            await asyncio.sleep(1)
        cleaned.append("went on")

    async def outside() -> None:
        task = asyncio.get_running_loop().create_task(main())
        await asyncio.sleep(5)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    run(outside())
    assert cleaned == ["yes"], "the nursery waits for the child's cleanup, then raises the cancellation"


def test_outside_cancellation_survives_a_handled_failure() -> None:
    reached: list[str] = []

    async def main() -> None:
        try:
            async with Nursery() as tasks:
                tasks.start(fail(5), name="fails")
                await asyncio.sleep(1000)
        except ValueError:
            reached.append("handled")
        await asyncio.sleep(1000)
        reached.append("went on")

    async def outside() -> None:
        task = asyncio.get_running_loop().create_task(main())
        asyncio.get_running_loop().call_later(5, task.cancel)  # in the same instant, after the failure
        await asyncio.sleep(6)
        assert task.cancelled()

    run(outside())
    assert reached in (["handled"], [])


def test_outer_failure_passes_through_a_nested_nursery() -> None:
    order: list[str] = []

    async def child(name: str) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            order.append(name)

    async def main() -> None:
        with pytest.raises(ValueError, match="outer"):
            async with Nursery() as outer:
                outer.start(child("outer child"), name="outer child")
                outer.start(fail(1, "outer"), name="fails")
                async with Nursery() as inner:
                    inner.start(child("inner child"), name="inner child")
                    await asyncio.sleep(1000)
                order.append("unreachable")

    run(main())
    assert order == ["inner child", "outer child"]


def test_outer_failure_is_raised_after_simultaneous_inner_failure_is_handled() -> None:
    seen: list[str] = []

    async def main() -> None:
        with pytest.raises(ValueError, match="outer"):
            async with Nursery() as outer:
                outer.start(fail(1, "outer"), name="outer")
                try:
                    async with Nursery() as inner:
                        inner.start(fail(1, "inner"), name="inner")
                        await asyncio.sleep(1000)
                except ValueError as handled:
                    seen.append(str(handled))
                await asyncio.sleep(1000)
                seen.append("went on")

    run(main())
    assert seen == ["inner"]


def test_timeout_around_a_nursery_raises_timeout_error() -> None:
    async def main() -> None:
        with pytest.raises(TimeoutError):
            async with within(1), Nursery() as tasks:
                tasks.start(asyncio.sleep(1000), name="child")
                await asyncio.sleep(1000)

    run(main())


def test_start_is_cancelled_during_exit_and_rejected_after_it() -> None:
    late: list[asyncio.Task[Any]] = []

    async def main() -> None:
        async def starts_another() -> None:
            try:
                await asyncio.Event().wait()
            finally:
                late.append(tasks.start(asyncio.sleep(1000), name="late"))

        async with Nursery() as tasks:
            tasks.start(starts_another(), name="starts another")
            await asyncio.sleep(1)
        assert late[0].cancelled()
        with pytest.raises(RuntimeError, match="too late"):
            tasks.start(asyncio.sleep(0), name="too late")
        assert asyncio.get_running_loop().time() == 1.0

    run(main())


def test_externally_cancelled_task_is_not_a_failure() -> None:
    async def main() -> None:
        async with Nursery() as tasks:
            tasks.start(asyncio.sleep(1000), name="child").cancel()
            await asyncio.sleep(1)

    run(main())


def test_simultaneous_nested_failures_leave_no_cancellation() -> None:
    """Both nurseries cancel the same owner, but the await after the blocks is not cancelled."""

    async def main() -> str:
        try:
            async with Nursery() as outer:
                outer.start(fail(1, "outer"), name="outer")
                async with Nursery() as inner:
                    inner.start(fail(1, "inner"), name="inner")
                    await asyncio.sleep(1000)
        except ValueError as failed:
            await asyncio.sleep(1)
            return str(failed)
        return "nothing"

    assert run(main()) == "outer"
