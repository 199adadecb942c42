"""Guards for plugin code, which may hang, ignore cancellation or raise anything.

A call runs in a dedicated thread while the caller blocks, so a call that returns in time is still deterministic. On
timeout an exception is raised in the thread, which stops Python code. A blocking C call (sleep, lock) cannot be
stopped: its thread lives until the process exits. A call that never releases the GIL (an endless `sum`) blocks all
threads, and only SIGTERM or SIGKILL ends it.

docs/4-internals/plugins.md lists the limit of each call.
"""

import asyncio
import contextlib
import ctypes
import sys
import threading
from collections.abc import Awaitable, Callable, Generator, Iterator, Sized
from contextvars import copy_context
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

from pytest_kcontroller.per_thread import inheriting
from pytest_kcontroller.runtime.debugger import is_stopped_in_debugger
from pytest_kcontroller.runtime.starvation import MAX_STARVATION_FACTOR, ThreadTimes, thread_times
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.runtime.tracebacks import format_stack, is_framework_frame

LIMIT_S = 1.0
"""The default timeout of a batch of calls. It is wall-clock time, even in simulation."""
SLICES = 20
"""A timeout is split into this many waits, so that a SIGSTOP of the process consumes only one of them."""
STOP_WAIT_S = 0.2
"""How long `ThreadedCall.stop` waits for a voluntary exit before each abort."""
STOP_ATTEMPTS = 3
"""How many times `ThreadedCall.stop` aborts."""
CANCEL_GRACE_S = 5.0
"""How long cancelled plugin code may take to finish, before KC_TIMEOUT_SCALE."""
ABORT_WAIT_S = 0.2
"""How long to wait for an aborted call, to report whether it has stopped."""

TIMED_OUT = "the call did not return within"
"""Starts the message of a call that timed out."""


class CallTimeoutError(Exception):
    """A call did not return in time. The message names the line where it was stuck."""

    def __init__(self, message: str, stack: str = "", limit_s: float = 0.0) -> None:
        super().__init__(message)
        self.limit_s = limit_s
        self.stack = stack


class CallAborted(BaseException):
    """Raised inside a thread to stop its call."""


class ThreadedCall[T]:
    """Runs one call in a daemon thread, with the context and the `PerThread` values of its creator.

    `on_done` is called in that thread when the call has finished.
    """

    _times: ThreadTimes

    def __init__(self, call: Callable[[], T], on_done: Callable[[], object] | None = None) -> None:
        self._call = call
        self._at_end = on_done
        self._done = threading.Event()
        self._results: list[T] = []
        self._raised: BaseException | None = None
        self._called = self._notified = False
        self._thread = threading.Thread(
            target=copy_context().run, args=(inheriting(self._run),), name="guarded call", daemon=True
        )

    def start(self) -> None:
        self._thread.start()
        self._times = thread_times(self._thread.native_id)

    def wait(self, limit_s: float | None = None) -> bool:
        """Waits for the call to finish, and returns whether it has."""
        return self._done.wait(limit_s)

    def result(self) -> T:
        """Returns the result of the finished call, or raises its exception."""
        if self._results:
            return self._results[0]
        raise self._raised or CallAborted

    @property
    def location(self) -> str:
        """The line that the call is executing (see `thread_location`); empty once it has finished."""
        return thread_location(self._thread.ident)

    @property
    def stack(self) -> str:
        """The frames of plugin code that the call is executing."""
        return format_stack(self._thread.ident)

    def starved_s(self) -> float:
        return self._times.starved_s()

    def cpu_time_s(self) -> float:
        return self._times.cpu_time_s()

    def abort(self) -> None:
        """Raises CallAborted in the thread as soon as it executes Python code."""
        if not self._done.is_set() and self._thread.ident is not None:
            abort_thread(self._thread.ident)

    def stop(self, request_stop: Callable[[], None]) -> bool:
        """Calls `request_stop` repeatedly, then aborts the call if necessary. Returns whether the call has stopped."""
        for _ in range(STOP_ATTEMPTS):
            for _ in range(SLICES):
                request_stop()
                if self.wait(STOP_WAIT_S / SLICES):
                    return True
            self.abort()
        return self.wait(STOP_WAIT_S)

    def _run(self) -> None:
        """Notifies waiters even if an abort arrives just after the call has finished."""
        while not self._notified:
            with contextlib.suppress(CallAborted):
                self._call_once()
                self._done.set()
                if self._at_end is not None:
                    self._at_end()
                self._notified = True

    def _call_once(self) -> None:
        if self._called:
            return
        self._called = True
        try:
            self._results.append(self._call())
        except BaseException as raised:  # noqa: BLE001  # re-raised by result()
            self._raised = raised


def threadsafe_setter(event: asyncio.Event) -> Callable[[], None]:
    """Returns a function that sets `event`, which belongs to the running loop, from another thread."""
    loop = asyncio.get_running_loop()

    def set_event() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed, so nothing is waiting
            loop.call_soon_threadsafe(event.set)

    return set_event


async def run_in_thread[T](call: Callable[[], T], *, grace_s: float | None = None) -> T:
    """Runs `call` to completion in a thread while the loop keeps handling signals, and returns its result.

    A cancellation is deferred to the caller's next await, so the result is not lost. The call is aborted only if it is
    still running `grace_s` after a cancellation, or after its start if the caller is already cleaning up after one.
    """
    loop = asyncio.get_running_loop()
    ended = asyncio.Event()
    cancelled = False
    limit = within(grace_s if _task().cancelling() else None)
    running = ThreadedCall(call, on_done=threadsafe_setter(ended))
    running.start()
    try:
        async with limit:
            while not ended.is_set():
                try:
                    await ended.wait()
                except asyncio.CancelledError:
                    if limit.expired():
                        raise
                    if grace_s is not None and not cancelled:
                        limit.reschedule(loop.time() + grace_s)
                    cancelled = True
    except asyncio.CancelledError, TimeoutError:
        running.abort()
        raise asyncio.CancelledError from None
    if cancelled and (task := asyncio.current_task()) is not None:
        task.cancel()
    return running.result()


def run_uninterrupted[T](call: Callable[[], T]) -> T:
    """The synchronous form of `run_in_thread`. Defers exceptions from signal handlers (Ctrl-C, timeouts) to the end."""
    running = ThreadedCall(call)
    raised: list[BaseException] = []
    running.start()
    while True:
        try:
            running.wait()
            break
        except BaseException as interrupt:  # noqa: BLE001  # re-raised below
            raised.append(interrupt)
    if raised:
        raise raised[0]
    return running.result()


def abort_thread(thread: int) -> None:
    """Raises CallAborted in the thread with this ident once it executes Python code. `except Exception` misses it."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(CallAborted))


@contextlib.contextmanager
def loop_watchdog(limit_s: float) -> Iterator[None]:
    """Watches this thread's event loop, and raises CallAborted in code that blocks it for longer than `limit_s`."""
    loop = asyncio.get_running_loop()
    thread = threading.get_ident()
    finished = threading.Event()
    times = thread_times(threading.get_native_id())

    def watch() -> None:
        while not finished.wait(limit_s / SLICES):
            responded = threading.Event()
            with contextlib.suppress(RuntimeError):  # the loop has just closed
                loop.call_soon_threadsafe(responded.set)
            waits = wait_slices(limit_s, times.starved_s, times.cpu_time_s)
            if not any(responded.wait(slice_s) or finished.is_set() for slice_s in waits):
                abort_thread(thread)

    threading.Thread(target=watch, name="event loop watchdog", daemon=True).start()
    try:
        yield
    finally:
        finished.set()


def wait_slices(
    limit_s: float, starved: Callable[[], float] = lambda: 0.0, cpu_time: Callable[[], float] = lambda: 0.0
) -> Iterator[float]:
    """Yields the durations of successive waits that add up to `limit_s`, extended for CPU starvation.

    `starved` and `cpu_time` return the thread's cumulative run-queue time and CPU time in seconds. Starved time extends
    the timeout, up to MAX_STARVATION_FACTOR times. The extension ends once the thread has had `limit_s` of CPU time,
    because on a busy machine each wait overshoots. A wait that ends at a debugger's prompt does not count.
    """
    starved_before_s = starved()
    cpu_before_s = cpu_time()
    waited_s = 0.0
    granted_s = limit_s
    while waited_s < granted_s:
        yield limit_s / SLICES
        if is_stopped_in_debugger():
            continue
        waited_s += limit_s / SLICES
        if waited_s >= limit_s and cpu_time() - cpu_before_s >= limit_s:
            return
        if waited_s >= granted_s:
            granted_s = min(limit_s + starved() - starved_before_s, MAX_STARVATION_FACTOR * limit_s)


def thread_location(thread: int | None) -> str:
    """Returns `file.py:12` of a thread's innermost frame outside the framework and the standard library."""
    inner = frame = sys._current_frames().get(thread or 0)
    while frame is not None and is_framework_frame(frame):
        frame = frame.f_back
    found = frame or inner
    return "" if found is None else f"{Path(found.f_code.co_filename).name}:{found.f_lineno}"


class ContainedError(RuntimeError):
    """Wraps a BaseException from plugin code that would otherwise end the caller's task or process.

    Examples are asyncio.CancelledError, KeyboardInterrupt, GeneratorExit and `pytest.fail`; a real Ctrl-C arrives
    through a signal handler instead. `__cause__` is the original exception.
    """


def call_guarded[T](call: Callable[[], T]) -> T:
    """Returns `call()`. Wraps a BaseException other than SystemExit and CallAborted in ContainedError."""
    try:
        return call()
    except Exception, SystemExit, CallAborted:
        raise
    except BaseException as raised:
        raise ContainedError(type(raised).__name__) from raised


class CancellationIgnoredError(Exception):
    """Plugin code kept running after it was cancelled, and was abandoned at its current await."""


async def await_guarded[T](work: Callable[[], Awaitable[T]], *, grace_s: float = CANCEL_GRACE_S) -> T:
    """The async form of `call_guarded`. Exceptions thrown into the caller's task from outside pass unwrapped.

    Raises CancellationIgnoredError if the work is still running `grace_s` after it was cancelled.
    """
    steps = _Steps(work, grace_s)
    try:
        return await steps
    except Exception, SystemExit, CallAborted:
        raise
    except BaseException as raised:
        task = asyncio.current_task()
        cancelled = isinstance(raised, asyncio.CancelledError) and task is not None and task.cancelling() > 0
        if cancelled or raised is not steps.raised:
            raise
        raise ContainedError(type(raised).__name__) from raised


class _Steps[T]:
    """Drives an awaitable step by step. `raised` is its own exception, never the GeneratorExit from closing it."""

    def __init__(self, work: Callable[[], Awaitable[T]], grace_s: float) -> None:
        self._work = work
        self._grace_s = grace_s
        self._cancelled = 0
        """The task's cancellation count before the work started."""
        self._grace_timer: asyncio.TimerHandle | None = None
        """Set while the work keeps running after a cancellation."""
        self._abandoned = False
        self.raised: BaseException | None = None

    def __await__(self) -> Generator[Any, None, T]:
        self._cancelled = _task().cancelling()
        try:
            return (yield from self._stepwise())
        finally:
            self._stop_grace_timer()

    def _stepwise(self) -> Generator[Any, None, T]:
        steps = self._run_work().__await__()
        thrown = None
        while True:
            try:
                waits_for = next(steps) if thrown is None else steps.throw(thrown)
            except StopIteration as ended:
                result: T = ended.value
                return result
            except BaseException as raised:
                self.raised = raised
                raise
            if _task().cancelling() <= self._cancelled:
                self._stop_grace_timer()  # the work's own timeout caused the cancellation
            try:
                thrown = None
                yield waits_for
            except GeneratorExit:
                steps.close()
                raise
            except BaseException as error:  # noqa: BLE001  # forwarded to the work
                thrown = error
            if self._abandoned:
                self._abandon(steps)
            if isinstance(thrown, asyncio.CancelledError) and self._grace_timer is None:
                self._start_grace_timer()

    def _start_grace_timer(self) -> None:
        self._grace_timer = asyncio.get_running_loop().call_later(self._grace_s, self._expire_grace, _task())

    def _stop_grace_timer(self) -> None:
        if self._grace_timer is not None:
            self._grace_timer.cancel()
            self._grace_timer = None

    def _expire_grace(self, task: asyncio.Task[Any]) -> None:
        """Marks the work as abandoned and wakes its task."""
        self._abandoned = True
        task.cancel()

    def _abandon(self, steps: Generator[Any, None, T]) -> NoReturn:
        """Closes the work, even if it resists, and raises CancellationIgnoredError."""
        _task().uncancel()  # reverts the cancellation by _expire_grace
        with contextlib.suppress(BaseException):  # RuntimeError if the work ignores GeneratorExit
            steps.close()
        raise CancellationIgnoredError(
            f"kept running for {self._grace_s:g} s after it was cancelled, and was abandoned"
        )

    async def _run_work(self) -> T:
        return await self._work()


def _task() -> asyncio.Task[Any]:
    task = asyncio.current_task()
    assert task is not None
    return task


def call_with_timeout[T](limit_s: float, call: Callable[[], T], results: Sized = (), calls: int = 1) -> T:
    """Returns `call()`. Aborts the call and raises CallTimeoutError after `limit_s`, not counting CPU starvation.

    A batch of `calls` under `plugin_limit_s` appends to `results`. It is slow, not stuck, if these grew in the second
    half of the time.
    """
    returned = []
    running = ThreadedCall(partial(call_guarded, call))
    try:
        running.start()
        for slice_s in wait_slices(limit_s, running.starved_s, running.cpu_time_s):
            if running.wait(slice_s):
                return running.result()
            returned.append(len(results))
    except BaseException:
        running.abort()
        raise
    location = running.location
    stack = running.stack
    running.abort()
    ended = any(running.wait(slice_s) for slice_s in wait_slices(ABORT_WAIT_S, running.starved_s, running.cpu_time_s))
    if returned and returned[len(returned) // 2] < returned[-1]:
        progress = f"{returned[-1]:,} of {calls:,} calls returned within plugin_limit_s, which is {limit_s:g} s"
        raise CallTimeoutError(f"the batch of calls is slow: {progress}", stack, limit_s)
    raise CallTimeoutError(
        f"{TIMED_OUT} {limit_s:g} s; it was stuck at {location or 'no Python line'}"
        + ("" if ended else "; it cannot be interrupted and keeps running in a background thread"),
        stack,
        limit_s,
    )
