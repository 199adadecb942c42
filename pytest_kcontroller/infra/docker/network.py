"""A Docker network for one cluster, in which containers have fixed addresses. It is removed when its owner dies."""

import asyncio
import contextlib
import ipaddress
import json
import os
import secrets
import sys
from pathlib import Path
from typing import Self

from pytest_kcontroller.errors import EnvironmentFailure, StartError
from pytest_kcontroller.infra.supervision.processes import Guard, session_id, start_guard
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within

CREATE_TIMEOUT_S = 60.0


class Network:
    """The owner's handle on a network that network_supervisor maintains."""

    def __init__(self, name: str, process: Guard, owner_pipe: int, reader: asyncio.StreamReader) -> None:
        self.name = name
        self.subnet = ""
        self._process = process
        self._owner_pipe = owner_pipe
        self._reader = reader

    @classmethod
    async def start(cls, *, log: Path) -> Self:
        """Creates the network. Raises StartError."""
        began = asyncio.get_running_loop().time()
        name = f"kcontroller-{session_id()}-{secrets.token_hex(4)}"
        process, write, reader = await start_guard(
            f"the network {name}",
            lambda read, status: [
                sys.executable,
                "-P",
                "-m",
                f"{__package__}.network_supervisor",
                str(read),
                str(status),
                name,
            ],
            log=log,
        )
        network = cls(name, process, write, reader)
        try:
            await network._wait_created(log, began)
        except BaseException:
            await network.stop()
            raise
        return network

    async def _wait_created(self, log: Path, began: float) -> None:
        phase = "the Docker engine did not respond"
        hint = ""
        with contextlib.suppress(TimeoutError):
            async with within(scaled(CREATE_TIMEOUT_S)):
                report = json.loads(await self._reader.readline() or '{"error": "its supervisor exited", "hint": ""}')
            if "subnet" in report:
                self.subnet = report["subnet"]
                return
            phase = report["error"]
            hint = report["hint"]
        seconds = asyncio.get_running_loop().time() - began
        command = "docker network create NAME"
        raise StartError("the cluster's network", phase=phase, seconds=seconds, log=log, command=command, hint=hint)

    def address(self, number: int) -> str:
        """Returns the address at index `number` in the subnet. The engine uses the first."""
        return str(ipaddress.ip_network(self.subnet)[number])

    async def stop(self) -> None:
        """Removes the network once no container uses it, even if cancelled. Idempotent. Raises EnvironmentFailure."""
        if self._owner_pipe < 0:
            return
        with contextlib.suppress(BrokenPipeError):  # the supervisor has just exited
            os.write(self._owner_pipe, b"t")
        os.close(self._owner_pipe)
        self._owner_pipe = -1
        await asyncio.shield(asyncio.ensure_future(self._wait_removed()))

    async def _wait_removed(self) -> None:
        reports = [json.loads(line) for line in (await self._reader.read()).splitlines()]
        await self._process.wait()
        if self.subnet and reports:
            message = f"the network {self.name} may not have been removed: {reports[-1]['error']}"
            raise EnvironmentFailure(message, hint="run `kcontroller gc` to remove it")
