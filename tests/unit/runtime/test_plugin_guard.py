"""Guarded calls of plugin code that returns, raises or hangs."""

import asyncio
import contextlib
import itertools
import os
import subprocess
import sys
import threading
import time
from collections.abc import Awaitable, Callable

import pytest

from pytest_kcontroller.runtime.plugin_guard import (
    CallAborted,
    CallTimeoutError,
    CancellationIgnoredError,
    ContainedError,
    ThreadedCall,
    await_guarded,
    call_with_timeout,
    loop_watchdog,
    run_in_thread,
    wait_slices,
)
from pytest_kcontroller.runtime.starvation import CURRENT_THREAD, MAX_STARVATION_FACTOR
from pytest_kcontroller.runtime.timeouts import within
from tests.tools.waiting import wait_until_async

LONG_S = 60.0
"""A timeout that no test reaches."""
SHORT_S = 0.05


def test_passes_on_result_and_system_exit() -> None:
    assert call_with_timeout(LONG_S, lambda: 7) == 7

    def leave() -> None:
        raise SystemExit(3)

    with pytest.raises(SystemExit):
        call_with_timeout(LONG_S, leave)


@pytest.mark.parametrize("kind", [asyncio.CancelledError, KeyboardInterrupt, GeneratorExit, pytest.fail.Exception])
def test_contains_base_exceptions(kind: type[BaseException]) -> None:
    def end() -> None:
        raise kind

    with pytest.raises(RuntimeError, match=kind.__name__):
        call_with_timeout(LONG_S, end)


@pytest.mark.parametrize("kind", [asyncio.CancelledError, KeyboardInterrupt, GeneratorExit, pytest.fail.Exception])
def test_contains_base_exceptions_of_a_coroutine(kind: type[BaseException]) -> None:
    async def end() -> None:
        await asyncio.sleep(0)
        raise kind

    with pytest.raises(ContainedError, match=kind.__name__):
        asyncio.run(await_guarded(end))


def test_coroutine_can_be_cancelled_and_closed() -> None:
    ended: list[str] = []

    async def wait() -> None:
        try:
            await asyncio.sleep(LONG_S)
        except BaseException as raised:
            ended.append(type(raised).__name__)
            raise

    async def cancel() -> None:
        task = asyncio.ensure_future(await_guarded(wait))
        await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        with pytest.raises(TimeoutError):
            async with within(SHORT_S):
                await await_guarded(wait)
        closed = await_guarded(wait)
        closed.send(None)
        closed.close()

    asyncio.run(cancel())
    assert ended == ["CancelledError", "CancelledError", "GeneratorExit"]


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize("swallowed", [asyncio.CancelledError, BaseException])
def test_abandons_coroutine_that_ignores_cancellation(swallowed: type[BaseException]) -> None:
    steps: list[int] = []

    async def go_on() -> None:
        while True:
            steps.append(len(steps))
            with contextlib.suppress(swallowed):
                await asyncio.sleep(LONG_S)

    async def limited() -> None:
        async with within(SHORT_S) as limit:
            with pytest.raises(
                CancellationIgnoredError, match=rf"kept running for {SHORT_S:g} s after it was cancelled"
            ):
                await await_guarded(go_on, grace_s=SHORT_S)
        assert limit.expired()
        task = asyncio.current_task()
        assert task is not None
        assert task.cancelling() == 0

    asyncio.run(limited())  # returns at once: no task is left behind
    assert len(steps) >= 2


def test_cancelled_coroutine_may_clean_up() -> None:
    done: list[str] = []

    async def clean_up() -> None:
        try:
            await asyncio.sleep(LONG_S)
        finally:
            await asyncio.sleep(SHORT_S)
            done.append("it has")

    async def limited() -> None:
        with pytest.raises(TimeoutError):
            async with within(SHORT_S):
                await await_guarded(clean_up, grace_s=LONG_S)

    asyncio.run(limited())
    assert done == ["it has"]


def test_own_timeout_does_not_count_as_cancellation() -> None:
    async def time_out_once() -> str:
        with contextlib.suppress(TimeoutError):
            async with within(SHORT_S):
                await asyncio.sleep(LONG_S)
        await asyncio.sleep(4 * SHORT_S)
        return "it has gone on"

    assert asyncio.run(_awaited(time_out_once)) == "it has gone on"


async def _awaited(work: Callable[[], Awaitable[str]]) -> str:
    return await await_guarded(work, grace_s=SHORT_S)


def spin() -> None:
    while True:
        pass


def test_starvation_extends_the_timeout_up_to_a_maximum() -> None:
    starved = iter([3.0, 3.5, 3.5])  # 0.5 s of starvation during the timeout, none during the extension
    assert sum(wait_slices(1.0, lambda: next(starved), zero)) == pytest.approx(1.5, abs=0.1)
    assert sum(wait_slices(1.0, itertools.count().__next__, zero)) == pytest.approx(MAX_STARVATION_FACTOR, abs=0.1)
    assert sum(wait_slices(1.0, zero, zero)) == pytest.approx(1.0, abs=0.1)  # no schedstat


def test_no_extension_once_the_cpu_time_is_used() -> None:
    """Otherwise a starved endless loop would block its caller ten times as long."""
    cpu_times = iter([5.0, 5.9, 5.95, 6.0])
    assert sum(wait_slices(1.0, itertools.count().__next__, lambda: next(cpu_times))) == pytest.approx(1.1, abs=0.01)


def zero() -> float:
    return 0.0


@pytest.mark.slow
@pytest.mark.skipif(not (CURRENT_THREAD / "schedstat").exists(), reason="this kernel has no schedstat")
def test_starved_call_does_not_time_out() -> None:
    """The call needs most of its timeout in CPU time, on a core that it shares with two busy processes."""
    (core, *_) = os.sched_getaffinity(0)

    def work() -> bool:
        os.sched_setaffinity(0, [core])
        while time.thread_time() < 0.6 * limit_s:
            pass
        return True

    limit_s, busy = 0.5, [sys.executable, "-c", f"import os; os.sched_setaffinity(0, [{core}])\nwhile True: pass"]
    with subprocess.Popen(busy) as first, subprocess.Popen(busy) as second:
        try:
            assert call_with_timeout(limit_s, work)
        finally:
            first.kill()
            second.kill()


@pytest.mark.slow
@pytest.mark.parametrize("call", [spin, lambda: threading.Event().wait(LONG_S)], ids=["Python", "a lock"])
def test_hanging_call_times_out_with_its_location(call: Callable[[], object]) -> None:
    with pytest.raises(CallTimeoutError, match=r"did not return within 0\.05 s; it was stuck at \w+\.py:\d+"):
        call_with_timeout(SHORT_S, call)


@pytest.mark.slow
def test_reports_whether_the_call_could_be_stopped() -> None:
    with pytest.raises(CallTimeoutError, match=r"stuck at test_plugin_guard\.py:\d+$"):
        call_with_timeout(SHORT_S, spin)
    over = threading.Event()

    def spin_through_aborts() -> None:
        while not over.is_set():
            with contextlib.suppress(BaseException):  # as careless plugin code does
                while not over.is_set():
                    pass

    try:
        with pytest.raises(CallTimeoutError, match="it cannot be interrupted and keeps running in a background thread"):
            call_with_timeout(SHORT_S, spin_through_aborts)
    finally:
        over.set()  # or the thread would slow down all later tests


def test_notifies_waiter_when_abort_races_with_completion() -> None:
    class AbortedOnce(threading.Event):
        hit = False

        def set(self) -> None:
            if not self.hit:
                self.hit = True
                raise CallAborted
            super().set()

    notified = threading.Event()
    running = ThreadedCall(lambda: 7, on_done=notified.set)
    running._done = AbortedOnce()
    running.start()
    assert running.wait(LONG_S)
    assert notified.wait(LONG_S)
    assert running.result() == 7


def test_run_in_thread_defers_cancellation() -> None:
    begun, may_end, done = threading.Event(), threading.Event(), list[str]()

    def work() -> int:
        begun.set()
        assert may_end.wait(LONG_S)
        done.append("work")
        return 7

    async def live() -> None:
        done.append(f"the answer is {await run_in_thread(work)}")
        await asyncio.sleep(LONG_S)
        done.append("never")

    async def main() -> None:
        task = asyncio.ensure_future(live())
        while not begun.is_set():  # noqa: ASYNC110 - another thread sets it
            await asyncio.sleep(0)
        task.cancel()
        await asyncio.sleep(0)
        may_end.set()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(main())
    assert done == ["work", "the answer is 7"]


def test_run_in_thread_aborts_after_the_grace_period() -> None:
    begun, ended = threading.Event(), threading.Event()

    def work() -> None:
        try:
            begun.set()
            spin()
        finally:
            ended.set()

    async def main() -> None:
        task = asyncio.ensure_future(run_in_thread(work, grace_s=SHORT_S))
        await wait_until_async(begun.is_set)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    asyncio.run(main())
    assert ended.wait(LONG_S)


def test_grace_also_limits_a_call_that_starts_after_the_cancellation():
    may_end = threading.Event()
    results = []

    async def clean_up_after_cancellation():
        asyncio.current_task().cancel()
        try:
            await asyncio.sleep(LONG_S)
        finally:
            results.append(await run_in_thread(lambda: "quick", grace_s=LONG_S))
            results.append(await run_in_thread(lambda: may_end.wait(LONG_S), grace_s=SHORT_S))

    with pytest.raises(asyncio.CancelledError):
        asyncio.run(clean_up_after_cancellation())
    may_end.set()
    assert results == ["quick"]


def test_watchdog_aborts_code_that_blocks_the_loop() -> None:
    turns: list[str] = []

    async def block_loop() -> None:
        spin()

    async def live() -> None:
        with loop_watchdog(SHORT_S):
            task = asyncio.ensure_future(block_loop())
            with pytest.raises(CallAborted):
                await task
        turns.append("the others go on")

    asyncio.run(live())
    assert turns == ["the others go on"]
