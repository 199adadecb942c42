"""Test traffic through a proxy, which shows whether a fault is in effect.

A probe asks to resume a session with a random id. ZooKeeper rejects that immediately (timeout 0) and creates no session. The
relay behind the proxy sees both the request and the response, so the two directions can be told apart.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Self

from kazoo.protocol.serialization import CloseInstance, Connect, ReplyHeader, int_int_struct

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.zk_proxy.probe_ids import new_probe_id
from pytest_kcontroller.infra.zk_proxy.traffic import Traffic
from pytest_kcontroller.infra.zookeeper.access import Identity, connect_request, frame, read_frame
from pytest_kcontroller.model.cluster import MAX_SESSION_MS, Address
from pytest_kcontroller.runtime.timeouts import within

PROBE_SESSION_MS = 10_000
"""The session timeout in a probe's request, which is never granted."""
SESSION_MS = MAX_SESSION_MS
"""The timeout of a ProbeSession, which must outlast a delayed round trip. External servers grant 20 ticks, usually 40 s."""
XID = 1


@dataclass(frozen=True, slots=True)
class ProbeResult:
    """How far a probe request got through the proxy."""

    forwarded: bool
    """The probe's request passed the proxy."""
    responded: bool
    """ZooKeeper responded to the probe's request."""
    round_trip_s: float | None
    """The time until the response came back through the proxy, or None if it did not."""

    def __str__(self) -> str:
        if self.round_trip_s is not None:
            return f"a probe got a response after {self.round_trip_s * 1000:.0f} ms"
        if self.responded:
            return "a probe reached ZooKeeper, but the response did not come back"
        if self.forwarded:
            return "a probe passed the proxy, but ZooKeeper did not respond"
        return "a probe did not reach ZooKeeper"


class Probe:
    """A connection that sends one probe request, which `traffic` traces at the relay."""

    def __init__(self, traffic: Traffic, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._session_id = new_probe_id()
        self.trace = traffic.trace(self._session_id)
        self._round_trip_s: float | None = None

    @classmethod
    @contextlib.asynccontextmanager
    async def connect(cls, address: Address, traffic: Traffic) -> AsyncIterator[Self]:
        """Yields a connected probe. Raises OSError if it cannot connect."""
        reader, writer = await asyncio.open_connection(address.host, address.port)
        probe = cls(traffic, reader, writer)
        try:
            yield probe
        finally:
            traffic.stop_tracing(probe._session_id)
            writer.transport.abort()

    async def send(self, password: bytes = b"\0" * 16) -> float | None:
        """Sends the request and returns the round-trip time, or None if the connection closes first."""
        start_s = asyncio.get_running_loop().time()
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            self._writer.write(connect_request(PROBE_SESSION_MS, self._session_id, password))
            await read_frame(self._reader)
            self._round_trip_s = asyncio.get_running_loop().time() - start_s
        return self._round_trip_s

    @property
    def result(self) -> ProbeResult:
        return ProbeResult(self.trace.forwarded.is_set(), self.trace.responded.is_set(), self._round_trip_s)


async def send_probe(address: Address, traffic: Traffic, timeout_s: float) -> ProbeResult:
    """Sends a probe on a new connection and returns how far it got within the timeout."""
    try:
        async with Probe.connect(address, traffic) as probe:
            with contextlib.suppress(TimeoutError):
                async with within(timeout_s):
                    await probe.send()
            return probe.result
    except OSError:
        return ProbeResult(forwarded=False, responded=False, round_trip_s=None)


class ProbeSession:
    """A minimal ZooKeeper session for measuring throughput: one request at a time, and no pings."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @classmethod
    @contextlib.asynccontextmanager
    async def open(cls, address: Address, traffic: Traffic, identity: Identity | None) -> AsyncIterator[Self]:
        """Yields a session that is hidden from `traffic.sessions`."""
        reader, writer = await asyncio.open_connection(address.host, address.port)
        session = cls(reader, writer)
        try:
            writer.write(connect_request(SESSION_MS))
            granted, _ = Connect.deserialize(await read_frame(reader), 0)
            traffic.hide(granted.session_id & ((1 << 64) - 1))
            if identity is not None:
                await identity.authenticate((reader, writer))
            yield session
            await session.request(CloseInstance.type, b"")
        except (OSError, asyncio.IncompleteReadError) as error:
            message = f"the connection closed during a bandwidth measurement: {error}"
            raise EnvironmentFailure(message, where=str(address)) from None
        finally:
            writer.transport.abort()

    async def request(self, operation: int, body: bytes | bytearray) -> None:
        """Sends a request and waits for the response. Raises EnvironmentFailure if that is an error."""
        self._writer.write(frame(int_int_struct.pack(XID, operation) + body))
        header, _ = ReplyHeader.deserialize(await read_frame(self._reader), 0)
        if header.err:
            raise EnvironmentFailure(f"ZooKeeper rejected a request of the bandwidth measurement (error {header.err})")
