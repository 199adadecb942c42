"""Signals a set of processes that may fork meanwhile."""

import asyncio
import os
import signal
from collections.abc import Callable, Iterable

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.processes import state_of
from pytest_kcontroller.infra.supervision.supervisor import parent_of
from pytest_kcontroller.model.process_states import PAUSED, RUNNING

POLL_S = 0.002


def state_of_threads(pid: int) -> str | None:
    """Like `state_of`, but PAUSED only if every thread is stopped, and None only if every thread has exited."""
    try:
        threads = os.listdir(f"/proc/{pid}/task")  # noqa: PTH208
    except OSError:
        return None
    return combined_state(state_of(int(thread)) for thread in threads)


def combined_state(states: Iterable[str | None]) -> str | None:
    """Returns RUNNING if any state is RUNNING, otherwise PAUSED if any is PAUSED, and otherwise None."""
    found = set(states)
    return RUNNING if RUNNING in found else PAUSED if PAUSED in found else None


def send(number: signal.Signals, pids: Iterable[int]) -> None:
    """Signals all processes that still exist. Then raises EnvironmentFailure if one of them was not permitted."""
    denied: list[int] = []
    for pid in pids:
        try:
            os.kill(pid, number)
        except ProcessLookupError:
            continue
        except PermissionError:
            denied.append(pid)
    if denied:
        raise EnvironmentFailure(
            f"cannot send {number.name} to process {denied[0]}, which belongs to another user",
            hint="run the service as the current user, or run as root and set `user`",
        )


async def freeze(list_pids: Callable[[], list[int]], timeout_s: float) -> None:
    """Sends SIGSTOP until all listed processes are stopped and no new one has appeared, or for `timeout_s`.

    Parents stop first, because a parent in vfork cannot stop before its child has called exec. After half of the
    timeout, children no longer wait for their parents.
    """
    loop = asyncio.get_running_loop()
    start_s = loop.time()
    stopped: set[int] = set()
    while not stopped.issuperset(pids := list_pids()) and (elapsed_s := loop.time() - start_s) < timeout_s:
        running = [pid for pid in pids if state_of_threads(pid) == RUNNING]
        stopped = set(pids).difference(running)
        send(signal.SIGSTOP, [p for p in running if elapsed_s > timeout_s / 2 or parent_of(str(p)) not in running])
        if running:
            await asyncio.tasks.sleep(POLL_S)
