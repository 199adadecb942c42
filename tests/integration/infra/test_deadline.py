"""A Deadline does not count the time that a process waits for a CPU."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.supervision.deadline import MAX_STARVATION_FACTOR, Deadline

LIMIT_S = 0.1


async def expired(pid: int | None, timeout_s: float = LIMIT_S) -> Deadline:
    """Waits until a new deadline has expired and returns it."""
    deadline = Deadline(timeout_s, pid)
    while remaining_s := deadline.remaining_s:  # noqa: ASYNC110 - waits for time itself
        await asyncio.sleep(remaining_s)
    return deadline


def test_idle_process_gets_the_full_timeout() -> None:
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as idle:
        try:
            deadline = asyncio.run(expired(idle.pid))
        finally:
            idle.kill()
    assert deadline.elapsed_s >= LIMIT_S


@pytest.mark.slow
@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="this kernel does not report CPU wait times")
def test_starved_process_gets_more_time() -> None:
    """Two busy processes share one core, so each waits about half of the time."""
    (core, *_) = os.sched_getaffinity(0)
    busy = [sys.executable, "-c", f"import os; os.sched_setaffinity(0, [{core}])\nwhile True: pass"]
    with subprocess.Popen(busy) as first, subprocess.Popen(busy) as second:
        try:
            asyncio.run(expired(None, 1.0))  # let both start and compete
            deadline = asyncio.run(expired(first.pid))
        finally:
            first.kill()
            second.kill()
    assert deadline.elapsed_s > 1.5 * LIMIT_S
    assert deadline.remaining_s == 0


def test_extension_is_capped() -> None:
    async def main() -> None:
        deadline = Deadline(LIMIT_S, os.getpid())
        deadline._start_s -= MAX_STARVATION_FACTOR * LIMIT_S
        assert deadline.remaining_s == 0

    asyncio.run(main())


def test_deadline_of_an_exited_process_expires() -> None:
    with subprocess.Popen([sys.executable, "-c", ""]) as ended:
        ended.wait()
    assert asyncio.run(expired(ended.pid)).elapsed_s >= LIMIT_S
