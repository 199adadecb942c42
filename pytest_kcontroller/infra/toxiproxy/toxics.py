"""Toxics: each alters the bytes in one direction of a connection. Behaviour and defaults match the real server's.

A toxic holds only its attributes from the HTTP API; per-connection state is in a Stub. `run` copies chunks from
`stub.source` to `stub.sink` until the stream ends. It is cancelled and restarted when a neighbouring toxic is added,
changed or removed, and must then forward (`push`) or return (`put_back`) the chunk that it holds. A toxic closes the
connection by ending the stream, so data that it already forwarded still arrives.
"""

import asyncio
import random
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, fields
from typing import ClassVar

from pytest_kcontroller.infra.toxiproxy.pipes import Chunk, Pipe, Sink
from pytest_kcontroller.runtime.timeouts import within

MAX_CATCH_UP_S = 0.05
"""If the event loop or a reader stalls, the bandwidth toxic makes up for at most this much lost time."""


class ToxicError(Exception):
    """A toxic's attributes are invalid."""


@dataclass(slots=True)
class Stub:
    """A toxic's state in one pipeline. `passed` counts the bytes that limit_data let through, across restarts."""

    source: Pipe
    sink: Sink
    rng: random.Random
    passed: int = 0


@dataclass(slots=True)
class Toxic:
    """The base class, which is the `noop` toxic. The fields of a subclass are its attributes in the HTTP API."""

    kind: ClassVar[str] = "noop"
    go_name: ClassVar[str] = "NoopToxic"
    go_type: ClassVar[str] = "int64"
    buffer: ClassVar[int] = 16
    """The capacity of the toxic's input queue, in chunks."""
    closes_when_removed: ClassVar[bool] = False

    def check(self) -> None:
        """Raises ToxicError if the attributes are invalid."""

    async def run(self, stub: Stub) -> None:
        while (chunk := await stub.source.get()) is not None:
            await stub.sink.put(chunk)
        await stub.sink.put(None)

    def attributes(self) -> dict[str, int]:
        return {field.name: getattr(self, field.name) for field in fields(self)}


@dataclass(slots=True)
class Latency(Toxic):
    """Forwards each chunk `latency` +- `jitter` ms after it was read, in order."""

    kind = "latency"
    go_name = "LatencyToxic"
    buffer = 1024  # as in the real server: a delay does not lower the throughput
    latency: int = 0
    jitter: int = 0

    async def run(self, stub: Stub) -> None:
        loop = asyncio.get_running_loop()
        while (chunk := await stub.source.get()) is not None:
            due = chunk.at + self._delay_s(stub.rng)
            try:
                if (remaining_s := due - loop.time()) > 0:
                    await asyncio.sleep(remaining_s)
            except asyncio.CancelledError:
                stub.sink.push(chunk)
                raise
            await stub.sink.put(Chunk(chunk.data, due))  # the next latency counts from here
        await stub.sink.put(None)

    def _delay_s(self, rng: random.Random) -> float:
        spread = rng.randrange(-self.jitter, self.jitter) if self.jitter > 0 else 0
        return (self.latency + spread) / 1000


@dataclass(slots=True)
class Timeout(Toxic):
    """Drops all data, and closes the connection after `timeout` ms without any (0: never)."""

    kind = "timeout"
    go_name = "TimeoutToxic"
    closes_when_removed = True
    timeout: int = 0

    async def run(self, stub: Stub) -> None:
        silence_s = self.timeout / 1000 if self.timeout > 0 else None
        try:
            while True:
                async with within(silence_s):
                    if await stub.source.get() is None:
                        break
        except TimeoutError:
            pass
        await stub.sink.put(None)


@dataclass(slots=True)
class Cut(Toxic):
    """Keeps data and the end of the stream queued until it is removed. The real server has no such toxic.

    The proxy also delays new connections (cut_connections.py), and counts them in `connections`.
    """

    kind = "cut"
    go_name = "CutToxic"
    buffer = 1024
    connections: int = 0

    async def run(self, stub: Stub) -> None:
        await asyncio.Event().wait()


@dataclass(slots=True)
class ResetPeer(Toxic):
    """Closes a connection `timeout` ms after its first data in this direction; with RST if it was opened under the toxic."""

    kind = "reset_peer"
    go_name = "ResetToxic"
    timeout: int = 0

    async def run(self, stub: Stub) -> None:
        chunk = await stub.source.get()
        try:
            await asyncio.sleep(max(0, self.timeout) / 1000)
        except asyncio.CancelledError:
            stub.source.put_back(chunk)
            raise
        await stub.sink.put(None)


@dataclass(slots=True)
class Bandwidth(Toxic):
    """Limits throughput to `rate` KB/s (1 KB is 1000 bytes). A rate of 0 blocks data and any end of stream behind it."""

    kind = "bandwidth"
    go_name = "BandwidthToxic"
    rate: int = 0

    async def run(self, stub: Stub) -> None:
        loop = asyncio.get_running_loop()
        free_at = 0.0  # when the previous data will have been sent
        while True:
            was_idle = stub.source.is_empty
            chunk = await stub.source.get()
            if chunk is None:
                break
            free_at = max(free_at, chunk.at if was_idle else loop.time() - MAX_CATCH_UP_S)
            free_at = await self._send(stub, chunk, free_at)
        await stub.sink.put(None)

    async def _send(self, stub: Stub, chunk: Chunk, free_at: float) -> float:
        """Sends a chunk in steps of 100 ms. Returns the time at which the link is free again."""
        loop = asyncio.get_running_loop()
        data = chunk.data
        step = max(1, self.rate * 100)
        while data:
            try:
                if self.rate <= 0:
                    await asyncio.Event().wait()
                part = data[:step]
                free_at += len(part) / (self.rate * 1000)
                if (remaining_s := free_at - loop.time()) > 0:
                    await asyncio.sleep(remaining_s)
            except asyncio.CancelledError:
                stub.source.put_back(Chunk(data, chunk.at))
                raise
            data = data[step:]
            await _forward(stub, Chunk(part, chunk.at), Chunk(data, chunk.at))
        return free_at


@dataclass(slots=True)
class SlowClose(Toxic):
    """Delays the end of the stream by `delay` ms."""

    kind = "slow_close"
    go_name = "SlowCloseToxic"
    delay: int = 0

    async def run(self, stub: Stub) -> None:
        while (chunk := await stub.source.get()) is not None:
            await stub.sink.put(chunk)
        try:
            await asyncio.sleep(max(0, self.delay) / 1000)
        except asyncio.CancelledError:
            stub.source.put_back(None)
            raise
        await stub.sink.put(None)


@dataclass(slots=True)
class LimitData(Toxic):
    """Closes each connection after `bytes` bytes, counted from when the toxic was added. Updates do not reset the count."""

    kind = "limit_data"
    go_name = "LimitDataToxic"
    bytes: int = 0

    async def run(self, stub: Stub) -> None:
        while (chunk := await stub.source.get()) is not None:
            if part := chunk.data[: max(0, self.bytes - stub.passed)]:
                stub.passed += len(part)
                await stub.sink.put(Chunk(part, chunk.at))
            if stub.passed >= self.bytes:
                break
        await stub.sink.put(None)


@dataclass(slots=True)
class Slicer(Toxic):
    """Halves each chunk, +- `size_variation` bytes, until no part exceeds `average_size` + `size_variation`. Waits
    `delay` microseconds after each part.
    """

    kind = "slicer"
    go_name = "SlicerToxic"
    go_type = "int"
    average_size: int = 0
    size_variation: int = 0
    delay: int = 0

    def check(self) -> None:
        # The real server accepts these values, then crashes at the first byte with a stack overflow or a bad slice.
        if self.average_size + self.size_variation < 1 or self.size_variation > self.average_size + 1:
            raise ToxicError("slicer needs average_size + size_variation >= 1 and size_variation <= average_size + 1")

    async def run(self, stub: Stub) -> None:
        while (chunk := await stub.source.get()) is not None:
            begin = 0
            for end in self._cuts(len(chunk.data), stub.rng):
                rest = Chunk(chunk.data[end:], chunk.at)
                await _forward(stub, Chunk(chunk.data[begin:end], chunk.at), rest)
                begin = end
                if self.delay > 0:
                    try:
                        await asyncio.sleep(self.delay / 1e6)
                    except asyncio.CancelledError:
                        _requeue(stub, rest)
                        raise
        await stub.sink.put(None)

    def _cuts(self, size: int, rng: random.Random) -> Iterator[int]:
        """Yields the end offset of each part of a chunk, in order. No part is empty."""
        spread = self.size_variation
        begin = 0
        ends = [size]
        while ends:
            length = ends[-1] - begin
            if length - self.average_size > spread:
                middle = begin + length // 2
                ends.append(middle + rng.randrange(-spread, spread) if spread > 0 else middle)
            elif length > 0:
                begin = ends.pop()
                yield begin
            else:
                ends.pop()


async def _forward(stub: Stub, part: Chunk, rest: Chunk) -> None:
    """Forwards `part`. If the stage is cancelled meanwhile, returns `rest` to the source for the next stage."""
    try:
        await stub.sink.put(part)
    except asyncio.CancelledError:
        _requeue(stub, rest)
        raise


def _requeue(stub: Stub, rest: Chunk) -> None:
    if rest.data:
        stub.source.put_back(rest)


KINDS: Mapping[str, type[Toxic]] = {
    kind.kind: kind for kind in (Toxic, Latency, Timeout, Cut, ResetPeer, Bandwidth, SlowClose, LimitData, Slicer)
}
