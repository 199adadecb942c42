"""A proxied connection: two sockets, with a pipeline for each direction and a stage for each toxic.

client ──> Pipe ──> stage ──> Pipe ──> stage ──> Outlet ──> upstream       (and the same in reverse)

A pipeline without toxics has no stages and writes straight to the other socket. There is no half-closed state: when a
pipeline ends it closes its socket, and the opposite pipeline ends after delivering what it still holds.
"""

import asyncio
import contextlib
import errno
import random
import socket
import struct
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import cast

from pytest_kcontroller.infra.toxiproxy.pipes import Chunk, Pipe
from pytest_kcontroller.infra.toxiproxy.toxics import ResetPeer, Stub, Toxic
from pytest_kcontroller.model.toxics import STREAMS, Stream

CHUNK = 32 * 1024
"""The maximum number of bytes passed to a toxic at once, as in the real server."""
NO_LINGER = struct.pack("ii", 1, 0)


@dataclass(slots=True, eq=False)
class ToxicEntry:
    """A toxic added to a proxy. `toxicity` is the fraction of connections that it affects."""

    name: str
    stream: str
    toxicity: float
    toxic: Toxic

    @property
    def direction(self) -> Stream:
        return "upstream" if self.stream.lower() == "upstream" else "downstream"


class Endpoint(asyncio.Protocol):
    """One socket of a connection. It feeds `outgoing`, and `incoming` writes to it. It reads only once both are set."""

    def __init__(self) -> None:
        self.outgoing: Pipeline | None = None
        self.incoming: Pipeline | None = None
        self.writable = True

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        # Go sets TCP_NODELAY on all sockets; asyncio does so only on those that it creates. Without it, a second small
        # response waits 40 ms for the first one's acknowledgement.
        self._set_option(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.transport.pause_reading()

    def data_received(self, data: bytes) -> None:
        assert self.outgoing is not None
        self.outgoing.feed(data)

    def eof_received(self) -> bool:
        assert self.outgoing is not None
        self.outgoing.end()
        return True  # the socket is closed when the opposite pipeline ends

    def connection_lost(self, exc: Exception | None) -> None:
        self.writable = True  # unblock writers; their data is discarded
        if self.outgoing is not None and self.incoming is not None:
            self.incoming.pause_or_resume()
            self.outgoing.end()
            self.outgoing.connection.lost(self)

    def pause_writing(self) -> None:
        self.writable = False
        if self.incoming is not None:
            self.incoming.pause_or_resume()

    def resume_writing(self) -> None:
        self.writable = True
        if self.incoming is not None:
            self.incoming.pause_or_resume()

    def reset_when_closed(self) -> None:
        """Makes the socket send RST instead of FIN when it is closed."""
        self._set_option(socket.SOL_SOCKET, socket.SO_LINGER, NO_LINGER)

    def _set_option(self, level: int, option: int, value: int | bytes) -> None:
        """Tolerates the error of macOS for a connection that the peer has reset. The next read reports the reset."""
        try:
            self.transport.get_extra_info("socket").setsockopt(level, option, value)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise


class Outlet:
    """The end of a pipeline with stages. Writes chunks to the socket."""

    def __init__(self, end: Endpoint) -> None:
        self._end = end
        self._writable = asyncio.Event()

    def wake(self) -> None:
        """Signals that the socket is writable again."""
        self._writable.set()

    async def put(self, chunk: Chunk | None) -> None:
        try:
            while not self._end.writable:
                self._writable.clear()
                await self._writable.wait()
        finally:
            self.push(chunk)

    def push(self, chunk: Chunk | None) -> None:
        if chunk is None:
            self._end.transport.close()
        elif not self._end.transport.is_closing():
            self._end.transport.write(chunk.data)


@dataclass(slots=True, eq=False)
class Stage:
    """A toxic running on one pipeline. The toxic applies if the random number `roll` is below its toxicity. `roll` is
    fixed for the life of the toxic unless the connection has `reroll` set.
    """

    placed: ToxicEntry
    stub: Stub
    roll: float
    task: asyncio.Task[None] = field(init=False)

    def start(self) -> None:
        toxic = self.placed.toxic if self.roll < self.placed.toxicity else Toxic()
        self.task = asyncio.create_task(toxic.run(self.stub))

    @property
    def has_ended(self) -> bool:
        """Whether the stage finished by forwarding the end of the stream, rather than being cancelled."""
        return self.task.done() and not self.task.cancelled()

    async def interrupt(self) -> None:
        self.task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await self.task


class Pipeline:
    """One direction of a connection. Its source socket is paused until `pause_or_resume` is called."""

    def __init__(self, connection: Connection, source: Endpoint, sink: Endpoint, toxics: Sequence[ToxicEntry]) -> None:
        self.connection = connection
        self._source = source
        self._sink = sink
        self._outlet = Outlet(sink)
        self._stages: list[Stage] = []
        self._has_ended = self._is_stopped = False
        self._loop = asyncio.get_running_loop()
        source.outgoing = sink.incoming = self
        for entry in toxics:
            self._append(entry)
        for stage in self._stages:
            stage.start()

    def _append(self, entry: ToxicEntry) -> Stage:
        pipe = Pipe(entry.toxic.buffer, self.pause_or_resume)
        if self._stages:
            self._stages[-1].stub.sink = pipe
        rng = self.connection.rng
        stage = Stage(entry, Stub(pipe, self._outlet, rng), rng.random())
        self._stages.append(stage)
        return stage

    def feed(self, data: bytes) -> None:
        if self._has_ended or self._sink.transport.is_closing():
            return
        if not self._stages:
            self._sink.transport.write(data)
            return
        first = self._stages[0].stub.source
        now = self._loop.time()
        for offset in range(0, len(data), CHUNK):
            first.push(Chunk(data[offset : offset + CHUNK], now))
        if first.is_full:
            self.pause_or_resume()

    def end(self) -> None:
        """Signals the end of the source's stream. Idempotent."""
        if self._has_ended:
            return
        self._has_ended = True
        if self._stages:
            self._stages[0].stub.source.push(None)
        else:
            self._outlet.push(None)

    def pause_or_resume(self) -> None:
        """Applies backpressure: the source is read only while there is room and the stream has not ended."""
        if self._sink.writable:
            self._outlet.wake()
        is_full = self._stages[0].stub.source.is_full if self._stages else not self._sink.writable
        if is_full or self._has_ended:
            self._source.transport.pause_reading()
        else:
            self._source.transport.resume_reading()

    async def add(self, entry: ToxicEntry) -> None:
        """Appends a stage for a toxic, unless the pipeline was created after the toxic and already has one."""
        if self._index_of(entry) is not None:
            return
        last = self._stages[-1] if self._stages else None
        if last is not None:
            await last.interrupt()
        stage = self._append(entry)
        if self._has_ended if last is None else last.has_ended:
            stage.stub.source.push(None)
        elif last is not None:
            self._start(last)
        self._start(stage)
        self.pause_or_resume()

    async def update(self, entry: ToxicEntry) -> None:
        index = self._index_of(entry)
        if index is not None and not self._stages[index].has_ended:
            await self._stages[index].interrupt()
            self._start(self._stages[index])

    async def remove(self, entry: ToxicEntry) -> None:
        """Removes a toxic's stage. Chunks queued for it go straight to the next stage."""
        index = self._index_of(entry)
        if index is None:
            return
        stage = self._stages[index]
        previous = self._stages[index - 1] if index else None
        await stage.interrupt()
        if entry.toxic.closes_when_removed and not stage.has_ended:
            stage.stub.sink.push(None)
        if entry.toxic.closes_when_removed or stage.has_ended:
            self._has_ended = True  # data from earlier stages no longer passes
            del self._stages[index]
            return
        if previous is not None:
            await previous.interrupt()
            previous.stub.sink = stage.stub.sink
        stage.stub.source.flush(stage.stub.sink)
        del self._stages[index]
        if previous is not None and not previous.has_ended:
            self._start(previous)
        self.pause_or_resume()

    def _index_of(self, entry: ToxicEntry) -> int | None:
        return next((index for index, stage in enumerate(self._stages) if stage.placed is entry), None)

    def _start(self, stage: Stage) -> None:
        if not self._is_stopped:
            if self.connection.reroll:
                stage.roll = self.connection.rng.random()
            stage.start()

    def stop(self) -> None:
        """Cancels all stages. Called once both sockets are closed."""
        self._is_stopped = True
        for stage in self._stages:
            stage.task.cancel()


class Connection:
    """A client's socket and the socket to the upstream. `on_closed` is called when both are closed.

    With `reroll`, toxicity is evaluated again whenever a toxic is updated or a neighbouring one is added or removed, as
    in the real server.
    """

    def __init__(
        self,
        client: Endpoint,
        upstream: Endpoint,
        toxics: Sequence[ToxicEntry],
        rng: random.Random,
        on_closed: Callable[[Connection], None],
        *,
        reroll: bool,
    ) -> None:
        self.rng = rng
        self.reroll = reroll
        self._on_closed = on_closed
        self._open = [client, upstream]
        if any(isinstance(entry.toxic, ResetPeer) for entry in toxics):
            for end in self._open:
                end.reset_when_closed()
        by_stream = {stream: [entry for entry in toxics if entry.direction == stream] for stream in STREAMS}
        self._pipelines = {
            "upstream": Pipeline(self, client, upstream, by_stream["upstream"]),
            "downstream": Pipeline(self, upstream, client, by_stream["downstream"]),
        }
        for pipeline in self._pipelines.values():
            pipeline.pause_or_resume()

    def pipeline(self, entry: ToxicEntry) -> Pipeline:
        return self._pipelines[entry.direction]

    def lost(self, end: Endpoint) -> None:
        self._open.remove(end)
        if not self._open:
            for pipeline in self._pipelines.values():
                pipeline.stop()
            self._on_closed(self)

    def abort(self) -> None:
        """Closes both sockets immediately and discards unsent data."""
        for end in self._open:
            end.transport.abort()
