"""A timeout for loading a plugin: its import, its hooks and the constructors of its classes.

Unlike later calls (plugin_guard.py), loading stays in the caller's thread. An import may install signal handlers or
need a module that this thread is importing, and Ctrl-C must interrupt it as usual.
"""

import threading
from collections.abc import Callable

from pytest_kcontroller.runtime.platforms import WINDOWS, waking
from pytest_kcontroller.runtime.plugin_guard import (
    TIMED_OUT,
    CallAborted,
    CallTimeoutError,
    abort_thread,
    thread_location,
    wait_slices,
)
from pytest_kcontroller.runtime.process_exit import exit_with_error
from pytest_kcontroller.runtime.scale import try_scale_timeout
from pytest_kcontroller.runtime.starvation import thread_times

LOAD_S = 30.0
"""The timeout of each loading step, before KC_TIMEOUT_SCALE. Large libraries take seconds to import."""
BUILTIN_PREFIXES = ("kcontroller_plugins.", "kcontroller_chaos.")
_STUCK_HINT = "Windows cannot interrupt this call; do not wait for a lock, a socket or a thread while a plugin loads"


def load_with_timeout[T](module: str, call: Callable[[], T]) -> T:
    """Runs `call`, which is code of `module`. After LOAD_S, raises CallTimeoutError with the line where it was stuck.

    A blocking C call (sleep, lock, socket) can be interrupted only in the main thread. On Windows only a sleep
    can, so the process exits if the call is still stuck after a second timeout.
    """
    if module.startswith(BUILTIN_PREFIXES):
        return call()
    limit_s = try_scale_timeout(LOAD_S)
    thread = threading.get_ident()
    finished = threading.Event()
    locations: list[str] = []
    times = thread_times(threading.get_native_id())

    def watch(wake: Callable[[], None]) -> None:
        """Aborts repeatedly, because the call may block again while unwinding, as `with ThreadPoolExecutor()` does."""
        while not any(map(finished.wait, wait_slices(limit_s, times.starved_s, times.cpu_time_s))):
            if WINDOWS and locations and locations[-1] == thread_location(thread):
                exit_with_error(f"loading {module} has hung for {2 * limit_s:g} s at {locations[-1]}", _STUCK_HINT)
            locations.append(thread_location(thread))
            abort_thread(thread)
            wake()

    try:
        with waking() as wake:  # running any Python code in the thread delivers its pending abort
            watcher = threading.Thread(target=watch, args=(wake,), name="plugin load watchdog", daemon=True)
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
        raise CallTimeoutError(f"{TIMED_OUT} {limit_s:g} s; it was stuck at {locations[0]}", limit_s=limit_s) from None
    finally:
        finished.set()  # the abort may have arrived just before the inner `finally` ran
