"""Measures real time, for limits and progress."""

from collections.abc import Callable

from pytest_kcontroller.runtime.real import RealClock, RunStart


def stopwatch() -> Callable[[], float]:
    """Returns a function that returns the seconds since this call."""
    clock = RealClock(RunStart.now())
    return lambda: clock.now_us() / 1e6
