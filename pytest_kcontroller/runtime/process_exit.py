"""Lets a process exit although a plugin has left non-daemon threads, for which Python would wait forever."""

import os
import sys
import threading
import time
from typing import NoReturn

from pytest_kcontroller.errors import ExitCode
from pytest_kcontroller.runtime.platforms import WINDOWS
from pytest_kcontroller.runtime.scale import try_scale_timeout
from pytest_kcontroller.utils.text import printable

LINGER_S = 1.0
"""How long such threads may take to finish, before KC_TIMEOUT_SCALE."""


def exit_despite_threads(status: int) -> int:
    """Returns `status`, for `sys.exit`. If threads then block the exit, names them on stderr and forces it."""
    if _lingering():
        threading.Thread(target=_force_exit, args=(status,), name="exit watchdog", daemon=True).start()
    return status


def exit_with_error(what: str, hint: str) -> NoReturn:
    """Exits at once, from any thread, with the status of a UsageError."""
    message = f"kcontroller: {what}\n  -> {hint}\n".encode(errors="replace")
    try:
        os.write(2, message)
        if WINDOWS and not os.isatty(2):  # pytest may be capturing stderr, and would never show it
            os.write(os.open("CONOUT$", os.O_WRONLY), message)
    finally:
        os._exit(ExitCode.USAGE)


def _lingering() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if not thread.daemon and thread is not threading.main_thread()]


def _force_exit(status: int) -> None:
    from pytest_kcontroller.runtime.plugin_guard import thread_location  # keeps asyncio out of `--help`

    time.sleep(try_scale_timeout(LINGER_S))
    if not (threads := _lingering()):  # listed again: a repeating timer is a new thread each time
        return
    named = f"{printable(threads[0].name)} ({thread_location(threads[0].ident)})" + (
        f" and {len(threads) - 1} more" if threads[1:] else ""
    )
    try:
        hint = "if a plugin started them, it should start them with daemon=True"
        print(f"kcontroller: exiting with threads still running: {named}\n  -> {hint}", file=sys.stderr, flush=True)
        sys.stdout.flush()
    finally:
        os._exit(status)
