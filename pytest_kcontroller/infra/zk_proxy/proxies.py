"""The toxiproxy proxies of `zk_proxy`, one for each ZooKeeper server."""

import itertools

from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.proxy.operations import ProxyOperations
from pytest_kcontroller.infra.proxy.shared import prefix
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import CUT, Toxic

_numbers = itertools.count(1_000_000)
"""Numbers the sets of proxies in this process, well above the numbers that clusters use."""


class Proxies:
    """Applies each change to all of its proxies."""

    def __init__(self, client: ToxiproxyClient) -> None:
        self._operations = ProxyOperations(client)
        self._prefix = prefix(next(_numbers))
        self._names: list[str] = []

    async def add(self, upstream: Address) -> Address:
        """Creates a proxy on a free loopback port and returns its address."""
        name = f"{self._prefix}client-zookeeper-{len(self._names)}"
        self._names.append(name)  # first, because the proxy may be created even if this is cancelled
        return await self._operations.create(name, listen="127.0.0.1:0", upstream=upstream)

    async def set(self, *toxics: Toxic) -> None:
        """Adds the toxics, or updates their attributes."""
        for name in self._names:
            for toxic in toxics:
                await self._operations.impair(name, toxic)

    async def delayed_connections(self) -> int:
        """Returns a number that grows with each connection that a `cut` toxic keeps from the relays."""
        toxics = [toxic for name in self._names for toxic in await self._operations.toxics(name)]
        return sum(toxic["attributes"].get("connections", 0) for toxic in toxics if toxic["type"] == CUT)

    async def clear(self) -> None:
        """Removes all toxics and enables the proxies."""
        for name in self._names:
            await self._operations.heal(name)

    async def enable(self) -> None:
        for name in self._names:
            await self._operations.enable(name, True)

    async def disable(self) -> None:
        """Closes open connections and rejects new ones."""
        for name in self._names:
            await self._operations.enable(name, False)

    async def close(self) -> None:
        """Deletes the proxies. Idempotent."""
        await self._operations.delete_all(self._names)
        self._names.clear()
