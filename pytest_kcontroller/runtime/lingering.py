"""The end of a process that has loaded plugins: Python waits for every thread that is no daemon, for ever."""

from __future__ import annotations

import os
import sys
import threading
from contextlib import suppress

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.text import printable
from pytest_kcontroller.runtime.scale import stretched

LINGER_S = 1.0
"""So long each may take to end, unscaled."""


def ending(status: int) -> int:
    """`sys.exit(ending(status))`: threads that do not end are named on stderr, and the process ends without them."""
    left = [one for one in threading.enumerate() if not one.daemon and one is not threading.main_thread()]
    if left:
        threading.Thread(target=_end_without, args=(left, status), name="watch over the end", daemon=True).start()
    return status


def _end_without(threads: list[threading.Thread], status: int) -> None:
    from pytest_kcontroller.runtime.foreign import place_of  # `--help` does without asyncio

    limit_s = LINGER_S
    with suppress(UsageError):  # that the factor is none has been said, if it mattered
        limit_s = stretched(LINGER_S)
    for thread in threads:
        thread.join(limit_s)
        if thread.is_alive():
            break
    else:
        return
    named = ", ".join(f"{printable(one.name)} ({place_of(one.ident)})" for one in threads if one.is_alive())
    try:
        hint = "a plugin starts its threads with daemon=True"
        print(f"kcontroller: threads that do not end are left: {named}\n  -> {hint}", file=sys.stderr, flush=True)
        sys.stdout.flush()
    finally:
        os._exit(status)
