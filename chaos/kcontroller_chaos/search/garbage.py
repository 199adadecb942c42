"""Garbage collection settings for simulations."""

from __future__ import annotations

import gc
from collections.abc import Generator
from contextlib import contextmanager

GC_THRESHOLDS = (20_000, 50, 1_000)
"""With Python's defaults, collection takes a seventh of a small simulation's time, and most of a large one's."""


@contextmanager
def rare_collections() -> Generator[None]:
    """Sets `GC_THRESHOLDS`, and restores the caller's thresholds afterwards."""
    previous = gc.get_threshold()
    if previous == GC_THRESHOLDS:  # in a worker, or during a run in another thread, which restores them
        yield
        return
    gc.set_threshold(*GC_THRESHOLDS)
    try:
        yield
    finally:
        gc.set_threshold(*previous)
