"""The end of a process that has loaded plugins: Python waits for every thread that is no daemon, for ever."""

from __future__ import annotations

import os
import sys
import threading
import time

from pytest_kcontroller.model.text import printable
from pytest_kcontroller.runtime.scale import try_scale_timeout

LINGER_S = 1.0
"""So long they may take to end, unscaled."""


def exit_despite_threads(status: int) -> int:
    """`sys.exit(ending(status))`: threads that do not end are named on stderr, and the process ends without them."""
    if _lingering():
        threading.Thread(target=_end_without, args=(status,), name="watch over the end", daemon=True).start()
    return status


def _lingering() -> list[threading.Thread]:
    return [one for one in threading.enumerate() if not one.daemon and one is not threading.main_thread()]


def _end_without(status: int) -> None:
    from pytest_kcontroller.runtime.plugin_guard import thread_location  # `--help` does without asyncio

    time.sleep(try_scale_timeout(LINGER_S))
    if not (left := _lingering()):  # looked for anew: a timer that repeats is another thread each time
        return
    named = f"{printable(left[0].name)} ({thread_location(left[0].ident)})" + (
        f" and {len(left) - 1} more" if left[1:] else ""
    )
    try:
        hint = "if they are a plugin's, start them with daemon=True"
        print(f"kcontroller: threads that do not end are left: {named}\n  -> {hint}", file=sys.stderr, flush=True)
        sys.stdout.flush()
    finally:
        os._exit(status)
