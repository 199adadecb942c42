"""A link counts as silent only if a probe times out for longer than a busy host can explain."""

import asyncio
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from kcontroller_chaos.faults._links import MAX_PROBE_US, PROBE_US, wait_for_timeout
from pytest_kcontroller.infra.timing import unscaled
from pytest_kcontroller.runtime.real import RealClock, RunStart

BUSY_S = 0.1
"""CPU time used by each probe."""


@contextmanager
def contended_core() -> Iterator[None]:
    mine = os.sched_getaffinity(0)
    core = {min(mine)}
    spin = [sys.executable, "-c", f"import os; os.sched_setaffinity(0, {core})\nprint(flush=True)\nwhile True: pass"]
    with subprocess.Popen(spin, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        other.stdout.readline()
        os.sched_setaffinity(0, core)
        try:
            yield
        finally:
            os.sched_setaffinity(0, mine)
            other.kill()


def probe_timeouts(*answers: bool) -> list[int]:
    """Returns the timeout of each probe. `answers` says which of the first probes get a response; later ones get none."""
    limits: list[int] = []

    async def unanswered(limit_us: int) -> bool:
        limits.append(limit_us)
        until = time.thread_time() + BUSY_S
        while time.thread_time() < until:
            pass
        return not dict(enumerate(answers)).get(len(limits) - 1, False)

    assert asyncio.run(wait_for_timeout(RealClock(RunStart.now()), unanswered)) == limits[-1]
    return limits


@pytest.mark.skipif(
    not Path("/proc/self/schedstat").exists(), reason="this kernel does not count what threads wait for"
)
def test_probe_timeout_grows_when_starved_of_cpu() -> None:
    with contended_core():
        assert probe_timeouts() == [PROBE_US, MAX_PROBE_US]


def test_simulation_ignores_cpu_starvation() -> None:
    with contended_core(), unscaled():
        assert probe_timeouts(True, True) == [PROBE_US] * 3
