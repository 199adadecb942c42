"""Probe connections over a faulted link. They measure what passes, how fast, and how the connection ends.

Probes of a node send ApiVersions requests, padded through the client id. Probes of ZooKeeper send a four-letter word,
or a connect request with a zxid from the future, which ZooKeeper rejects without a session or a response.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from kcontroller_chaos.faults._links import Pair
from kcontroller_chaos.injection import Injection
from pytest_kcontroller.cluster.capabilities import ZOOKEEPER_BYTES
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.infra.link_faults import MAX_PAYLOAD_BYTES
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import Stream
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.runtime.ports import Stream as Connection
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.frames import read_frame
from pytest_kcontroller.wire.headers import framed_request
from pytest_kcontroller.wire.messages import ApiKey

FRAME = 4
"""The size of a frame's length prefix, in bytes."""
MAX_CLIENT_ID = 8000
"""The longest client id used, in bytes. Kafka's protocol allows 32,767."""
INVALID_FRAME = b"\xff\xff\xff\xff"
"""An invalid frame length, which makes a node close the connection."""
FUTURE_ZXID_HEADER = b"\x00" * 4 + b"\x7f" * 8
"""The start of a connect request: the protocol version, and a last zxid that no server has reached."""
SHORT_WORD = b"srvr"
"""A four-letter word that returns a few hundred bytes. ZooKeeper then disconnects."""
LONG_WORD = b"mntr"
"""A four-letter word that returns over MIN_LONG_RESPONSE bytes. ZooKeeper then disconnects."""
MIN_LONG_RESPONSE = 10_000
PIPELINE_DEPTH = 50
"""The number of requests sent before their responses are read, to save round trips."""

Script = Callable[[Connection, "ProbeResult"], Awaitable[None]]


@dataclass(slots=True)
class ProbeResult:
    """The outcome of one probe connection. Sizes are in bytes, times in microseconds since the connect."""

    sent: int = 0
    received: int = 0
    took_us: int | None = None
    """Time until the transfer completed; None if it timed out."""
    ended_us: int | None = None
    """Time until the connection was closed; None if it stayed open."""


@dataclass(frozen=True, slots=True)
class LinkProbe:
    """Probes one link in the directions that the fault affects."""

    on: Injection
    pair: Pair
    plane: str
    streams: tuple[Stream, ...]

    @property
    def to_zookeeper(self) -> bool:
        return self.pair[1] == ZOOKEEPER

    async def trips(self, count: int, *, limit_us: int, slow_connect_us: int | None = None) -> list[int] | None:
        """Returns the times of `count` sequential round trips, or None if one of them fails.

        A connect to a node counts as the first one if it takes at least `slow_connect_us`.
        """
        took: list[int] = []
        if self.to_zookeeper:
            for _ in range(count):
                trip = await self.on.cluster.zookeeper_round_trip_us(self.on.node, limit_s=limit_us / 1e6)
                took += [] if trip is None else [trip]
            return took if len(took) == count else None

        connecting_us = self.on.clock.now_us()

        async def script(link: Connection, result: ProbeResult) -> None:
            connect_us = self.on.clock.now_us() - connecting_us
            if slow_connect_us is not None and connect_us >= slow_connect_us:
                took.append(connect_us)
            while len(took) < count:
                began_us = self.on.clock.now_us()
                link.write(_request(0))
                await read_frame(link)
                took.append(self.on.clock.now_us() - began_us)

        await self._run(script, limit_us)
        return took if len(took) == count else None

    async def transfers(self, size: int, *, limit_us: int) -> list[tuple[int, int]] | None:
        """Transfers about `size` bytes in each affected direction. Returns (bytes, microseconds) for each, or None on
        timeout.

        An upload may be slightly larger. A download from ZooKeeper is limited by the size of its response.
        """
        transfers: list[tuple[int, int]] = []
        for stream in self.streams:
            result = await (self._upload if stream == "upstream" else self._download)(size, limit_us)
            took_us = result.took_us if result.ended_us is None else result.ended_us
            if took_us is None:
                return None
            transfers.append((result.sent if stream == "upstream" else result.received, took_us))
        return transfers

    async def _upload(self, size: int, limit_us: int) -> ProbeResult:
        """Uploads `size` bytes. It is complete when the connection closes or the last response starts to arrive."""
        if self.to_zookeeper:
            return await self.send(_rejected_connect(min(size, MAX_PAYLOAD_BYTES)), limit_us=limit_us)

        async def script(link: Connection, result: ProbeResult) -> None:
            began_us = self.on.clock.now_us()
            count = -(-size // MAX_CLIENT_ID)
            requests = _request(-(-size // count)) * count
            link.write(requests)
            for _ in range(count - 1):
                await read_frame(link)
            await link.read_exactly(1)
            result.sent = len(requests)
            result.took_us = self.on.clock.now_us() - began_us

        return await self._run(script, limit_us)

    async def _download(self, size: int, limit_us: int) -> ProbeResult:
        """Reads the start of one long response from ZooKeeper, or enough pipelined responses from a node."""
        if self.to_zookeeper:
            return await self.send(LONG_WORD, limit_us=limit_us, enough=size)

        async def script(link: Connection, result: ProbeResult) -> None:
            began_us = self.on.clock.now_us()
            link.write(_request(0))
            response_size = FRAME + int.from_bytes(await link.read_exactly(FRAME), "big")
            link.write(_request(0) * (-(-size // response_size) - 1))
            await link.read_exactly(max(0, size - FRAME))
            result.received = max(size, FRAME)
            result.took_us = self.on.clock.now_us() - began_us

        return await self._run(script, limit_us)

    async def run_until_closed(self, max_bytes: int, *, limit_us: int) -> ProbeResult:
        """Sends requests until the connection closes, or more than `max_bytes` have passed in each direction."""

        async def script(link: Connection, result: ProbeResult) -> None:
            request = _request(500)
            while min(result.sent, result.received) <= max_bytes:
                link.write(request * PIPELINE_DEPTH)
                for _ in range(PIPELINE_DEPTH):
                    result.received += FRAME + len(await read_frame(link))
                    result.sent += len(request)

        return await self._run(script, limit_us)

    async def send(self, data: bytes, *, limit_us: int, enough: int | None = None) -> ProbeResult:
        """Sends `data`, and reads until the connection closes or `enough` bytes have arrived."""

        async def script(link: Connection, result: ProbeResult) -> None:
            began_us = self.on.clock.now_us()
            link.write(data)
            result.sent = len(data)
            while result.received != enough:
                await link.read_exactly(1)
                result.received += 1
            result.took_us = self.on.clock.now_us() - began_us

        return await self._run(script, limit_us)

    async def _run(self, script: Script, limit_us: int) -> ProbeResult:
        result = ProbeResult()
        clock = self.on.clock
        link = None
        began_us = clock.now_us()
        try:
            async with within(limit_us / 1e6):
                transport, address = self._route()
                link = await transport.connect(address)
                began_us = clock.now_us()
                await script(link, result)
        except TimeoutError:
            pass
        except ConnectionClosedError:
            result.ended_us = None if link is None else clock.now_us() - began_us
        finally:
            if link is not None:
                link.close()
        return result

    def _route(self) -> tuple[Transport, Address]:
        if self.to_zookeeper:
            return self.on.cluster.capability(ZOOKEEPER_BYTES).zookeeper_route(self.on.node)
        return self.on.cluster.route(*self.pair, self.plane)


def _request(id_length: int) -> bytes:
    """Returns an ApiVersions request with a client id of this length. Every broker supports version 0."""
    return framed_request(ApiKey.API_VERSIONS, 0, 0, b"k" * id_length, b"", tagged=False)


def _rejected_connect(size: int) -> bytes:
    """Returns a connect request of at least `size` bytes that ZooKeeper rejects."""
    payload = FUTURE_ZXID_HEADER + b"\x00" * size
    return len(payload).to_bytes(FRAME, "big") + payload


def incomplete_frame(size: int) -> bytes:
    """Returns at least `size` bytes of a longer frame, so that ZooKeeper waits for the rest."""
    return (2 * size + 8).to_bytes(FRAME, "big") + b"\x00" * size
