"""A proxy of the embedded server: a listener, its connections and its toxics."""

import asyncio
import random
import socket
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import cast

from pytest_kcontroller.infra.toxiproxy.addresses import (
    BACKLOG,
    AddressError,
    TcpAddress,
    bind,
    bound_address,
    dial,
    format_bind_error,
    reserve,
    resolve,
)
from pytest_kcontroller.infra.toxiproxy.connection import Connection, Endpoint, ToxicEntry
from pytest_kcontroller.infra.toxiproxy.cut_connections import read_until_healed
from pytest_kcontroller.infra.toxiproxy.toxics import Cut, Toxic
from pytest_kcontroller.model.toxics import STREAMS
from pytest_kcontroller.runtime.platforms import MACOS
from pytest_kcontroller.runtime.timeouts import within

DIAL_TIMEOUT_S = 5.0
ACCEPT_RETRY_S = 1.0
"""How long to stop accepting after `accept` fails."""


class ListenError(Exception):
    """The proxy cannot listen. The message is Go's."""


class Proxy:
    """One proxy. Each method returns once its change applies to every open connection.

    `strict` reproduces two quirks of the real server: the `Logger` field in responses, and re-evaluating toxicity.
    """

    def __init__(self, name: str, listen: str, upstream: str, rng: random.Random, *, strict: bool) -> None:
        self.name = name
        self.listen = listen
        self.upstream = upstream
        self.strict = strict
        self.toxics: list[ToxicEntry] = []
        self._rng = rng
        self._listening: socket.socket | None = None
        self._ephemeral: TcpAddress | None = None
        """The proxy's address, if the kernel picked its port."""
        self._reservation: socket.socket | None = None
        self._dialling: dict[socket.socket, asyncio.Task[None]] = {}
        self._connections: dict[Connection, None] = {}
        self._healed = asyncio.Event()
        """Set unless a `cut` toxic applies to every connection."""
        self._healed.set()
        # Concurrent changes would start a pipeline's stages, or a listener, twice.
        self._toxic_changes = asyncio.Lock()
        self._changes = asyncio.Lock()

    @property
    def enabled(self) -> bool:
        return self._listening is not None

    async def start(self) -> None:
        """Starts listening, unless it already does, and sets `listen` to the numeric address. Raises ListenError."""
        async with self._changes:
            await self._start()

    async def _start(self) -> None:
        if self._listening is not None:
            return
        try:
            address = await resolve(self.listen)
        except AddressError as error:
            raise ListenError(f"listen tcp: {error}") from None
        self._release_port()
        try:
            listening = bind(address)
        except OSError as bind_error:
            raise ListenError(format_bind_error(address, bind_error)) from None
        self.listen = bound_address(listening)
        if address.port == 0:
            self._ephemeral = replace(address, port=listening.getsockname()[1])
        self._listening = listening
        self._accept_from(listening)

    async def stop(self) -> None:
        """Stops listening and closes every connection: with RST if opened under a reset_peer toxic, otherwise with FIN."""
        async with self._changes:
            self._stop()

    def _stop(self) -> None:
        self._release_port()
        if self._listening is not None:
            asyncio.get_running_loop().remove_reader(self._listening)
            self._listening.close()
            self._listening = None
        for task in self._dialling.values():
            task.cancel()
        for connection in self._connections:
            connection.abort()

    def _reserve_port(self) -> None:
        """Keeps an ephemeral port while the proxy is disabled. Otherwise any process could get it in the meantime."""
        if self._ephemeral is not None and not MACOS:  # there, connections to a bound port would time out
            with suppress(OSError):  # enabling the proxy reports a port that is taken
                self._reservation = reserve(self._ephemeral)

    def _release_port(self) -> None:
        if self._reservation is not None:
            self._reservation.close()
            self._reservation = None

    async def change(self, listen: str, upstream: str, enabled: bool) -> None:
        """Updates the proxy. Changing an address closes its connections; toxics stay.

        Raises AddressError before changing anything. After ListenError the proxy has the new addresses and is stopped.
        """
        async with self._changes:
            if await self.differs(listen, upstream):
                self._stop()
                if listen != self.listen:
                    self._ephemeral = None
                self.listen = listen
                self.upstream = upstream
            if enabled:
                await self._start()
            else:
                self._stop()
                self._reserve_port()

    async def differs(self, listen: str, upstream: str) -> bool:
        """Returns whether the addresses differ from the proxy's; `listen` is resolved first. Raises AddressError."""
        return self.listen != str(await resolve(listen)) or self.upstream != upstream

    # Accepts by hand, because an asyncio.Server leaks a connection that it accepts just as it is closed.

    def _accept_from(self, listening: socket.socket) -> None:
        if self._listening is listening:
            asyncio.get_running_loop().add_reader(listening, self._accept, listening)

    def _accept(self, listening: socket.socket) -> None:
        loop = asyncio.get_running_loop()
        for _ in range(BACKLOG):
            try:
                accepted, _ = listening.accept()
            except BlockingIOError, InterruptedError, ConnectionAbortedError:
                return
            except OSError:  # for example, out of file descriptors
                loop.remove_reader(listening)
                loop.call_later(ACCEPT_RETRY_S, self._accept_from, listening)
                return
            accepted.setblocking(False)
            self._dialling[accepted] = task = loop.create_task(self._connect(accepted))
            task.add_done_callback(partial(self._dialled, accepted))

    def _dialled(self, accepted: socket.socket, task: asyncio.Task[None]) -> None:
        del self._dialling[accepted]
        if task.cancelled():  # possibly before it started
            accepted.close()

    async def _connect(self, accepted: socket.socket) -> None:
        for cut in self._cuts():
            cut.connections += 1
        early = b"" if self._healed.is_set() else await read_until_healed(accepted, self._healed)
        if early is None:
            accepted.close()
            return
        _, client = await asyncio.get_running_loop().connect_accepted_socket(Endpoint, accepted)
        try:
            upstream = await self._dial()
        except asyncio.CancelledError:
            client.transport.abort()
            raise
        if upstream is None:
            client.transport.close()
            return
        connection = Connection(client, upstream, self.toxics, self._rng, self._connections.pop, reroll=self.strict)
        self._connections[connection] = None
        if early:
            client.data_received(early)

    async def _dial(self) -> Endpoint | None:
        """Connects to the upstream, or returns None. A cut that began meanwhile delays the failure."""
        try:
            async with within(DIAL_TIMEOUT_S):
                return cast(Endpoint, await dial(self.upstream, Endpoint))
        except OSError, AddressError:  # includes TimeoutError
            await self._healed.wait()
            return None

    def _cuts(self) -> list[Cut]:
        return [entry.toxic for entry in self.toxics if isinstance(entry.toxic, Cut) and entry.toxicity >= 1]

    def _update_healed(self) -> None:
        if self._cuts():
            self._healed.clear()
        else:
            self._healed.set()

    async def add(self, entry: ToxicEntry) -> None:
        self.toxics.append(entry)
        self._update_healed()
        async with self._toxic_changes:
            for connection in list(self._connections):
                await connection.pipeline(entry).add(entry)

    async def update(self, entry: ToxicEntry, toxic: Toxic, toxicity: float) -> None:
        entry.toxic = toxic
        entry.toxicity = toxicity
        self._update_healed()
        async with self._toxic_changes:
            for connection in list(self._connections):
                await connection.pipeline(entry).update(entry)

    async def remove(self, entry: ToxicEntry) -> None:
        self.toxics.remove(entry)
        async with self._toxic_changes:
            for connection in list(self._connections):
                await connection.pipeline(entry).remove(entry)
        self._update_healed()  # last, so that older connections deliver first

    def ordered_toxics(self) -> list[ToxicEntry]:
        """Returns the toxics with upstream ones first, each group in the order added."""
        return [entry for stream in STREAMS for entry in self.toxics if entry.direction == stream]
