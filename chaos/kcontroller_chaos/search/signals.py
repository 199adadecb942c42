"""Turns Ctrl-C, SIGTERM (sent by CI systems) and SIGHUP (sent by a closed terminal) into a clean cancellation."""

import asyncio
import errno
import signal
import threading
from collections.abc import Callable, Coroutine
from types import FrameType
from typing import Any

from pytest_kcontroller.runtime.platforms import TERMINATION_SIGNALS
from pytest_kcontroller.runtime.plugin_guard import wait_slices
from pytest_kcontroller.runtime.process_tree import interrupt_main_thread
from pytest_kcontroller.runtime.starvation import thread_times

BLOCKED_AFTER_S = 0.7
"""An event loop that had the CPU and has not handled a signal within this time is considered blocked."""


def run_interruptibly[T](work: Coroutine[Any, Any, T], on_signal: Callable[[], object] = lambda: None) -> T:
    """Runs `work` on a new event loop. Outside the main thread, signals are not handled.

    The first signal cancels `work` and calls `on_signal`; KeyboardInterrupt is raised once `work` has cleaned up. Further
    signals do not disturb the cleanup. If code blocks the loop, KeyboardInterrupt is raised inside that code.
    """
    in_main_thread = threading.current_thread() is threading.main_thread()
    try:
        return asyncio.run(_cancel_on_signal(work, on_signal) if in_main_thread else work)
    except asyncio.CancelledError:
        raise KeyboardInterrupt from None


async def _cancel_on_signal[T](work: Coroutine[Any, Any, T], on_signal: Callable[[], object]) -> T:
    task = asyncio.ensure_future(work)
    handler = _SignalHandler(task, on_signal)
    previous = {number: signal.signal(number, handler) for number in _stop_signals()}
    try:
        return await task
    except OSError as error:
        if handler.called and error.errno in (errno.EIO, errno.EPIPE):  # cleanup wrote to the closed terminal
            raise asyncio.CancelledError from error
        raise
    finally:
        for number, restored in previous.items():
            signal.signal(number, restored)


def _stop_signals() -> list[signal.Signals]:
    """Leaves out a signal that is ignored, as SIGHUP is under nohup, unless it is SIGINT or SIGTERM."""
    always = [signal.SIGINT, signal.SIGTERM]
    others = [number for number in TERMINATION_SIGNALS if number not in always]
    return always + [number for number in others if signal.getsignal(number) != signal.SIG_IGN]


class _SignalHandler:
    """Handles a signal in the main thread between two bytecodes, so it works even while the event loop is blocked."""

    def __init__(self, task: asyncio.Task[Any], on_signal: Callable[[], object]) -> None:
        self._task = task
        self._on_signal = on_signal
        self._main_thread = threading.get_native_id()  # unlike `Thread.native_id`, this is correct after a fork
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
        times = thread_times(self._main_thread)
        for wait_s in wait_slices(BLOCKED_AFTER_S, times.starved_s, times.cpu_time_s):
            threading.Event().wait(wait_s)
            if self._handled:  # not an Event: a second signal arriving inside set() would deadlock
                return
        self._blocked = True
        interrupt_main_thread()
