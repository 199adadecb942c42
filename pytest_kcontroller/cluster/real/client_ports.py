"""Makes the client address of a broker that is down refuse connections, as the broker's own port does.

Otherwise the proxy would accept each connection and close it. Some clients take that for a success: kafka-python then
retries the dead broker without a backoff, and its consumer can raise an error.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE
from pytest_kcontroller.cluster.hosts.base import Host
from pytest_kcontroller.errors import EnvironmentFailure


class ClientPorts:
    """Enables or disables the proxy of each client link. `is_down` tells whether a broker has no process."""

    def __init__(self, host: Host, is_down: Callable[[int], bool]) -> None:
        self._host = host
        self._is_down = is_down
        self._disabled = set[int]()
        self._updating = asyncio.Lock()
        self._tasks = dict[asyncio.Task[None], None]()

    async def update(self, node: int) -> None:
        """A link with a toxic stays enabled, because a refusal must not cross a cut."""
        link = (CLIENT, str(node), CLIENT_PLANE)
        links = self._host.links
        async with self._updating:
            if self._is_down(node) and not await links.toxics(*link):
                self._disabled.add(node)
                await links.disable(*link)
            elif node in self._disabled:
                await links.enable(*link)
                self._disabled.remove(node)

    def update_soon(self, node: int) -> None:
        async def update() -> None:
            with suppress(EnvironmentFailure):  # the failure monitor reports a proxy server that has exited
                await self.update(node)

        task = asyncio.create_task(update(), name=f"client port of node {node}")
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)

    async def stop(self) -> None:
        await asyncio.gather(*self._tasks)
