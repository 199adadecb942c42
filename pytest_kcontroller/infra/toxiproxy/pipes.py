"""Bounded queues of chunks between the stages of a pipeline.

None marks the end of the stream. A cancelled stage must not lose the chunk that it holds, so a sink exceeds its limit
in two cases: on `push`, and when a caller of `put` is cancelled while waiting.
"""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import NamedTuple, Protocol


class Chunk(NamedTuple):
    """Bytes, and the event loop time at which they were read from the socket."""

    data: bytes
    at: float


class Sink(Protocol):
    """The destination of a stage's output."""

    async def put(self, chunk: Chunk | None) -> None:
        """Adds a chunk, waiting for room. The chunk is added even if the caller is cancelled."""

    def push(self, chunk: Chunk | None) -> None:
        """Adds a chunk without waiting for room."""


class Pipe:
    """The input queue of a stage. Writers wait while it holds `limit` chunks; `on_room` is called when it has room again."""

    def __init__(self, limit: int, on_room: Callable[[], None] | None = None) -> None:
        self._chunks: deque[Chunk | None] = deque()
        self._limit = limit
        self._on_room = on_room
        self._changed = asyncio.Event()

    @property
    def is_full(self) -> bool:
        return len(self._chunks) >= self._limit

    @property
    def is_empty(self) -> bool:
        return not self._chunks

    async def put(self, chunk: Chunk | None) -> None:
        try:
            while self.is_full:
                self._changed.clear()
                await self._changed.wait()
        finally:
            self.push(chunk)

    def push(self, chunk: Chunk | None) -> None:
        self._chunks.append(chunk)
        self._changed.set()

    def put_back(self, chunk: Chunk | None) -> None:
        """Returns a chunk to the front of the queue."""
        self._chunks.appendleft(chunk)
        self._changed.set()

    async def get(self) -> Chunk | None:
        while not self._chunks:
            self._changed.clear()
            await self._changed.wait()
        was_full = self.is_full
        chunk = self._chunks.popleft()
        self._changed.set()
        if was_full and self._on_room is not None:
            self._on_room()
        return chunk

    def flush(self, sink: Sink) -> None:
        """Pushes all queued chunks to `sink`."""
        while self._chunks:
            sink.push(self._chunks.popleft())
