"""Calls of somebody else's code, which may never return: in a thread of their own, which is waited for with a limit.

Nobody but the thread and whoever waits for it is at work meanwhile, so that a call that returns in time is as repeatable as
any. One that does not is given up: an exception is raised in it, which ends a loop of Python. A call of C that does not come
back (a sleep, a lock) cannot be ended: its thread goes on, and dies with the process. What holds Python's own lock all the
time (one endless `sum`) lets nobody else run: only SIGTERM and SIGKILL help then.
"""

from __future__ import annotations

import asyncio
import contextlib
import ctypes
import os
import sys
import threading
from collections.abc import Awaitable, Callable, Generator, Iterator
from contextvars import copy_context
from functools import partial
from pathlib import Path
from typing import Any, Generic, NoReturn, TypeVar

from pytest_kcontroller.runtime.starvation import MAX_STARVATION_FACTOR, cpu_time_s, starved_s
from pytest_kcontroller.runtime.timeouts import within

T = TypeVar("T")

LIMIT_S = 1.0
"""What a batch of calls gets if nobody says otherwise: real time, in simulated time too."""
SLICES = 20
"""A limit is waited for in so many parts, so that a process that is stopped meanwhile (SIGSTOP) loses one of them."""
STEP_S, TRIES = 0.2, 3
"""So long something is waited for that is asked to end by itself, and so often it is given up."""
CANCEL_GRACE_S = 5.0
"""So long may foreign code that is cancelled take to end, unscaled."""
ENDING_S = 0.2
"""How long a call that was given up is waited for, to tell whether it has ended."""

OURS = f"{Path(__file__).parents[1]}{os.sep}"
PYTHONS = f"{Path(os.__file__).parent}{os.sep}"


TIMED_OUT = "it gave no answer within"
"""What is said of a call that was too late: such a run need not come out the same again."""


class CallTimeoutError(Exception):
    """A call did not return in time: `str` says so, and where it stood."""


class CallAborted(BaseException):
    """Ends the call."""


class ThreadedCall(Generic[T]):
    """One call in a daemon thread, once it is begun. `on_done` is called there when it has ended."""

    def __init__(self, call: Callable[[], T], on_done: Callable[[], object] | None = None) -> None:
        self._call, self._at_end = call, on_done
        self._done = threading.Event()
        self._answers: list[T] = []
        self._raised: BaseException | None = None
        self._called = self._told = False
        self._thread = threading.Thread(target=copy_context().run, args=(self._run,), name="foreign code", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def wait(self, limit_s: float | None = None) -> bool:
        """Whether it has ended, within the limit."""
        return self._done.wait(limit_s)

    def result(self) -> T:
        """What the call returned, or raised, once it has ended."""
        if self._answers:
            return self._answers[0]
        raise self._raised or CallAborted

    @property
    def location(self) -> str:
        """Where it is now: `file.py:12`, in the innermost code that is neither ours nor Python's own; empty once it has
        ended."""
        return thread_location(self._thread.ident)

    def starved_s(self) -> float:
        """See starvation."""
        return starved_s(self._kernels)

    def cpu_time_s(self) -> float:
        """See starvation."""
        return cpu_time_s(self._kernels)

    @property
    def _kernels(self) -> Path:
        return Path(f"/proc/self/task/{self._thread.native_id}")

    def abort(self) -> None:
        """Ends what the thread does as soon as it is in Python's hands."""
        if not self._done.is_set() and self._thread.ident is not None:
            abort_thread(self._thread.ident)

    def stop(self, ask: Callable[[], None]) -> bool:
        """Ends it: it is asked to end by itself, and if it is in the midst of something that does not end, that is given up.

        False: it cannot be ended.
        """
        for _ in range(TRIES):
            for _ in range(SLICES):
                ask()
                if self.wait(STEP_S / SLICES):
                    return True
            self.abort()
        return self.wait(STEP_S)

    def _run(self) -> None:
        """Whoever waits is told, also if it is given up when it has just ended."""
        while not self._told:
            with contextlib.suppress(CallAborted):
                self._call_once()
                self._done.set()
                if self._at_end is not None:
                    self._at_end()
                self._told = True

    def _call_once(self) -> None:
        if self._called:
            return
        self._called = True
        try:
            self._answers.append(self._call())
        except BaseException as raised:  # noqa: BLE001 - whoever waits gets it
            self._raised = raised


def threadsafe_setter(event: asyncio.Event) -> Callable[[], None]:
    """Sets it from another thread, for those who wait for it in the loop that goes on here."""
    loop = asyncio.get_running_loop()

    def set_it() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed: nobody waits any more
            loop.call_soon_threadsafe(event.set)

    return set_it


async def run_in_thread(call: Callable[[], T], *, grace_s: float | None = None) -> T:
    """What `call`, which is done to its end in a thread of its own, returns or raises. Meanwhile the loop hears signals, and
    a cancellation comes at the next wait of the caller: what is done is not lost. Only what is not done `grace_s` after
    a cancellation is given up."""
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    cancelled, limit = False, within(None)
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
    except asyncio.CancelledError:
        running.abort()
        raise
    if cancelled and (task := asyncio.current_task()) is not None:
        task.cancel()
    return running.result()


def run_uninterrupted(call: Callable[[], T]) -> T:
    """As `run_in_thread`, for whoever has no loop: what a handler of signals raises meanwhile (Ctrl-C, a time limit) is raised
    when it is done."""
    running, raised = ThreadedCall(call), list[BaseException]()
    running.start()
    while True:
        try:
            running.wait()
            break
        except BaseException as meanwhile:  # noqa: BLE001 - see above
            raised.append(meanwhile)
    if raised:
        raise raised[0]
    return running.result()


def abort_thread(thread: int) -> None:
    """Ends what goes on in the thread with this ident, as soon as it is in Python's hands, by an exception that nobody
    catches who catches exceptions."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(CallAborted))


@contextlib.contextmanager
def loop_watchdog(limit_s: float) -> Iterator[None]:
    """While the block goes on, the loop of this thread is watched: what lets nobody else take a turn for so long is given up
    (GivenUp)."""
    loop, thread, over = asyncio.get_running_loop(), threading.get_ident(), threading.Event()
    kernels = Path(f"/proc/self/task/{threading.get_native_id()}")

    def watch() -> None:
        while not over.wait(limit_s / SLICES):
            heard = threading.Event()
            with contextlib.suppress(RuntimeError):  # the loop is closed: it is over at this moment
                loop.call_soon_threadsafe(heard.set)
            waits = wait_slices(limit_s, lambda: starved_s(kernels), lambda: cpu_time_s(kernels))
            if not any(heard.wait(part_s) or over.is_set() for part_s in waits):
                abort_thread(thread)

    threading.Thread(target=watch, name="watch over the loop", daemon=True).start()
    try:
        yield
    finally:
        over.set()


def wait_slices(limit_s: float, starved: Callable[[], float], on_core: Callable[[], float]) -> Iterator[float]:
    """The limit in parts, each to be waited: time in which a thread had no core (`starved`, in seconds since some moment)
    is waited for in addition, up to a limit too, and no longer than until it had one for the whole limit (`on_core`): on a
    busy machine each part takes longer than it should."""
    before_s, had_s, waited_s, granted_s = starved(), on_core(), 0.0, limit_s
    while waited_s < granted_s:
        yield limit_s / SLICES
        waited_s += limit_s / SLICES
        if waited_s >= limit_s and on_core() - had_s >= limit_s:
            return
        if waited_s >= granted_s:
            granted_s = min(limit_s + starved() - before_s, MAX_STARVATION_FACTOR * limit_s)


def thread_location(thread: int | None) -> str:
    """See OwnThread.place; of any thread, by its ident."""
    inner = frame = sys._current_frames().get(thread or 0)
    while frame is not None and _is_known(frame.f_code.co_filename):
        frame = frame.f_back
    found = frame or inner
    return "" if found is None else f"{Path(found.f_code.co_filename).name}:{found.f_lineno}"


def _is_known(file: str) -> bool:
    return file.startswith((OURS, "<")) or (file.startswith(PYTHONS) and "site-packages" not in file)


class ContainedError(RuntimeError):
    """Foreign code raised what would end the caller's task or process (asyncio.CancelledError, KeyboardInterrupt,
    GeneratorExit, pytest.fail), and that is an exception like any other there: Ctrl-C comes by a handler of ours. The
    cause is what it raised."""


def call_guarded(call: Callable[[], T]) -> T:
    """What `call` returns. Raises RaisedError, and what it raises besides."""
    try:
        return call()
    except (Exception, SystemExit, CallAborted):
        raise
    except BaseException as raised:
        raise ContainedError(type(raised).__name__) from raised


class CancellationIgnoredError(Exception):
    """Foreign code was cancelled, and went on. It does not any more: it stands where it waited, for ever."""


async def await_guarded(work: Callable[[], Awaitable[T]], *, grace_s: float = CANCEL_GRACE_S) -> T:
    """As `call_guarded`. What is thrown into the caller's task from outside is no doing of the work, and passes. Work that
    is cancelled may take `grace_s` for what it has to do then. Raises DeafError: it still goes on after that."""
    steps = _Steps(work, grace_s)
    try:
        return await steps
    except (Exception, SystemExit, CallAborted):
        raise
    except BaseException as raised:
        task = asyncio.current_task()
        cancelled = isinstance(raised, asyncio.CancelledError) and task is not None and task.cancelling() > 0
        if cancelled or raised is not steps.raised:
            raise
        raise ContainedError(type(raised).__name__) from raised


class _Steps(Generic[T]):
    """An awaitable, step by step: `raised` is what it raised, and not that it was closed (GeneratorExit)."""

    def __init__(self, work: Callable[[], Awaitable[T]], grace_s: float) -> None:
        self._work, self._deaf_s = work, grace_s
        self._cancelled = 0
        """How often its task was before it began."""
        self._deaf: asyncio.TimerHandle | None = None
        """While it is cancelled, and goes on: its time runs."""
        self._given_up = False
        self.raised: BaseException | None = None

    def __await__(self) -> Generator[Any, None, T]:
        self._cancelled = _task().cancelling()
        try:
            return (yield from self._stepwise())
        finally:
            self._stop_counting()

    def _stepwise(self) -> Generator[Any, None, T]:
        steps, thrown = self._whole().__await__(), None
        while True:
            try:
                waits_for = next(steps) if thrown is None else steps.throw(thrown)
            except StopIteration as ended:
                answer: T = ended.value
                return answer
            except BaseException as raised:
                self.raised = raised
                raise
            if _task().cancelling() <= self._cancelled:
                self._stop_counting()  # it was a time limit of its own that cancelled it
            try:
                thrown = None
                yield waits_for
            except GeneratorExit:
                steps.close()
                raise
            except BaseException as given:  # noqa: BLE001 - it is the work's to answer
                thrown = given
            if self._given_up:
                self._leave(steps)
            if isinstance(thrown, asyncio.CancelledError) and self._deaf is None:
                self._begin_to_end()

    def _begin_to_end(self) -> None:
        self._deaf = asyncio.get_running_loop().call_later(self._deaf_s, self._give_up, _task())

    def _stop_counting(self) -> None:
        if self._deaf is not None:
            self._deaf.cancel()
            self._deaf = None

    def _give_up(self, task: asyncio.Task[Any]) -> None:
        """Wakes it, wherever it waits."""
        self._given_up = True
        task.cancel()

    def _leave(self, steps: Generator[Any, None, T]) -> NoReturn:
        """It is no further step's, whatever it says to that. Raises DeafError."""
        _task().uncancel()  # that was ours
        with contextlib.suppress(BaseException):  # RuntimeError: it swallows that too
            steps.close()
        raise CancellationIgnoredError(
            f"went on for {self._deaf_s:g} s after it was cancelled, and was left where it stood"
        )

    async def _whole(self) -> T:
        return await self._work()


def _task() -> asyncio.Task[Any]:
    task = asyncio.current_task()
    assert task is not None
    return task


def call_with_timeout(limit_s: float, call: Callable[[], T]) -> T:
    """What `call` returns or raises. Raises NoAnswerError once it had a core for `limit_s`, and gives it up."""
    running = ThreadedCall(partial(call_guarded, call))
    try:
        running.start()
        for part_s in wait_slices(limit_s, running.starved_s, running.cpu_time_s):
            if running.wait(part_s):
                return running.result()
    except BaseException:
        running.abort()
        raise
    place = running.location
    running.abort()
    ended = any(running.wait(part_s) for part_s in wait_slices(ENDING_S, running.starved_s, running.cpu_time_s))
    raise CallTimeoutError(
        f"{TIMED_OUT} {limit_s:g} s, and stood at {place or 'no line of Python'}"
        + ("" if ended else "; it cannot be ended, and goes on in a thread of its own")
    )
