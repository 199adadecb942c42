"""Carries a connection to any port of a node over the one link to that node.

The source sends PORT, the index of the port. Then both ends send frames: LENGTH, and that many bytes. An empty frame is
a half-close, and a link that closes before it is a reset. Toxiproxy itself passes on neither.
"""

import asyncio
import struct
from collections.abc import Awaitable, Callable
from typing import Literal

from pytest_kcontroller.cluster.nodes.program.peer_relay import pump, reset

PORT = LENGTH = struct.Struct("!H")
MAX_FRAME_BYTES = 0xFFFF

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]
BeforeClose = Callable[[Literal["upstream", "downstream"]], Awaitable[None]]


async def splice(client: Connection, server: Connection) -> None:
    """Forwards data, half-closes and resets between two connections, and closes both."""
    if not await _both(pump(client[0], server[1]), pump(server[0], client[1])):
        reset(client[1])
        reset(server[1])
    client[1].close()
    server[1].close()


async def carry(local: Connection, link: Connection, before_close: BeforeClose | None = None) -> None:
    """Like `splice`, with frames on `link`. The source's end awaits `before_close` before it passes on a half-close."""

    async def send() -> None:
        while data := await local[0].read(MAX_FRAME_BYTES):
            link[1].write(LENGTH.pack(len(data)) + data)
            await link[1].drain()
        if before_close is not None:
            await before_close("upstream")
        link[1].write(LENGTH.pack(0))

    async def receive() -> None:
        while remaining := LENGTH.unpack(await link[0].readexactly(LENGTH.size))[0]:
            while remaining:  # pass on each piece at once, so that `slicer` and `limit_data` reach the program
                if not (data := await link[0].read(remaining)):
                    raise EOFError
                remaining -= len(data)
                local[1].write(data)
                await local[1].drain()
        if before_close is not None:
            await before_close("downstream")
        local[1].write_eof()

    if not await _both(send(), receive()):
        reset(local[1])
    local[1].close()
    link[1].close()


async def _both(*directions: Awaitable[None]) -> bool:
    """Runs both directions of a connection. Returns False as soon as one of them breaks."""
    tasks = [asyncio.ensure_future(direction) for direction in directions]
    try:
        await asyncio.gather(*tasks)
    except OSError, EOFError:
        return False
    finally:
        for task in tasks:
            task.cancel()
    return True
