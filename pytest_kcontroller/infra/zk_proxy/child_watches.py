"""Tracks the child watches of one connection from its traffic. ZooKeeper's `wchc` lists data watches only."""

import struct
from collections.abc import Iterator
from contextlib import suppress

from kazoo.protocol.serialization import ReplyHeader, Watch, int_int_struct, int_struct, long_struct, read_string

# Operation codes and constants of ZooKeeper's protocol (ZooDefs.OpCode, Watcher).
GET_CHILDREN = (8, 12)
SET_WATCHES = (101, 105)
REMOVE_WATCHES = 18
CHILD_WATCHER_TYPES = (1, 3)  # Children, Any
NOTIFICATION_XID = -1
TRIGGERS = (2, 4)  # NodeDeleted, NodeChildrenChanged

KEPT_BYTES = 1 << 20
"""ZooKeeper's default limit for a request. Only the start of a longer frame is kept."""


class ChildWatches:
    """The child watches of one connection. A client that reconnects has only those that it sets again."""

    def __init__(self) -> None:
        self.paths: set[str] = set()
        self._requests = _Frames()
        self._responses = _Frames()
        self._pending: dict[int, tuple[str, bool]] = {}
        """By xid: the path, and whether it is watched once the request succeeds."""

    def from_client(self, data: bytes) -> None:
        for frame in self._requests.feed(data):
            with suppress(struct.error, IndexError, UnicodeDecodeError):  # the server rejects a malformed request
                self._request(frame)

    def from_server(self, data: bytes) -> None:
        for frame in self._responses.feed(data):
            with suppress(struct.error, UnicodeDecodeError):
                self._response(frame)

    def _request(self, frame: bytes) -> None:
        xid, operation = int_int_struct.unpack_from(frame)
        offset = int_int_struct.size
        if operation in GET_CHILDREN:
            path, offset = read_string(frame, offset)
            if path and frame[offset]:
                self._pending[xid] = path, True
        elif operation == REMOVE_WATCHES:
            path, offset = read_string(frame, offset)
            if path and int_struct.unpack_from(frame, offset)[0] in CHILD_WATCHER_TYPES:
                self._pending[xid] = path, False
        elif operation in SET_WATCHES:  # applied at once: notifications of missed changes precede the response
            _data, offset = _read_strings(frame, offset + long_struct.size)
            _exists, offset = _read_strings(frame, offset)
            self.paths.update(_read_strings(frame, offset)[0])

    def _response(self, frame: bytes) -> None:
        header, offset = ReplyHeader.deserialize(frame, 0)
        if header.xid == NOTIFICATION_XID:
            event, _ = Watch.deserialize(frame, offset)
            if event.type in TRIGGERS:
                self.paths.discard(event.path)
        elif (pending := self._pending.pop(header.xid, None)) is not None and not header.err:
            path, watched = pending
            if watched:
                self.paths.add(path)
            else:
                self.paths.discard(path)


def _read_strings(frame: bytes, offset: int) -> tuple[list[str], int]:
    (count,) = int_struct.unpack_from(frame, offset)
    offset += int_struct.size
    found = []
    for _ in range(count):
        text, offset = read_string(frame, offset)
        if text:
            found.append(text)
    return found, offset


class _Frames:
    """Splits one direction of a connection into length-prefixed frames, and drops the first, which is the handshake."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._skip = 0
        """Bytes of an overlong frame that are still to come."""
        self._first = True

    def feed(self, data: bytes) -> Iterator[bytes]:
        self._buffer += data
        while True:
            skipped = min(self._skip, len(self._buffer))
            del self._buffer[:skipped]
            self._skip -= skipped
            length = int.from_bytes(self._buffer[: int_struct.size], "big")
            end = int_struct.size + min(length, KEPT_BYTES)
            if len(self._buffer) < end:
                return
            self._skip = int_struct.size + length
            first, self._first = self._first, False
            if not first:
                yield bytes(self._buffer[int_struct.size : end])
