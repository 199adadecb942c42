"""Message framing: each message on a stream is prefixed with its length as a 4-byte big-endian integer."""

import struct

from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream

MAX_FRAME = 100 * 1024 * 1024
"""Kafka's socket.request.max.bytes."""
_LENGTH = struct.Struct(">i")


class FrameLengthError(ConnectionClosedError):
    """The peer announced a negative or oversized frame, so the connection was closed."""


def framed(payload: bytes) -> bytes:
    return _LENGTH.pack(len(payload)) + payload


async def read_frame(stream: Stream) -> bytes:
    """Reads one frame. Raises ConnectionClosedError at the end of the stream, or closes it and raises on a bad length."""
    (length,) = _LENGTH.unpack(await stream.read_exactly(4))
    if not 0 <= length <= MAX_FRAME:
        stream.close()
        raise FrameLengthError(
            f"{stream.peer} sent the invalid frame length {length}: not the Kafka protocol, or over {MAX_FRAME} bytes"
        )
    return await stream.read_exactly(length)
