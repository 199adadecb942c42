"""A time limit for what a plugin does before it is asked anything: its import, its hooks, the making of what it offers.

Unlike its answers (foreign.py) that stays in the caller's thread: an import may set handlers of signals, or need a module
that this very thread is importing, and Ctrl-C is to end it as it ends anything.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TypeVar

from pytest_kcontroller.runtime.plugin_guard import (
    TIMED_OUT,
    CallAborted,
    CallTimeoutError,
    abort_thread,
    thread_location,
    wait_slices,
)
from pytest_kcontroller.runtime.scale import try_scale_timeout
from pytest_kcontroller.runtime.starvation import cpu_time_s, starved_s

T = TypeVar("T")

LOAD_S = 30.0
"""For each such step, unscaled: large libraries take seconds to import."""
STOCK = ("kcontroller_plugins.", "kcontroller_chaos.")
WAKE = signal.SIGURG
"""Does nothing to a process that has no handler for it."""


def load_with_timeout(module: str, call: Callable[[], T]) -> T:
    """What `call`, code of this module, returns or raises. Raises NoAnswerError after LOAD_S: it says where that stood.

    A wait in C (a sleep, a lock, a socket) is ended only in the main thread."""
    if module.startswith(STOCK):
        return call()
    limit_s = try_scale_timeout(LOAD_S)
    thread, over, places = threading.get_ident(), threading.Event(), list[str]()
    kernels = Path(f"/proc/self/task/{threading.get_native_id()}")

    def watch() -> None:
        """Again and again: on its way out it may wait once more, as the end of `with ThreadPoolExecutor()` does."""
        while not any(map(over.wait, wait_slices(limit_s, lambda: starved_s(kernels), lambda: cpu_time_s(kernels)))):
            places.append(thread_location(thread))
            abort_thread(thread)
            signal.pthread_kill(thread, WAKE)

    watcher = threading.Thread(target=watch, name="watch over a plugin", daemon=True)
    try:
        with _wakeable():
            try:
                watcher.start()
                return call()
            finally:
                over.set()
                if watcher.is_alive():
                    watcher.join()  # what it raises at the last moment is raised here, and not in the caller
    except CallAborted:
        if not places:
            raise
        raise CallTimeoutError(f"{TIMED_OUT} {limit_s:g} s, and stood at {places[0]}") from None
    finally:
        over.set()  # it may have been given up just before it did that above


@contextmanager
def _wakeable() -> Iterator[None]:
    """A handler is Python, and that is all that it takes: an exception which waits for the thread is raised in it."""
    if threading.current_thread() is not threading.main_thread() or signal.getsignal(WAKE) != signal.SIG_DFL:
        yield
        return
    signal.signal(WAKE, lambda *_: None)
    try:
        yield
    finally:
        signal.signal(WAKE, signal.SIG_DFL)
