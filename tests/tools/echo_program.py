"""A TCP server and a client, for the tests of the relays in front of a user's program."""

import asyncio
import socket
from collections.abc import Awaitable

from pytest_kcontroller.cluster.nodes.program.peer_relay import NO_LINGER
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within


class EchoProgram:
    """A stand-in for the user's program. It records the data of each connection and how the connection ended."""

    def __init__(self, greeting: bytes = b"") -> None:
        self.connections: asyncio.Queue[tuple[bytes, str]] = asyncio.Queue()
        self._greeting = greeting

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Reads to the end, then echoes the data in upper case."""
        writer.write(self._greeting)
        data, how = b"", "ended"
        try:
            while more := await reader.read(100_000):
                data += more
        except ConnectionResetError:
            how = "broke"
        self.connections.put_nowait((data, how))
        if data == b"break":
            reset_at_close(writer)
        else:
            writer.write(data.upper())
        writer.close()


def reset_at_close(writer: asyncio.StreamWriter) -> None:
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)


async def exchange(address: Address, *pieces: bytes) -> bytes:
    """Sends the pieces and returns the whole response."""
    reader, writer = await asyncio.open_connection(address.host, address.port)
    try:
        for piece in pieces:
            writer.write(piece)
            await writer.drain()
        writer.write_eof()
        return await reader.read()
    finally:
        writer.close()


def run_with_timeout(work: Awaitable[None]) -> None:
    async def limited() -> None:
        async with within(scaled(10)):
            await work

    asyncio.run(limited())
