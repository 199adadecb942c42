"""Scales timeouts for slow machines, and measures CPU starvation."""

from contextlib import AbstractContextManager

from pytest_kcontroller.per_thread import PerThread
from pytest_kcontroller.runtime.scale import VARIABLE, scale_timeout
from pytest_kcontroller.runtime.starvation import CURRENT_THREAD, starved_s

__all__ = ["VARIABLE", "cpu_wait_s", "scale_timeout", "scaled", "unscaled"]

_scaling = PerThread(True)


def scaled(seconds: float) -> float:
    """Returns `seconds` times $KC_TIMEOUT_SCALE (default 1). Use it for timeouts, not measurements. Raises UsageError."""
    return scale_timeout(seconds) if _scaling.get() else seconds


def cpu_wait_s() -> float:
    """Returns the total time that this thread has waited for a CPU, or 0 in simulated time."""
    return starved_s(CURRENT_THREAD) if _scaling.get() else 0.0


def unscaled() -> AbstractContextManager[None]:
    """Disables timeout scaling in this thread, so that in virtual time a seed gives the same history on every machine."""
    return _scaling.holding(False)
