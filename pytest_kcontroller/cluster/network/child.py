"""The common interface of child processes and containers, and start-up of relay processes."""

import asyncio
import shlex
import sys
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Protocol

from pytest_kcontroller.errors import StartError
from pytest_kcontroller.infra.proxy.server import ServerProcess
from pytest_kcontroller.infra.supervision.deadline import Deadline
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.timing import scaled

START_S = 15.0
POLL_S = 0.02


class Child(Protocol):
    """A supervised process or container. `pid` is None if it exited before its pid could be read."""

    @property
    def pid(self) -> int | None: ...
    @property
    def returncode(self) -> int | None: ...
    async def wait(self) -> int: ...
    async def stop(self, grace_s: float) -> int: ...
    async def kill(self) -> int: ...


Spawn = Callable[[str, Sequence[str], Path], Awaitable[Child]]
"""Runs `python -m`, given a name for messages, the module with its arguments, and a log file."""


async def spawn_locally(name: str, arguments: Sequence[str], log: Path) -> Child:
    return await Supervised.start(name, [sys.executable, "-P", "-m", *arguments], log=log, forkable=True)


async def start_module(
    spawn: Spawn, name: str, arguments: Sequence[str], log: Path, ready: Callable[[], bool]
) -> Child:
    """Spawns a module and polls `ready`. On a timeout or an early exit, kills the process and raises StartError."""
    process = await spawn(name, arguments, log)
    try:
        deadline = Deadline(scaled(START_S), process.pid)
        phase = "no response"
        while deadline.remaining_s:
            if process.returncode is not None:
                phase = f"it exited with status {process.returncode}"
                break
            if ready():
                return process
            await asyncio.tasks.sleep(POLL_S)
        command = shlex.join([sys.executable, "-P", "-m", *arguments])
        raise StartError(name, phase=phase, seconds=deadline.elapsed_s, log=log, command=command)
    except BaseException:
        await process.kill()
        raise


async def describe_exit(process: Child | ServerProcess) -> str:
    """Waits for the process to exit, then returns its status as part of a message."""
    return f"exit status {await process.wait()}"
