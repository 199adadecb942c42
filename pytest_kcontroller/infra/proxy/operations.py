"""Async operations on the proxies of a toxiproxy server, used by `zk_proxy` and by a cluster's links."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.proxy.client import ToxiproxyApiError, ToxiproxyClient
from pytest_kcontroller.infra.proxy.server import in_thread
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Toxic
from pytest_kcontroller.runtime.nursery import shielded


class ProxyOperations:
    """Changes proxies by name, one request at a time. Methods raise EnvironmentFailure if a request fails."""

    def __init__(self, client: ToxiproxyClient) -> None:
        self._client = client
        self._changes = asyncio.Lock()  # requests.Session is not thread-safe

    async def call(self, method: str, path: str, body: object | None = None) -> Any:
        """Sends one request. Cancellation waits for it to finish, so that a later undo cannot overtake it."""
        return await shielded(self._call(method, path, body))

    async def _call(self, method: str, path: str, body: object | None) -> Any:
        async with self._changes:
            return await in_thread(lambda: self._client.call(method, path, body))

    async def create(self, name: str, *, listen: str, upstream: Address) -> Address:
        """Creates a proxy and returns its listen address."""
        body = {"name": name, "listen": listen, "upstream": str(upstream), "enabled": True}
        return Address.parse((await self.call("POST", "/proxies", body))["listen"])

    async def delete_all(self, names: Iterable[str]) -> None:
        """Deletes those of the proxies that exist. Never raises."""
        with contextlib.suppress(EnvironmentFailure):  # the server has exited, and its proxies with it
            for name in names:
                with contextlib.suppress(ToxiproxyApiError):  # already deleted, or never created
                    await self.call("DELETE", f"/proxies/{name}")

    async def impair(self, name: str, toxic: Toxic) -> None:
        """Adds a toxic, or updates its attributes if the proxy already has it."""
        body: dict[str, Any] = {"attributes": dict(toxic.attributes)}
        if await self._has(name, toxic):
            await self.call("POST", f"/proxies/{name}/toxics/{toxic.name}", body)
        else:
            body |= {"name": toxic.name, "type": toxic.type, "stream": toxic.stream}
            await self.call("POST", f"/proxies/{name}/toxics", body)

    async def restore(self, name: str, toxic: Toxic) -> None:
        """Removes a toxic, if present. Removing a `timeout` makes toxiproxy close the affected connections."""
        if await self._has(name, toxic):
            await self.call("DELETE", f"/proxies/{name}/toxics/{toxic.name}")

    async def _has(self, name: str, toxic: Toxic) -> bool:
        return toxic.name in [existing["name"] for existing in await self.toxics(name)]

    async def toxics(self, name: str) -> list[dict[str, Any]]:
        """Returns the proxy's toxics as the server reports them."""
        found: list[dict[str, Any]] = await self.call("GET", f"/proxies/{name}/toxics")
        return found

    async def enable(self, name: str, enabled: bool) -> None:
        """Enables or disables a proxy. Disabling closes its connections and rejects new ones; toxics stay."""
        await self.call("POST", f"/proxies/{name}", {"enabled": enabled})

    async def heal(self, name: str) -> None:
        """Removes all toxics and enables the proxy. toxiproxy closes the connections that were cut."""
        for toxic in await self.toxics(name):
            await self.call("DELETE", f"/proxies/{name}/toxics/{toxic['name']}")
        await self.enable(name, True)
