"""Container faults. They are applied through the Docker engine and observed through the kernel."""

import asyncio
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from pytest_kcontroller.cluster.capabilities import Containers, SizedDisks
from pytest_kcontroller.cluster.hosts.docker.machine import ContainerMachine
from pytest_kcontroller.cluster.hosts.docker.network import ContainerNetwork
from pytest_kcontroller.cluster.usage_errors import not_running
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import engine
from pytest_kcontroller.infra.supervision.processes import state_of

UNLIMITED = 1 << 63
CGROUPS = Path("/sys/fs/cgroup")
MEMORY_FILES = {
    "memory": ("memory.limit_in_bytes", "memory.usage_in_bytes"),  # cgroup v1: a separate hierarchy
    "": ("memory.max", "memory.current"),  # cgroup v2: the unified hierarchy
}


class ContainerFaults(Containers, SizedDisks):
    def __init__(self, network: ContainerNetwork, machines: Mapping[int, ContainerMachine]) -> None:
        self._network = network
        self._bridge = network.bridge
        self._machines = machines

    async def fill_disk(self, node: int) -> None:
        await self._machines[node].fill_disk()

    def free_disk(self, node: int) -> None:
        self._machines[node].free_disk()

    async def disconnect(self, node: int) -> None:
        machine = self._machines[node]
        if machine.pid is None:
            raise not_running(node, "be disconnected")
        if self.interfaces(node):
            await _call(lambda client: client.networks.get(self._bridge.name).disconnect(machine.name, force=True))

    async def connect(self, node: int) -> None:
        name = self._machines[node].name
        address = self._bridge.address(self._network.host_number(node))
        if self.interfaces(node) == ():
            await _call(lambda client: client.networks.get(self._bridge.name).connect(name, ipv4_address=address))

    def interfaces(self, node: int) -> tuple[str, ...] | None:
        if (pid := self._machines[node].pid) is None:
            return None
        try:
            lines = Path(f"/proc/{pid}/net/dev").read_text(encoding="utf-8").splitlines()[2:]
        except OSError:  # the container has just exited
            return None
        names = [line.partition(":")[0].strip() for line in lines]
        return tuple(sorted(name for name in names if name.startswith("eth")))

    async def limit_memory(self, node: int, limit: int | None) -> None:
        machine = self._machines[node]
        if (pid := machine.pid) is None:
            return
        if limit is None:  # the engine cannot remove a limit, so use the size of physical memory
            limit = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")
        try:
            await _call(lambda client: client.api.update_container(machine.name, mem_limit=limit, memswap_limit=limit))
        except EnvironmentFailure:
            if state_of(pid) is not None:  # otherwise the container exited meanwhile
                raise

    async def memory(self, node: int) -> tuple[int, int] | None:
        machine = self._machines[node]
        if (pid := machine.pid) is None:
            return None
        try:
            if (memory := _cgroup_memory(pid)) is None:
                limit = await _call(lambda client: client.api.inspect_container(machine.name)["HostConfig"]["Memory"])
                memory = int(limit) or UNLIMITED, 0
        except EnvironmentFailure, OSError:
            if state_of(pid) is not None:
                raise
            return None
        return None if state_of(pid) is None else memory  # an exiting process has already left its cgroup


def _cgroup_memory(pid: int) -> tuple[int, int] | None:
    """Returns the limit and usage in bytes, or None if the cgroup files are not found. Raises OSError."""
    for group in Path(f"/proc/{pid}/cgroup").read_text(encoding="utf-8").splitlines():
        _, hierarchy, path = group.split(":", 2)
        if hierarchy in MEMORY_FILES:
            files = [CGROUPS / hierarchy / path.lstrip("/") / name for name in MEMORY_FILES[hierarchy]]
            if all(file.exists() for file in files):
                limit, used = (file.read_text(encoding="utf-8").strip() for file in files)
                return (UNLIMITED if limit == "max" else int(limit)), int(used)
    return None


async def _call[T](request: Callable[[Any], T]) -> T:
    """Runs `request` with a Docker client in a thread. Raises EnvironmentFailure if the engine rejects it."""

    def call() -> T:
        from docker.errors import APIError

        with engine() as client:
            try:
                return request(client)
            except APIError as error:
                raise EnvironmentFailure(f"the Docker engine rejected the request: {error.explanation}") from None

    return await asyncio.get_running_loop().run_in_executor(None, call)
