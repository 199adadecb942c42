"""Passes the frames of one connection, one request at a time. Bytes that are no Kafka frame pass unchanged.

A broker also reads a connection's next request only after it has responded to the last. So this keeps a refusal in order
among pipelined requests, and a held request blocks just what it would block on a slow broker.
"""

import asyncio
from asyncio import StreamReader, StreamWriter
from contextlib import closing, suppress

from pytest_kcontroller.infra.kafka_relay.exchange import DropConnection, Exchange, Relay
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.wire.frames import MAX_FRAME

BUFFER_BYTES = 1 << 20
_LENGTH_BYTES = 4

Streams = tuple[StreamReader, StreamWriter]


class Connection:
    def __init__(self, relay: Relay, node: int, client: Streams, broker: Streams) -> None:
        self._relay = relay
        self._node = node
        self._from_client, self._to_client = client
        self._from_broker, self._to_broker = broker
        self._unanswered: Exchange | None = None
        self._answered = asyncio.Event()
        self._fetched: set[str] = set()

    async def run(self) -> None:
        """Returns once the broker or a fault has closed the connection, or it has failed."""
        with closing(self._to_client), closing(self._to_broker), suppress(OSError, DropConnection):
            async with Nursery() as tasks:
                tasks.start(self._pass_requests(), name="requests")
                await self._pass_responses()

    async def _pass_requests(self) -> None:
        while (frame := await _read_frame(self._from_client, self._to_broker)) is not None:
            exchange = Exchange(self._relay, self._node, frame)
            self._relay.traffic.add_first_fetches(exchange.call, self._fetched)
            was_held = await exchange.hold()
            if was_held and exchange.call.transactional_id and self._has_client_left:
                break  # before Kafka 4, the request could become part of the producer's next transaction
            await self._pass(exchange)
        if self._to_broker.can_write_eof():
            self._to_broker.write_eof()
        else:
            self._to_broker.close()

    @property
    def _has_client_left(self) -> bool:
        return self._from_client.at_eof() or self._to_client.is_closing()

    async def _pass(self, exchange: Exchange) -> None:
        request = await exchange.frame_for_broker()
        if request is not None and exchange.call.has_response:
            self._unanswered = exchange
            self._answered.clear()
            await _write_frame(self._to_broker, request)
            await self._answered.wait()
        else:
            await _write_frame(self._to_broker, request)
            await _write_frame(self._to_client, exchange.frame_for_client(None))

    async def _pass_responses(self) -> None:
        """Reads all the time, so that an idle client learns that its broker has gone."""
        while (frame := await _read_frame(self._from_broker, self._to_client)) is not None:
            exchange = self._unanswered
            self._unanswered = None
            await _write_frame(self._to_client, frame if exchange is None else exchange.frame_for_client(frame))
            if exchange is not None:
                self._answered.set()


async def _read_frame(reader: StreamReader, destination: StreamWriter) -> bytes | None:
    """Returns None at the end of the stream. From the first invalid or cut frame on, it copies to `destination`."""
    data = b""
    try:
        data = await reader.readexactly(_LENGTH_BYTES)
        if (length := int.from_bytes(data)) <= MAX_FRAME:
            return await reader.readexactly(length)
    except asyncio.IncompleteReadError as cut:
        data += cut.partial
    while data:
        destination.write(data)
        await destination.drain()
        data = await reader.read(BUFFER_BYTES)
    return None


async def _write_frame(writer: StreamWriter, frame: bytes | None) -> None:
    if frame is not None:
        writer.writelines((len(frame).to_bytes(_LENGTH_BYTES), frame))
        await writer.drain()
