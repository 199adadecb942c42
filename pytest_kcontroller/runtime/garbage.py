"""Garbage collection settings for simulations and reports."""

import gc
from collections.abc import Generator
from contextlib import contextmanager

GC_THRESHOLDS = (100_000, 1_000, 1_000)
"""With Python's defaults, collection takes a seventh of a small simulation's time, and most of a large one's.

With these, a small simulation ends before its first collection, and a large one scans each object only once.
"""


def collect_run_garbage() -> None:
    """Frees the cyclic garbage of a run under `GC_THRESHOLDS`, without scanning the process's old objects."""
    gc.collect(1)


@contextmanager
def long_lived() -> Generator[None]:
    """Collects nothing during start-up, and exempts all objects that exist by its end from later collections.

    Scanning the imported modules, and freeing them at exit, would take a seventh of a short command's time. Garbage among
    these objects is never freed, so use this only once, and never in a user's process.
    """
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


@contextmanager
def rare_collections() -> Generator[None]:
    """Sets `GC_THRESHOLDS` for one run, then frees the run's garbage and restores the caller's thresholds.

    Right after a run nearly all young objects are dead, so that is the cheapest time to collect them.
    """
    previous = gc.get_threshold()
    gc.set_threshold(*GC_THRESHOLDS)
    try:
        yield
    finally:
        collect_run_garbage()
        if previous != GC_THRESHOLDS:  # equal in a worker, or during a run in another thread, which restores them
            gc.set_threshold(*previous)
