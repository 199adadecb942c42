"""Connections that a client opens while a proxy has a `cut` toxic. The upstream sees them only after the cut.

On a real network, `connect` blocks during a cut, in whichever direction packets are lost. Here the kernel completes it,
so the client can send. The outcome is still that of a real network:

- A client that waits for a response and then closes would have timed out in `connect`. Its data is discarded.
- A client that sends and closes at once would have sent after the cut. Its data is delivered.
"""

import asyncio
import socket

from pytest_kcontroller.infra.toxiproxy.connection import CHUNK

MIN_WAIT_S = 0.25
"""A client that closes later than this after its last data has waited for a response."""


async def read_until_healed(client: socket.socket, healed: asyncio.Event) -> bytes | None:
    """Returns the first data of a client once `healed` is set, or None as soon as the client abandons the connection."""
    loop = asyncio.get_running_loop()
    data = bytearray()
    sent_at = float("-inf")
    abandoned = loop.create_future()

    def read() -> None:
        nonlocal sent_at
        try:
            more = client.recv(CHUNK)
        except BlockingIOError:
            return
        except OSError:
            more = b""
        if more:
            data.extend(more)
            sent_at = loop.time()
        elif loop.time() - sent_at > MIN_WAIT_S:
            abandoned.set_result(None)
        if not more or len(data) >= CHUNK:  # the kernel keeps the rest, and reports the end of the stream again
            loop.remove_reader(client)

    healing = asyncio.ensure_future(healed.wait())
    loop.add_reader(client, read)
    try:
        await asyncio.wait((healing, abandoned), return_when=asyncio.FIRST_COMPLETED)
    finally:
        loop.remove_reader(client)
        healing.cancel()
    return None if abandoned.done() else bytes(data)
