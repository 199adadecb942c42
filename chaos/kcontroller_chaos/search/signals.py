"""Turns Ctrl-C, SIGTERM (sent by CI systems) and SIGHUP (sent by a closed terminal) into a clean cancellation."""

from __future__ import annotations

import asyncio
import errno
import os
import signal
import threading
from collections.abc import Callable, Coroutine
from pathlib import Path
from types import FrameType
from typing import Any, TypeVar

from pytest_kcontroller.runtime.plugin_guard import wait_slices
from pytest_kcontroller.runtime.starvation import cpu_time_s, starved_s

T = TypeVar("T")

BLOCKED_AFTER_S = 0.7
"""An event loop that had the CPU and has not handled a signal within this time is considered blocked."""


def run_interruptibly(work: Coroutine[Any, Any, T], on_signal: Callable[[], object] = lambda: None) -> T:
    """Runs `work` on a new event loop. Outside the main thread, signals are not handled.

    The first signal cancels `work` and calls `on_signal`; KeyboardInterrupt is raised once `work` has cleaned up. Further
    signals do not disturb the cleanup. If code blocks the loop, KeyboardInterrupt is raised inside that code.
    """
    in_main_thread = threading.current_thread() is threading.main_thread()
    try:
        return asyncio.run(_cancel_on_signal(work, on_signal) if in_main_thread else work)
    except asyncio.CancelledError:
        raise KeyboardInterrupt from None


async def _cancel_on_signal(work: Coroutine[Any, Any, T], on_signal: Callable[[], object]) -> T:
    task = asyncio.ensure_future(work)
    handler = _SignalHandler(task, on_signal)
    hangup = () if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN else (signal.SIGHUP,)  # nohup ignores it
    previous = {number: signal.signal(number, handler) for number in (signal.SIGINT, signal.SIGTERM, *hangup)}
    try:
        return await task
    except OSError as error:
        if handler.called and error.errno in (errno.EIO, errno.EPIPE):  # cleanup wrote to the closed terminal
            raise asyncio.CancelledError from error
        raise
    finally:
        for number, restored in previous.items():
            signal.signal(number, restored)


class _SignalHandler:
    """Handles a signal in the main thread between two bytecodes, so it works even while the event loop is blocked."""

    def __init__(self, task: asyncio.Task[Any], on_signal: Callable[[], object]) -> None:
        self._task = task
        self._on_signal = on_signal
        self.called = self._cancelled = self._handled = self._blocked = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        self.called = True
        if self._blocked:
            self._blocked = False
            raise KeyboardInterrupt
        self._handled = False
        self._task.get_loop().call_soon_threadsafe(self._cancel)
        threading.Thread(target=self._watchdog, name="signal watchdog", daemon=True).start()

    def _cancel(self) -> None:
        self._handled = True
        if not self._cancelled:
            self._cancelled = True
            self._task.cancel()  # first, because the callback may raise
            self._on_signal()

    def _watchdog(self) -> None:
        """If the loop stays blocked, sends another signal so that the handler raises, even during a sleep."""
        main_thread = Path(f"/proc/self/task/{os.getpid()}")  # unlike native_id, this is correct after a fork
        for wait_s in wait_slices(BLOCKED_AFTER_S, lambda: starved_s(main_thread), lambda: cpu_time_s(main_thread)):
            threading.Event().wait(wait_s)
            if self._handled:  # not an Event: a second signal arriving inside set() would deadlock
                return
        self._blocked = True
        os.kill(os.getpid(), signal.SIGINT)
