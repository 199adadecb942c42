"""A relay in front of each node of a user's program, at the end of the links between nodes.

    python -m [this module] LISTEN_HOST:PORT=PROGRAM_HOST:PORT ...

It prints `{"ready": true}` once it is listening.

The harness verifies a link fault by probing the link, but a user's program cannot respond to probes. So the relay serves
connections that start with PROBE_MARKER itself, as a built-in node would. It forwards all other connections unchanged,
including half-closes and resets.

The relay connects to the program once the data differs from the marker, or after SILENT_S without data. Connecting earlier
would let probes block a program that serves one connection at a time. A connection that closes after a prefix of the
marker is dropped; no UTF-8 text starts that way.
"""

import asyncio
import json
import signal
import socket
import struct
import sys
from collections.abc import Sequence

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.real import SocketStream
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.server import Service, serve

PROBE_MARKER = b"\xc0\xc1kcontroller\xc1\xc0"
SILENT_S = 0.5
"""How long to wait for the probe marker: enough for most probes, yet short if the server must speak first."""
CHUNK_BYTES = 1 << 16
NO_LINGER = struct.pack("ii", 1, 0)
PROBE_SERVICE = Service(handlers={})

_handlers: set[asyncio.Task[object]] = set()


def keep_current_task() -> None:
    """Protects a connection's task from garbage collection: asyncio has no reference to it after a half-close."""
    task = asyncio.current_task()
    assert task is not None
    _handlers.add(task)
    task.add_done_callback(_handlers.discard)


class PeerRelay:
    def __init__(self, listen: Address, target: Address) -> None:
        self._listen = listen
        self._target = target

    async def start(self) -> asyncio.Server:
        return await asyncio.start_server(self._accept, self._listen.host, self._listen.port)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        keep_current_task()
        try:
            head = await _read_head(reader, SILENT_S)
            if head == PROBE_MARKER:
                await serve(SocketStream(reader, writer), PROBE_SERVICE)
            elif head is not None:
                await self._forward(head, reader, writer)
        except OSError:
            reset(writer)
        finally:
            writer.close()

    async def _forward(self, head: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            program_reader, program_writer = await asyncio.open_connection(self._target.host, self._target.port)
        except OSError:
            return  # the program is not listening: close the connection, as a proxy does
        pumps = [
            asyncio.ensure_future(_upstream(head, reader, program_writer)),
            asyncio.ensure_future(pump(program_reader, writer)),
        ]
        try:
            await asyncio.gather(*pumps)
        except _LateProbeError:
            pumps[1].cancel()
            program_writer.close()
            await serve(SocketStream(reader, writer), PROBE_SERVICE)
        except OSError:
            reset(program_writer)
            raise
        finally:
            for task in pumps:
                task.cancel()
            program_writer.close()


class _LateProbeError(Exception):
    """The probe marker arrived after SILENT_S, because of a slow link or a busy machine."""


async def _upstream(head: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    if not head:
        if (first := await _read_head(reader, None)) == PROBE_MARKER:
            raise _LateProbeError
        head = first or b""
    writer.write(head)
    await pump(reader, writer)


async def _read_head(reader: asyncio.StreamReader, limit_s: float | None) -> bytes | None:
    """Returns the marker, or the first bytes that differ from it. Returns b"" on a timeout and None if the peer closes."""
    head = b""
    try:
        async with within(limit_s) as limit:
            while head != PROBE_MARKER and PROBE_MARKER.startswith(head):
                if not (more := await reader.read(len(PROBE_MARKER) - len(head))):
                    return None
                head += more
                limit.reschedule(None)
    except TimeoutError:
        pass
    return head


async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(CHUNK_BYTES):
        writer.write(data)
        await writer.drain()
    writer.write_eof()


def reset(writer: asyncio.StreamWriter) -> None:
    """Closes the connection with a TCP reset."""
    if not writer.transport.is_closing():
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)
    writer.transport.abort()


async def run(routes: Sequence[str]) -> None:
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    for route in routes:
        listen, _, target = route.partition("=")
        await PeerRelay(Address.parse(listen), Address.parse(target)).start()
    print(json.dumps({"ready": True}), flush=True)
    await stop.wait()


if __name__ == "__main__":
    asyncio.run(run(sys.argv[1:]))
