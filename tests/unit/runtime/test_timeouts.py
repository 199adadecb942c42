import asyncio

import pytest

from pytest_kcontroller.runtime.timeouts import wait_while, within


def test_timeout_works_in_a_task_that_is_being_cancelled() -> None:
    """Cleanup after Ctrl-C needs timeouts too."""
    log: list[str] = []

    async def work() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            try:
                async with within(0):
                    await asyncio.Event().wait()
            except TimeoutError:
                log.append("late")

    async def main() -> None:
        task = asyncio.create_task(work())
        await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(main())
    assert log == ["late"]


def test_cancellation_is_not_reported_as_timeout() -> None:
    async def main() -> None:
        task = asyncio.create_task(limited())
        await asyncio.sleep(0)
        task.cancel()
        await task

    async def limited() -> None:
        async with within(3600):
            await asyncio.Event().wait()

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(main())


def test_deadline_can_be_moved_only_inside_the_block() -> None:
    async def main() -> None:
        limit = within(3600)
        with pytest.raises(TimeoutError):
            async with limit:
                limit.reschedule(asyncio.get_running_loop().time())
                await asyncio.Event().wait()
        task = asyncio.current_task()
        assert limit.expired() and task is not None and not task.cancelling()
        with pytest.raises(RuntimeError, match="only an active timeout"):
            limit.reschedule(None)

    asyncio.run(main())


def test_polling_reports_whether_the_condition_ended() -> None:
    pending = [False, True, True]
    assert asyncio.run(wait_while(pending.pop, poll_s=0, timeout_s=3600)) and not pending
    assert not asyncio.run(wait_while(lambda: True, poll_s=3600, timeout_s=0))
