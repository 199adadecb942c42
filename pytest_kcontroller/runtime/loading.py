"""A timeout for loading a plugin: its import, its hooks and the constructors of its classes.

Unlike later calls (plugin_guard.py), loading stays in the caller's thread. An import may install signal handlers or
need a module that this thread is importing, and Ctrl-C must interrupt it as usual.
"""

from __future__ import annotations

import signal
import sys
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
"""The timeout of each loading step, before KC_TIMEOUT_SCALE. Large libraries take seconds to import."""
BUILTIN_PREFIXES = ("kcontroller_plugins.", "kcontroller_chaos.")
WAKE = signal.SIGURG
"""The signal that interrupts a blocking call. A process without a handler ignores it."""


def load_with_timeout(module: str, call: Callable[[], T]) -> T:
    """Runs `call`, which is code of `module`. After LOAD_S, raises CallTimeoutError with the line where it was stuck.

    A blocking C call (sleep, lock, socket) can be interrupted only in the main thread.
    """
    if module.startswith(BUILTIN_PREFIXES):
        return call()
    limit_s = try_scale_timeout(LOAD_S)
    thread = threading.get_ident()
    finished = threading.Event()
    locations: list[str] = []
    proc_dir = Path(f"/proc/self/task/{threading.get_native_id()}")

    def watch() -> None:
        """Aborts repeatedly, because the call may block again while unwinding, as `with ThreadPoolExecutor()` does."""
        while not any(
            map(finished.wait, wait_slices(limit_s, lambda: starved_s(proc_dir), lambda: cpu_time_s(proc_dir)))
        ):
            locations.append(thread_location(thread))
            abort_thread(thread)
            if thread in sys._current_frames():  # under gevent it is the id of a greenlet, which could crash libc
                signal.pthread_kill(thread, WAKE)

    watcher = threading.Thread(target=watch, name="plugin load watchdog", daemon=True)
    try:
        with _wakeable():
            try:
                watcher.start()
                return call()
            finally:
                finished.set()
                if watcher.is_alive():
                    watcher.join()  # a last-moment abort is raised here, not in the caller
    except CallAborted:
        if not locations:
            raise
        raise CallTimeoutError(f"{TIMED_OUT} {limit_s:g} s; it was stuck at {locations[0]}") from None
    finally:
        finished.set()  # the abort may have arrived just before the inner `finally` ran


@contextmanager
def _wakeable() -> Iterator[None]:
    """Installs a no-op signal handler. Running any Python code in the thread delivers its pending abort."""
    if threading.current_thread() is not threading.main_thread() or signal.getsignal(WAKE) != signal.SIG_DFL:
        yield
        return
    signal.signal(WAKE, lambda *_: None)
    try:
        yield
    finally:
        signal.signal(WAKE, signal.SIG_DFL)
