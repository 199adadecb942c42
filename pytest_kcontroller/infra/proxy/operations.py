"""Async operations on the proxies of a toxiproxy server, used by `zk_proxy` and by a cluster's links."""

import asyncio
import contextlib
from collections.abc import Iterable
from http import HTTPStatus
from typing import Any

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.proxy.client import ToxiproxyApiError, ToxiproxyClient
from pytest_kcontroller.infra.proxy.server import in_thread
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import CUT, LATENCY, SLOW_CLOSE, STREAMS, Toxic
from pytest_kcontroller.runtime.nursery import shielded

FOREVER_MS = 365 * 86_400_000
IMITATED_CUT = (
    "this toxiproxy server can delay only data and closes, so a connection that was opened during the cut reached its "
    "target, or was closed at once if the target was down; KCONTROLLER_TOXIPROXY=embedded cuts these too"
)
_CUTS = {Toxic(CUT, stream).name for stream in STREAMS}
_CLOSE = "_close"
"""The suffix in the name of the `slow_close` toxic that belongs to an imitated cut."""


class ProxyOperations:
    """Changes proxies by name, one request at a time. Methods raise EnvironmentFailure if a request fails.

    Shopify's server has no `cut` toxic. There, an endless `slow_close` and an endless `latency` imitate it.
    """

    def __init__(self, client: ToxiproxyClient) -> None:
        self._client = client
        self._changes = asyncio.Lock()  # requests run in threads, and must reach the server in order
        self.imitates_cuts = False
        """True once the server has rejected a `cut` toxic."""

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
        exists = await self._has(name, toxic)
        if toxic.type == CUT:
            if not exists:
                await shielded(self._cut(name, toxic))
        elif exists:
            await self.call("POST", f"/proxies/{name}/toxics/{toxic.name}", {"attributes": dict(toxic.attributes)})
        else:
            await self._add(name, toxic.name, toxic)

    async def _add(self, name: str, toxic_name: str, toxic: Toxic) -> None:
        body = {"name": toxic_name, "type": toxic.type, "stream": toxic.stream, "attributes": dict(toxic.attributes)}
        await self.call("POST", f"/proxies/{name}/toxics", body)

    async def _cut(self, name: str, toxic: Toxic) -> None:
        if not self.imitates_cuts:
            try:
                return await self._add(name, toxic.name, toxic)
            except ToxiproxyApiError as error:
                if error.status != HTTPStatus.BAD_REQUEST:
                    raise
                self.imitates_cuts = True
        # `latency` comes last, because the server releases delayed data when it appends another toxic.
        await self._add(name, toxic.name + _CLOSE, Toxic(SLOW_CLOSE, toxic.stream, {"delay": FOREVER_MS}))
        return await self._add(name, toxic.name, Toxic(LATENCY, toxic.stream, {"latency": FOREVER_MS}))

    async def _remove(self, name: str, toxic_name: str) -> None:
        await self.call("DELETE", f"/proxies/{name}/toxics/{toxic_name}")
        if self.imitates_cuts and toxic_name in _CUTS:
            await self.call("DELETE", f"/proxies/{name}/toxics/{toxic_name}{_CLOSE}")

    async def restore(self, name: str, toxic: Toxic) -> None:
        """Removes a toxic, if present. Removing a `timeout` makes toxiproxy close the affected connections."""
        if await self._has(name, toxic):
            await shielded(self._remove(name, toxic.name))

    async def _has(self, name: str, toxic: Toxic) -> bool:
        return toxic.name in [existing["name"] for existing in await self.toxics(name)]

    async def toxics(self, name: str) -> list[dict[str, Any]]:
        """Returns the proxy's toxics as the server reports them. An imitated cut is one toxic of type `cut`."""
        found: list[dict[str, Any]] = await self.call("GET", f"/proxies/{name}/toxics")
        return [
            toxic | {"type": CUT, "attributes": {}} if toxic["name"] in _CUTS and toxic["type"] != CUT else toxic
            for toxic in found
            if not (toxic["name"].endswith(_CLOSE) and toxic["name"].removesuffix(_CLOSE) in _CUTS)
        ]

    async def enable(self, name: str, enabled: bool) -> None:
        """Enables or disables a proxy. Disabling closes its connections and rejects new ones; toxics stay."""
        await self.call("POST", f"/proxies/{name}", {"enabled": enabled})

    async def heal(self, name: str) -> None:
        """Removes all toxics and enables the proxy. See `restore`."""
        for toxic in await self.toxics(name):
            await shielded(self._remove(name, toxic["name"]))
        await self.enable(name, True)
