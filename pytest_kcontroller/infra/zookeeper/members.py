"""Sends a request to all servers of an ensemble without waiting for the ones that are known not to respond."""

import asyncio
from collections.abc import Callable, Collection, Coroutine, Sequence
from contextlib import suppress
from typing import Any

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.timeouts import within

GRACE_S = 0.2
"""How much longer than the other servers a silent one is waited for. It is not scaled, because it prolongs faults."""


class Members:
    """The servers of one ensemble. `paused` returns those that are currently stopped by SIGSTOP."""

    def __init__(self, addresses: Sequence[Address], paused: Callable[[], Collection[Address]] = tuple) -> None:
        self.addresses = addresses
        self._paused = paused
        self._silent: set[Address] = set()
        """Servers that were slow to fail their last request."""

    async def query[T](self, request: Callable[[Address], Coroutine[Any, Any, T | None]]) -> dict[Address, T]:
        """Returns the responses by server. `request` has its own timeout, and returns None if there is no response.

        Paused servers are skipped. A server that timed out is asked again each time, so that its return is noticed, but it
        gets its full timeout only if no other server responds.
        """
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        pending = {*self.addresses} - {*self._paused()}
        results: asyncio.Queue[tuple[Address, T | None]] = asyncio.Queue()
        found: dict[Address, T] = {}

        async def send(server: Address) -> None:
            results.put_nowait((server, await request(server)))

        async with Nursery() as tasks:
            for server in self.addresses:
                if server in pending:
                    tasks.start(send(server), name=f"request to {server}")
            with suppress(TimeoutError):
                while pending:
                    async with within(GRACE_S if found and pending <= self._silent else None):
                        server, response = await results.get()
                    pending.discard(server)
                    self._silent.discard(server)
                    if response is not None:
                        found[server] = response
                    elif loop.time() - began_s > GRACE_S:
                        self._silent.add(server)
        return {server: found[server] for server in self.addresses if server in found}
