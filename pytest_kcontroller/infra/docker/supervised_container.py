"""Adapts a container to the interface of a supervised process (`Supervised`)."""

import signal
from pathlib import Path
from typing import Self

from pytest_kcontroller.infra.docker.containers import Container, ContainerSpec

SIGNAL_BASE = 128
"""Docker reports a death by signal as this plus the signal's number, as a shell does."""
FATAL_SIGNALS = (*range(1, 17), 24, 25, 26, 27, 29, 30, 31)
"""The standard Linux signals that kill a process by default. A program that exits with 128 plus one looks the same."""


class SupervisedContainer:
    """A container used like a process. `pid` is that of its first process, or None if it never ran."""

    def __init__(self, container: Container) -> None:
        self.container = container

    @classmethod
    async def start(
        cls, name: str, spec: ContainerSpec, *, log: Path, output: Path | None = None, shell_command: str | None = None
    ) -> Self:
        """Starts a container. Raises StartError, showing `shell_command` or the spec's command, if the engine fails."""
        container = await Container.start(spec, log=log, output=output)
        try:
            await container.wait_running(
                name, log=log, command=spec.shell_command if shell_command is None else shell_command
            )
        except BaseException:
            await container.stop()
            raise
        return cls(container)

    @property
    def name(self) -> str:
        return self.container.name

    @property
    def pid(self) -> int | None:
        return self.container.pid

    @property
    def returncode(self) -> int | None:
        """The exit status, or None while the container runs. A negative status is the signal that killed it."""
        if (status := self.container.returncode) is None:
            return None if self.container.error is None else 1
        return SIGNAL_BASE - status if status - SIGNAL_BASE in FATAL_SIGNALS else status

    async def wait(self) -> int:
        """Waits for the container to exit and returns its status. It may not be removed yet."""
        await self.container.wait_ended()
        return self.returncode or 0

    async def stop(self, grace_s: float = 0) -> int:
        """Stops and removes the container. Idempotent. Ignores `grace_s`, because Docker has its own grace period."""
        await self.container.stop()
        return self.returncode or 0

    async def kill(self) -> int:
        """Sends SIGKILL and removes the container."""
        if self.returncode is None:
            await self.container.signal(signal.SIGKILL)
            await self.container.wait_ended()
        return await self.stop()
