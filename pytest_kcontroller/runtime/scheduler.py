"""Virtual time: one event loop per simulated process, all on one clock with integer microseconds.

Killing a process drops its loop, so none of its code runs again during the simulation, not even `finally` blocks. (On
one shared loop a kill would be a cancellation, and a "killed" node would close its session cleanly.) Pausing a process
holds its callbacks, like SIGSTOP. Everything runs in one thread, ordered by due time and then by order of scheduling,
so a run is deterministic.
"""

import asyncio
import ctypes
import logging
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context, copy_context
from heapq import heappop, heappush
from types import FrameType, TracebackType
from typing import Any, NoReturn, Self

from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.runtime.nursery import wait_done

HANDLES_PER_INSTANT = 1_000_000
"""More callbacks than this at one instant of simulated time count as a busy loop."""

SAMPLE_INTERVAL = 61
"""`Scheduler.sampler` sees one in this many steps. A prime does not fall in step with a loop."""

PRUNE_FROM = 256
"""The timer heap is first pruned of cancelled timers at this size, and then whenever it has doubled."""

MAX_UNWIND_STEPS = 1000
"""How many awaits a killed task may attempt while it is unwound. A task that needs more is never freed."""

_log = logging.getLogger(__name__)
_new = object.__new__


class StuckError(KControllerError):
    """The simulation cannot make progress. `waiting` has one line per unfinished task."""

    def __init__(self, what: str, now_us: int, waiting: tuple[str, ...]) -> None:
        self.now_us = now_us
        self.waiting = waiting
        lines = "".join(f"\n    {line}" for line in waiting) or "\n    (none)"
        super().__init__(f"{what} at {now_us / 1e6:.6f} s of simulated time; waiting tasks:{lines}")


class InterruptedRunError(KControllerError):
    """Another thread interrupted the simulation."""


class _Unwind(BaseException):
    """Thrown into killed tasks when the scheduler closes. Unlike CancelledError, no cleanup code waits it out."""


class SimHandle:
    """A callback of a simulated process. It stands in for asyncio.Handle, which is too slow for one per step."""

    __slots__ = ("args", "callback", "context", "loop")

    def __init__(
        self, callback: Callable[..., object], args: tuple[Any, ...], loop: SimLoop, context: Context | None = None
    ) -> None:
        self.callback: Callable[..., object] | None = callback
        """None once the handle is cancelled."""
        self.args = args
        self.loop = loop
        self.context = copy_context() if context is None else context

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {getattr(self.callback, '__qualname__', self.callback)}>"

    def cancel(self) -> None:
        self.callback = None
        self.args = ()

    def cancelled(self) -> bool:
        return self.callback is None


class SimTimer(SimHandle):
    """Stands in for asyncio.TimerHandle."""

    __slots__ = ("due_s",)
    due_s: float

    def when(self) -> float:
        return self.due_s


class SimLoop(asyncio.AbstractEventLoop):
    """The event loop of one simulated process. Create it with Scheduler.process."""

    def __init__(self, scheduler: Scheduler, name: str) -> None:
        self.scheduler = scheduler
        self.name = name
        self.alive = True
        self.paused = False
        self._ready = scheduler._ready
        self.errors: list[dict[str, Any]] = []
        """Unhandled errors, as contexts of asyncio's call_exception_handler."""
        self.when_killed: list[Callable[[], None]] = []
        """Called in order when the process is killed, for example to close its connections."""
        self._held: list[SimHandle] = []
        self._tasks: list[asyncio.Task[Any]] = []
        self._task_count = 0
        self._prune_at = 64
        self._handler: Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None = None

    def __repr__(self) -> str:
        return f"<SimLoop {self.name} {'paused' if self.paused else 'alive' if self.alive else 'dead'}>"

    # The asyncio event loop interface

    def time(self) -> float:
        """Seconds of simulated time."""
        return self.scheduler.now_us / 1e6

    def call_soon(  # type: ignore[override]  # typeshed types the arguments with a TypeVarTuple
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> SimHandle:
        handle = _new(SimHandle)  # the hottest path of all, so it avoids the call of `__init__`
        handle.callback = callback
        handle.args = args
        handle.loop = self
        handle.context = copy_context() if context is None else context
        if self.alive:
            self._ready.append(handle)
        return handle

    def call_later(  # type: ignore[override]
        self, delay: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> SimTimer:
        scheduler = self.scheduler
        timer = SimTimer(callback, args, self, context)
        timer.due_s = scheduler.now_us / 1e6 + delay
        scheduler.schedule(scheduler.now_us + round(delay * 1e6), timer)
        return timer

    def call_at(  # type: ignore[override]
        self, when: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> SimTimer:
        timer = SimTimer(callback, args, self, context)
        timer.due_s = when
        self.scheduler.schedule(round(when * 1e6), timer)
        return timer

    def call_soon_threadsafe(  # type: ignore[override]
        self, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> NoReturn:
        raise RuntimeError("threads cannot be used in simulated time")

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task[T](
        self,
        coro: Coroutine[Any, Any, T],
        *,
        name: str | None = None,
        context: Context | None = None,
        eager_start: bool | None = None,
    ) -> asyncio.Task[T]:
        self._task_count += 1
        name = name or f"{self.name}/task-{self._task_count}"
        task = asyncio.Task(coro, loop=self, name=name, context=context, eager_start=bool(eager_start))
        self._tasks.append(task)
        if len(self._tasks) > self._prune_at:
            self._tasks = [task for task in self._tasks if not task.done()]
            self._prune_at = max(64, 2 * len(self._tasks))
        if not self.alive:
            self.scheduler._keep(task)
        return task

    def is_running(self) -> bool:
        return asyncio._get_running_loop() is self

    def is_closed(self) -> bool:
        return not self.alive

    # Every new future calls this, and a built-in method avoids a Python frame.
    get_debug = False.__bool__

    def set_debug(self, enabled: bool) -> None:
        """Ignored: asyncio's debug mode measures wall time."""

    def get_task_factory(self) -> None:
        return None

    async def shutdown_asyncgens(self) -> None:
        """Does nothing: no generator hooks are installed."""

    def set_exception_handler(
        self, handler: Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None
    ) -> None:
        self._handler = handler

    def get_exception_handler(self) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], object] | None:
        return self._handler

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        self.errors.append(context)
        _log.error("%s: %s", self.name, context.get("message"), exc_info=context.get("exception"))

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if not self.alive:
            return
        if self._handler is None:
            self.default_exception_handler(context)
        else:
            self._handler(self, context)

    # Simulation

    @property
    def tasks(self) -> tuple[asyncio.Task[Any], ...]:
        """Unfinished tasks, oldest first."""
        return tuple(task for task in self._tasks if not task.done())

    def waiting(self) -> tuple[str, ...]:
        """One line per unfinished task: its process, its name, where it waits and, if known, for what."""
        state = " (paused)" if self.paused else ""
        return tuple(
            f"{self.name}{state}, task {task.get_name()}: {_where(task)}{_awaited(task)}" for task in self.tasks
        )

    def _drop(self) -> None:
        self.alive = False
        self._held.clear()
        for task in self.tasks:
            self.scheduler._keep(task)


class Scheduler:
    """Runs the loops of all simulated processes. As a context manager, it closes itself on exit."""

    def __init__(self) -> None:
        self.now_us = 0
        self.processes: dict[str, SimLoop] = {}
        """The simulated processes by name, in order of creation. A restarted process replaces the killed one."""
        self.ran = 0
        """The number of callbacks run so far: a machine-independent measure of a run's work."""
        self.running = ""
        """The name of the process whose callback is running, or ran last."""
        self.sampler: Callable[[SimHandle], None] | None = None
        """Called before every SAMPLE_INTERVAL-th callback. It must not change the simulation."""
        self._ready: deque[SimHandle] = deque()
        """Callbacks that are due now, in order of scheduling."""
        self._timers: dict[int, list[SimHandle]] = {}
        """Timers by due time, in order of scheduling."""
        self._times: list[int] = []
        """The keys of `_timers`, as a heap. Integers compare much faster than tuples."""
        self._prune_at = PRUNE_FROM
        self._running = self._interrupted = False
        self._killed: deque[asyncio.Task[Any]] = deque()
        """Unfinished tasks of killed processes, kept until `close`."""
        self.unwinding = False
        """True while `close` runs the cleanup code of killed tasks. Nothing that this code does belongs in a history."""

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        """Kills every process and frees the tasks of all killed processes.

        Python cannot free a suspended coroutine without running its `finally` blocks. They run here, when no loop
        accepts callbacks any more, instead of in the garbage collector during some other simulation.
        """
        for loop in self.processes.values():
            if loop.alive:
                loop._drop()
        self._ready.clear()
        self._timers = {}
        self._times = []
        if not self._running:  # otherwise an abandoned thread is still inside a task
            self._free_killed_tasks()

    def _keep(self, task: asyncio.Task[Any]) -> None:
        """Protects a killed task from finalisation until `close`, even at the exit of the interpreter."""
        task._log_destroy_pending = False  # type: ignore[attr-defined]
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(task))
        self._killed.append(task)

    def _free_killed_tasks(self) -> None:
        outer_loop = asyncio._get_running_loop()
        self.unwinding = True
        try:
            while self._killed:  # cleanup code may create more tasks
                task = self._killed.popleft()
                asyncio._set_running_loop(task.get_loop())
                if _unwind(task):
                    ctypes.pythonapi.Py_DecRef(ctypes.py_object(task))
        finally:
            self.unwinding = False
            asyncio._set_running_loop(outer_loop)

    def process(self, name: str) -> SimLoop:
        """Creates a process. Raises ValueError if a live process has this name."""
        if name in self.processes and self.processes[name].alive:
            raise ValueError(f"a process named {name!r} is already running")
        loop = self.processes[name] = SimLoop(self, name)  # type: ignore[abstract]  # sockets etc. do not exist here
        return loop

    def kill(self, loop: SimLoop) -> None:
        """Kills a process: none of its callbacks or `finally` blocks run during the simulation. Idempotent.

        Its unfinished tasks stay in memory until `close`. A process that kills itself finishes its current step.
        """
        if loop.alive:
            loop._drop()
            for callback in loop.when_killed:
                callback()

    def pause(self, loop: SimLoop) -> None:
        """Holds the process's callbacks until `resume`. Idempotent."""
        loop.paused = True

    def resume(self, loop: SimLoop) -> None:
        """Resumes a process. Timers that became due during the pause run now, in order. Idempotent."""
        loop.paused = False
        held, loop._held = loop._held, []
        for handle in held:
            self.schedule(self.now_us, handle)

    def run(self, until_us: int | None = None) -> None:
        """Runs every callback due up to `until_us` and advances the clock to it; without a limit, runs until idle.

        Raises StuckError on a busy loop. Without `until_us` it also does so if a task still waits when nothing is
        scheduled; with it, the task may be waiting for the caller.
        """
        self._run(until_us, None)
        if until_us is not None:
            self.now_us = max(self.now_us, until_us)
        elif waiting := self.waiting():
            raise StuckError("nothing is scheduled", self.now_us, waiting)

    def run_until_complete[T](self, task: asyncio.Task[T]) -> T:
        """Runs until `task` is done, and returns its result or raises its exception. Raises StuckError."""
        self._run(None, task.done)
        if not task.done():
            raise StuckError(f"{task.get_name()} cannot finish: nothing is scheduled", self.now_us, self.waiting())
        return task.result()

    def interrupt(self) -> None:
        """Makes the current `run` raise InterruptedRunError before its next step. Thread-safe; the run can continue."""
        self._interrupted = self._running

    def waiting(self) -> tuple[str, ...]:
        """One line per unfinished task of the live processes."""
        return tuple(line for loop in self.processes.values() if loop.alive for line in loop.waiting())

    def schedule(self, due_us: int, handle: SimHandle) -> None:
        """Runs `handle` in its loop at `due_us`. The same handle may be scheduled many times."""
        if not handle.loop.alive:
            return
        if due_us <= self.now_us:
            self._ready.append(handle)
        elif due_us in self._timers:
            self._timers[due_us].append(handle)
        else:
            self._timers[due_us] = [handle]
            heappush(self._times, due_us)
            if len(self._times) > self._prune_at:
                self._prune()

    def _prune(self) -> None:
        """Drops cancelled timers. Every completed request leaves its timeout's timer in the heap."""
        self._times = sorted(
            {
                due_us
                for due_us, timers in self._timers.items()
                for timer in timers
                if timer.callback is not None and timer.loop.alive
            }
        )
        self._timers = {due_us: self._timers[due_us] for due_us in self._times}
        self._prune_at = max(PRUNE_FROM, 2 * len(self._times))

    def _run(self, until_us: int | None, is_done: Callable[[], bool] | None) -> None:
        """Runs due callbacks. A hot path: uses locals, and sets asyncio's running loop only when it changes."""
        if self._running or asyncio._get_running_loop() is not None:
            raise RuntimeError("a scheduler cannot run inside an event loop or in two threads at once")
        ready = self._ready
        running = None
        ran = self.ran
        ran_before = self.ran
        max_steps = HANDLES_PER_INSTANT
        set_running_loop = asyncio._set_running_loop
        self._running = True
        try:
            while is_done is None or not is_done():
                if self._interrupted:
                    raise InterruptedRunError("the run was interrupted")
                if not ready:
                    if not self._move_clock(until_us):
                        return
                    ran_before = ran
                handle = ready.popleft()
                loop = handle.loop
                callback = handle.callback
                if callback is None or not loop.alive:
                    continue
                if loop.paused:
                    loop._held.append(handle)
                    continue
                if loop is not running:
                    set_running_loop(loop)
                    running = loop
                    self.running = loop.name
                self.ran = ran = ran + 1
                if not ran % SAMPLE_INTERVAL and self.sampler is not None:
                    self.sampler(handle)
                if ran - ran_before > max_steps:
                    what = f"busy loop: {max_steps} steps without the clock advancing"
                    raise StuckError(what, self.now_us, self.waiting())
                try:
                    if handle.args:
                        handle.context.run(callback, *handle.args)
                    else:
                        handle.context.run(callback)
                except SystemExit, KeyboardInterrupt:
                    raise
                except BaseException as failure:  # noqa: BLE001 - as asyncio's handles do
                    message = f"a step of {loop.name} failed: {handle!r}"
                    loop.call_exception_handler({"message": message, "exception": failure, "handle": handle})
        finally:
            set_running_loop(None)
            self._running = self._interrupted = False

    def _move_clock(self, until_us: int | None) -> bool:
        """Advances to the next timers that are due by `until_us`, and makes them ready. Returns False if there are none."""
        times = self._times
        while times and (until_us is None or times[0] <= until_us):
            timers = self._timers.pop(due_us := heappop(times))
            for timer in timers:
                if timer.callback is not None and timer.loop.alive:
                    self.now_us = due_us
                    self._ready += timers
                    return True
        return False


def _unwind(task: asyncio.Task[Any]) -> bool:
    """Throws into the task's coroutine until it exits. Returns False if it never does."""
    coroutine: Any = task.get_coro()
    for _ in range(MAX_UNWIND_STEPS):
        try:
            coroutine.throw(_Unwind())
        except KeyboardInterrupt:
            raise
        except BaseException:  # noqa: BLE001 - the process is dead, so its errors no longer matter
            return True
    return False


def await_chain(task: asyncio.Task[Any]) -> list[FrameType]:
    """Returns the frames of the task's await chain, innermost last."""
    frames: list[FrameType] = []
    step: Any = task.get_coro()
    while step is not None:
        frame = getattr(step, "cr_frame", None) or getattr(step, "gi_frame", None) or getattr(step, "ag_frame", None)
        if frame is None:
            break
        frames.append(frame)
        step = getattr(step, "cr_await", None) or getattr(step, "gi_yieldfrom", None)
    return frames


def _where(task: asyncio.Task[Any]) -> str:
    """Returns the innermost coroutine outside asyncio in which `task` waits, such as `consume (worker.py:12)`."""
    inner = "? ()"
    own = ""
    for frame in await_chain(task):
        code = frame.f_code
        file = code.co_filename.replace("\\", "/")
        inner = f"{code.co_qualname} ({file.rpartition('/')[2]}:{frame.f_lineno})"
        if "/asyncio/" not in file:
            own = inner
    return inner if own in (inner, "") else f"{own} in {inner.partition(' ')[0]}"


def _awaited(task: asyncio.Task[Any]) -> str:
    """What `task` waits for: other tasks (`, for task other`) or a peer that it reads from (`, for server:9092`).

    asyncio does not record who holds a lock or would set an event.
    """
    waiter = getattr(task, "_fut_waiter", None)
    others = [waiter, *getattr(waiter, "_children", ())]
    frames = await_chain(task)
    if frames and frames[-1].f_code is wait_done.__code__:
        others.append(frames[-1].f_locals["task"])
    awaited = [f"task {other.get_name()}" for other in others if isinstance(other, asyncio.Task) and not other.done()]
    if frames and (peer := getattr(frames[-1].f_locals.get("self"), "peer", None)) is not None:
        awaited.append(str(peer))
    return f", for {', '.join(awaited)}" if awaited else ""
