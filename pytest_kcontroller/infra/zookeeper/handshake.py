"""Reads the requested and the granted session from the traffic of a ZooKeeper connection.

The server's first frame is jute's ConnectResponse: protocol version, timeout, session id, password, read-only flag. Its
timeout is 0 if the session to resume has ended. A connection that starts with a four-letter word has no such frame.
"""

from dataclasses import dataclass

from kazoo.protocol.serialization import Connect, int_struct, long_struct

MIN_LENGTH, MAX_LENGTH = 32, 1024
"""Bounds on a ConnectResponse, which has 37 bytes (36 up to ZooKeeper 3.3). Text read as a length is far larger."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Granted:
    session_id: int
    """The session id, unsigned, as ZooKeeper prints it."""
    password: bytes
    timeout_ms: int
    """The negotiated session timeout."""


@dataclass(frozen=True, slots=True)
class Expired:
    """ZooKeeper's response that the requested session has ended."""


SESSION_ID_OFFSET = int_struct.size + int_struct.size + long_struct.size + int_struct.size
"""The offset of the session id in a connect request, after length, protocol version, last zxid and timeout."""


class ConnectRequestParser:
    """Extracts the requested session id from the first chunks that a client sends."""

    def __init__(self) -> None:
        self._head = bytearray()
        self._done = False

    def feed(self, data: bytes) -> int | None:
        """Returns the unsigned session id (0: a new session) for the chunk that completes it, and otherwise None."""
        if self._done:
            return None
        self._head += data[: SESSION_ID_OFFSET + long_struct.size - len(self._head)]
        if len(self._head) < SESSION_ID_OFFSET + long_struct.size:
            return None
        self._done = True
        (session_id,) = long_struct.unpack_from(self._head, SESSION_ID_OFFSET)
        return int(session_id) & ((1 << 64) - 1)


class ConnectResponseParser:
    """Extracts the ConnectResponse from the first chunks that the server sends."""

    def __init__(self) -> None:
        self._head = bytearray()
        self._done = False

    def feed(self, data: bytes) -> Granted | Expired | None:
        """Returns the response for the chunk that completes it, and otherwise None."""
        if self._done:
            return None
        self._head += data
        if len(self._head) < int_struct.size:
            return None
        (length,) = int_struct.unpack_from(self._head)
        end = int_struct.size + length
        if MIN_LENGTH <= length <= MAX_LENGTH and len(self._head) < end:
            return None
        head = bytes(self._head[int_struct.size : end])
        self._done = True
        self._head.clear()
        return _decode(head) if MIN_LENGTH <= length <= MAX_LENGTH else None


def _decode(response: bytes) -> Granted | Expired:
    connect, _ = Connect.deserialize(response, 0)
    if connect.time_out <= 0:
        return Expired()
    unsigned = connect.session_id & ((1 << 64) - 1)
    return Granted(session_id=unsigned, password=connect.passwd, timeout_ms=connect.time_out)
