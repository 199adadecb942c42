"""The simulated network: byte streams between simulated processes, in virtual time.

`SimNetwork` also acts as every process's kernel. It accepts connections and buffers data while a process is paused.
When a process is killed, its written data still arrives, and then the peer sees the close. Buffers are unbounded, so
`drain` never waits.
"""

import asyncio
import errno
from collections.abc import Awaitable, Callable
from typing import Any

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Direction
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Rng, ServerSocket, Stream
from pytest_kcontroller.runtime.scheduler import Scheduler, SimLoop
from pytest_kcontroller.sim.link import Channel, Link
from pytest_kcontroller.sim.tap import Tap

CLOSED_LOCALLY = "closed locally"
"""Why a connection ended at the end that closed it."""
PROCESS = "network"
"""The name of the simulated process that runs the arrivals."""
FIRST_FREE_PORT = 32768
"""Port 0 gets the next port from here on, as on Linux. No port is allocated twice."""


class SimNetwork:
    """The network of one simulation. Faults are injected on `link(source, target)`."""

    def __init__(self, scheduler: Scheduler, rng: Rng) -> None:
        self.on_send: Callable[[Link, int], None] | None = None
        """Called before a link sends its n-th request (from 1). The callback may kill, pause or hold the source."""
        self.on_frame: Callable[[Link, Direction, bool, bytes], None] | None = None
        """Called before data is sent (False) or delivered (True), with the latest request on its connection."""
        self.tap: Tap | None = None
        self._loop = scheduler.process(PROCESS)
        self._rng = rng
        self._loop.set_exception_handler(_raise)
        self._links: dict[tuple[str, str, str], Link] = {}
        self._aliases: dict[Address, tuple[Address, str]] = {}
        self._listening: dict[Address, SimServerSocket] = {}
        self._owners: dict[Address, str] = {}
        self._next_port = FIRST_FREE_PORT

    def transport(self, loop: SimLoop, machine: str | None = None) -> SimTransport:
        """Returns the transport of the process `loop`, on the links of `machine` (default: the name of the loop)."""
        return SimTransport(self, loop, machine or loop.name)

    def link(self, source: str, target: str, plane: str = "") -> Link:
        """Returns a link between two named processes. The source is the side that connects. For `plane`, see `alias`."""
        if (link := self._links.get((source, target, plane))) is None:
            link = self._links[source, target, plane] = Link(source, target, self._loop, self._rng, plane)
        return link

    def alias(self, address: Address, plane: str) -> Address:
        """Returns a second address for the listener at `address`. Connections to it use the links of `plane`."""
        alias = Address(f"{address.host}.{plane}", address.port)
        self._aliases[alias] = address, plane
        return alias

    @property
    def links(self) -> tuple[Link, ...]:
        """All links, in order of creation."""
        return tuple(self._links.values())

    def resolve(self, source: str, address: Address) -> tuple[Address, Link]:
        """Returns the listener's own address, and the link to its current or last owner, or else to the bare address."""
        address, plane = self._aliases.get(address, (address, ""))
        return address, self.link(source, self._owners.get(address, str(address)), plane)

    def bind(self, listening: SimServerSocket, address: Address, owner: str) -> Address:
        """Binds a port. Raises OSError if it is taken."""
        if address.port == 0:
            address = Address(address.host, self._free_port(address.host))
        if address in self._listening:
            raise OSError(errno.EADDRINUSE, "Address already in use")
        self._listening[address] = listening
        self._owners[address] = owner
        return address

    def _free_port(self, host: str) -> int:
        while Address(host, self._next_port) in self._listening:
            self._next_port += 1
        self._next_port += 1
        return self._next_port - 1

    def unbind(self, address: Address) -> None:
        del self._listening[address]

    def listening(self, address: Address) -> SimServerSocket | None:
        return self._listening.get(address)


class SimTransport:
    """Implements ports.Transport for one simulated process. Its streams close when the process is killed."""

    def __init__(self, network: SimNetwork, loop: SimLoop, machine: str) -> None:
        self.network = network
        self.loop = loop
        self.machine = machine
        self.streams: dict[SimStream, None] = {}
        """The open streams, oldest first."""
        self.listenings: dict[SimServerSocket, None] = {}
        loop.when_killed.append(self._killed)

    async def connect(self, address: Address) -> Stream:
        connection = _Connection(self, *self.network.resolve(self.machine, address))
        try:
            await connection.opened
        except asyncio.CancelledError:
            connection.client.close()
            raise
        return connection.client

    async def listen(self, address: Address, serve: Callable[[Stream], Awaitable[None]]) -> ServerSocket:
        return SimServerSocket(self, address, serve)

    def _killed(self) -> None:
        for listening in list(self.listenings):
            listening.stop()
        for stream in list(self.streams):
            stream.close()


class SimServerSocket:
    """A simulated server socket. Implements ports.ServerSocket."""

    def __init__(self, transport: SimTransport, address: Address, serve: Callable[[Stream], Awaitable[None]]) -> None:
        self.transport = transport
        self._serve = serve
        self._accepted: dict[SimStream, None] = {}
        self.address = transport.network.bind(self, address, transport.machine)
        transport.listenings[self] = None

    def accept(self, stream: SimStream) -> None:
        """Takes a connection that the kernel has accepted. The process serves it as soon as it runs."""
        self._accepted[stream] = None
        self.transport.loop.create_task(self._serve_one(stream), name=f"serving {stream.peer}")

    async def _serve_one(self, stream: SimStream) -> None:
        try:
            await self._serve(stream)
        except ConnectionClosedError:
            return
        except Exception as failure:  # noqa: BLE001  # reported as asyncio's servers do
            context = {"message": f"serving {stream.peer} failed", "exception": failure}
            self.transport.loop.call_exception_handler(context)
        finally:
            self._accepted.pop(stream, None)
            stream.close()

    def stop(self) -> None:
        """Stops accepting connections. Idempotent."""
        if self in self.transport.listenings:
            del self.transport.listenings[self]
            self.transport.network.unbind(self.address)

    async def close(self) -> None:
        self.stop()
        for stream in list(self._accepted):
            stream.close()


class _Connection:
    """One connection: both ends and the packets in flight. The server end exists once the connection is accepted."""

    def __init__(self, transport: SimTransport, address: Address, link: Link) -> None:
        self.link = link
        self._network = transport.network
        self._address = address
        tap = self._network.tap
        self.tap = None if tap is None else tap.connection(transport.loop.name, link.target, link.plane)
        self.upstream = Channel(link.upstream, self._to_server, self.abort)
        self.downstream = Channel(link.downstream, self._to_client, self.abort)
        self.client = SimStream(self, transport, str(address), self.upstream)
        self.server: SimStream | None = None
        self.request = b""
        """The client's latest write."""
        self.opened: asyncio.Future[None] = transport.loop.create_future()
        link.open[self] = None
        self.upstream.send(self._reach_target)

    def _reach_target(self) -> None:
        listening = self._network.listening(self._address)
        if listening is None or not self.link.enabled:
            self.downstream.send(self._refuse)
            return
        self.server = SimStream(self, listening.transport, self.link.source, self.downstream)
        self.downstream.send(self._open)
        listening.accept(self.server)

    def _open(self) -> None:
        if not self.opened.done():
            self.opened.set_result(None)

    def _refuse(self) -> None:
        self.abort("connection refused")

    def _to_server(self, data: bytes) -> None:
        if self.server is not None:
            if self._network.on_frame is not None:
                self._network.on_frame(self.link, "upstream", True, self.request)
            self.server.receive(data)

    def _to_client(self, data: bytes) -> None:
        if self._network.on_frame is not None:
            self._network.on_frame(self.link, "downstream", True, self.request)
        self.client.receive(data)

    def deliver_close(self, closed: SimStream) -> None:
        """Delivers the close of `closed` to its peer."""
        peer = self.server if closed is self.client else self.client
        if peer is not None:
            peer.end("closed by the peer")
        self.link.open.pop(self, None)

    def abort(self, reason: str) -> None:
        """Closes both ends at once, and discards the packets in flight."""
        self.upstream.drop()
        self.downstream.drop()
        self.client.end(reason)
        if self.server is not None:
            self.server.end(reason)
        if not self.opened.done():
            self.opened.set_exception(ConnectionClosedError(f"no connection to {self._address}: {reason}"))
        self.link.open.pop(self, None)


class SimStream:
    """One end of a connection. Implements ports.Stream."""

    def __init__(self, connection: _Connection, transport: SimTransport, peer: str, out: Channel) -> None:
        self._connection = connection
        self._transport = transport
        self.peer = peer
        self._out = out
        self._is_source = out is connection.upstream
        self._direction = connection.link.upstream if self._is_source else connection.link.downstream
        self._tap = connection.tap
        self._buffer = bytearray()
        self._ended: str | None = None
        self._arrived: asyncio.Future[None] | None = None
        """Set while a task reads. Completes when enough data has arrived or the stream has ended."""
        self._wanted = 0
        transport.streams[self] = None

    async def read_exactly(self, count: int) -> bytes:
        while len(self._buffer) < count:
            if self._ended is not None:
                raise self._closed()
            if self._arrived is not None:
                raise RuntimeError(f"two tasks read from the connection with {self.peer}")
            self._arrived = self._transport.loop.create_future()
            self._wanted = count
            try:
                await self._arrived
            finally:
                self._arrived = None
        data = bytes(self._buffer[:count])
        del self._buffer[:count]
        if self._tap is not None:
            self._tap.read(count, by_client=self._is_source)
        return data

    def write(self, data: bytes) -> None:
        if self._ended is not None:
            return
        link = self._connection.link
        network = self._transport.network
        if self._tap is not None:
            self._tap.written(data, by_client=self._is_source)
        if self._is_source:
            self._connection.request = data
            link.requests += 1
            if network.on_send is not None:
                # If the callback closes this stream, the bytes below follow the close and are discarded.
                network.on_send(link, link.requests)
        if network.on_frame is not None:
            network.on_frame(link, "upstream" if self._is_source else "downstream", False, self._connection.request)
        if self._direction.resets:
            self._connection.abort("connection reset")
            return
        self._out.send(bytes(data))

    async def drain(self) -> None:
        if self._ended is not None:
            raise self._closed()

    def close(self) -> None:
        if self._ended is None:
            self.end(CLOSED_LOCALLY)
            self._buffer.clear()
            self._out.send_close(self._notify_peer)

    def receive(self, data: bytes) -> None:
        if self._ended is None:
            self._buffer += data
            if len(self._buffer) >= self._wanted:
                self._wake()

    def end(self, reason: str) -> None:
        """Marks the stream as ended. Buffered data can still be read."""
        if self._ended is None:
            self._ended = reason
            del self._transport.streams[self]
            if self._tap is not None:
                self._tap.ended(reason, by_client=self._is_source)
            self._wake()

    def _notify_peer(self) -> None:
        self._connection.deliver_close(self)

    def _wake(self) -> None:
        if self._arrived is not None and not self._arrived.done():
            self._arrived.set_result(None)

    def _closed(self) -> ConnectionClosedError:
        return ConnectionClosedError(f"connection with {self.peer} ended: {self._ended}")


def _raise(_: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Re-raises an exception from a packet's arrival. That is a simulator bug, so it fails the run."""
    raise context["exception"]
