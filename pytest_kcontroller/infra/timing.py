"""Time limits that can be stretched on a slow machine, and how slow it is."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from pytest_kcontroller.runtime.scale import VARIABLE, scale_timeout
from pytest_kcontroller.runtime.starvation import CURRENT_THREAD, starved_s

__all__ = ["VARIABLE", "cpu_wait_s", "scale_timeout", "scaled", "unscaled"]

_stretched = True


def scaled(seconds: float) -> float:
    """`seconds` times $KC_TIMEOUT_SCALE (default 1). For limits only, never for what is measured. Raises UsageError."""
    return scale_timeout(seconds) if _stretched else seconds


def cpu_wait_s() -> float:
    """How long this thread was ready to run and had no core, since it began. It stands still where time is simulated."""
    return starved_s(CURRENT_THREAD) if _stretched else 0.0


@contextmanager
def unscaled() -> Iterator[None]:
    """No limit is stretched in the block: in virtual time a slow machine is not slow, and a seed gives one history."""
    global _stretched
    before, _stretched = _stretched, False
    try:
        yield
    finally:
        _stretched = before
