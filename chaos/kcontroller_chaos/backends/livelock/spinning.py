"""Finds a step of a node that never returns. Nothing can be counted inside a step, so this rule uses CPU time.

A correct step only processes what earlier steps have built. So the limit is MIN_CPU_S plus all CPU time that the run
has used before the step. A loop in a plugin or in the harness is left to the run's time limit.
"""

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

from kcontroller_chaos.audit.exchanges import node_of
from kcontroller_chaos.backends.livelock.loops import SHOWN_FRAMES, Loop
from pytest_kcontroller.infra.timing import scale_timeout
from pytest_kcontroller.runtime.plugin_guard import abort_thread
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.starvation import thread_times

MIN_CPU_S = 4.0
"""Before KC_TIMEOUT_SCALE."""
POLL_S = 0.2
_NODE_CODE = ("pytest_kcontroller.", "kcontroller_chaos.mutants.")


@contextmanager
def spin_watchdog(scheduler: Scheduler, report: Callable[[Loop], None]) -> Iterator[None]:
    """Watches the scheduler that runs in this thread. Reports an endless step from another thread, and aborts it."""
    thread = threading.get_ident()
    finished = threading.Event()
    times = thread_times(threading.get_native_id())
    start_s = times.cpu_time_s()
    limit_s = scale_timeout(MIN_CPU_S)

    def watch() -> None:
        step = -1
        began_s = 0.0
        stack: list[FrameType] = []
        while not finished.wait(POLL_S):
            if step != scheduler.ran:
                step = scheduler.ran
                began_s = times.cpu_time_s()
                stack = []
                continue
            frames = _step_frames(thread)
            # The innermost frame that every sample has contains the loop.
            stack = [earlier for earlier, other in zip(stack or frames, frames, strict=False) if earlier is other]
            node = node_of(scheduler.running)
            if node is not None and times.cpu_time_s() - began_s > limit_s + began_s - start_s and _is_node(stack):
                calls = " > ".join(frame.f_code.co_qualname for frame in stack[-SHOWN_FRAMES:])
                seen = f"node {node} never yields: it loops in {calls} ({_module(stack[-1])})"
                report(Loop("spin", seen, scheduler.now_us, node))
                abort_thread(thread)

    threading.Thread(target=watch, name="livelock watchdog", daemon=True).start()
    try:
        yield
    finally:
        finished.set()


def _step_frames(thread: int) -> list[FrameType]:
    """Returns the frames of the step that the thread's scheduler is running, innermost last."""
    frames: list[FrameType] = []
    frame = sys._current_frames().get(thread)
    while frame is not None and _module(frame) != Scheduler.__module__:
        frames.append(frame)
        frame = frame.f_back
    return frames[::-1]


def _is_node(stack: list[FrameType]) -> bool:
    own = [module for module in map(_module, stack) if module.partition(".")[0] not in sys.stdlib_module_names]
    return bool(own) and all(module.startswith(_NODE_CODE) and "plugin_guard" not in module for module in own)


def _module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))
