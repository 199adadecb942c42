"""Helpers that yield to the event loop during long work, so that pings, timers and responses are not delayed.

They yield after a number of items, never after a time, so a seed always gives the same history. Small batches never
yield. The caller must ensure that no other task sees half-finished work; the controller handles one event at a time.
"""

import asyncio
from collections.abc import Iterable
from itertools import islice
from typing import Self

__all__ = ["CHUNK_SIZE", "MAX_REQUEST_PARTITIONS", "Chunks", "Yielder"]


CHUNK_SIZE = 1000
"""Items (usually partitions) between yields. An item costs up to about 20 us on a busy core, so a chunk takes 20 ms."""

MAX_REQUEST_PARTITIONS = 1000
"""Partitions per request of the built-in controller. The rest go in the next request to the same broker."""


class Yielder:
    """Yields to the event loop once per `every` items. Call `await yielder.after(n)` after processing n items."""

    __slots__ = ("_done", "_every")

    def __init__(self, every: int = CHUNK_SIZE) -> None:
        self._done = 0
        self._every = every

    async def after(self, items: int) -> None:
        self._done += items
        if self._done >= self._every:
            self._done = 0
            await asyncio.tasks.sleep(0)


class Chunks[T]:
    """Iterates asynchronously over lists of at most `size` items, yielding to the event loop between lists.

    `items` must not change during the iteration.
    """

    __slots__ = ("_items", "_size", "_started")

    def __init__(self, items: Iterable[T], size: int = CHUNK_SIZE) -> None:
        self._items = iter(items)
        self._size = size
        self._started = False

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> list[T]:
        chunk = list(islice(self._items, self._size))
        if not chunk:
            raise StopAsyncIteration
        if self._started:
            await asyncio.tasks.sleep(0)
        self._started = True
        return chunk
