"""Toxics in virtual time: the event loop jumps to the next timer, plus `late` seconds."""

import asyncio
import random  # noqa: TID251 - toxics take a Random
from collections.abc import Iterable

import pytest

from pytest_kcontroller.infra.toxiproxy.pipes import Chunk, Pipe
from pytest_kcontroller.infra.toxiproxy.toxics import (
    Bandwidth,
    Latency,
    LimitData,
    ResetPeer,
    Slicer,
    SlowClose,
    Stub,
    Timeout,
    Toxic,
)
from tests.unit.infra.virtual_time import run_in_virtual_time

MANY = 1_000_000


class Recorder:
    """An unbounded sink that records each chunk with its arrival time."""

    def __init__(self) -> None:
        self.got: list[tuple[float, bytes | None]] = []

    async def put(self, chunk: Chunk | None) -> None:
        self.push(chunk)

    def push(self, chunk: Chunk | None) -> None:
        now = asyncio.get_running_loop().time()
        self.got.append((round(now, 6), None if chunk is None else chunk.data))


def run_toxic(
    toxic: Toxic, chunks: Iterable[Chunk | None], *, late: float = 0.0, seed: int = 0
) -> list[tuple[float, bytes | None]]:
    """Runs a toxic to the end and returns its output."""
    sink = Recorder()

    async def scenario() -> None:
        source = Pipe(MANY)
        for chunk in chunks:
            source.push(chunk)
        await toxic.run(Stub(source, sink, random.Random(seed)))

    run_in_virtual_time(scenario(), late)
    return sink.got


@pytest.mark.slow
@pytest.mark.parametrize("rate", [1_000, 20_000, 100_000])
@pytest.mark.parametrize("late", [0.0, 0.001, 0.004])
def test_bandwidth_makes_up_for_overlong_sleeps(rate: int, late: float) -> None:
    size = 32 * 1024
    count = rate * 2000 // size
    got = run_toxic(Bandwidth(rate), [Chunk(bytes(size), 0.0)] * count + [None], late=late)
    assert got[-1][0] == pytest.approx(count * size / (rate * 1000), abs=late + size / (rate * 1000))


def test_bandwidth_does_not_burst_after_idling() -> None:
    times: list[float] = []

    async def scenario() -> None:
        source, sink = Pipe(MANY), Recorder()
        loop = asyncio.get_running_loop()
        task = asyncio.ensure_future(Bandwidth(10).run(Stub(source, sink, random.Random(0))))
        for _ in range(2):
            await asyncio.sleep(5)
            for _ in range(2):
                source.push(Chunk(bytes(500), loop.time()))
        source.push(None)
        await task
        times.extend(at for at, _ in sink.got)

    run_in_virtual_time(scenario())
    assert times == [5.05, 5.1, 10.05, 10.1, 10.1]


def test_a_large_chunk_is_passed_in_steps_of_100_ms() -> None:
    got = run_toxic(Bandwidth(1), [Chunk(bytes(250), 0.0), None])
    assert [(at, data and len(data)) for at, data in got] == [(0.1, 100), (0.2, 100), (0.25, 50), (0.25, None)]


def test_latency_counts_from_the_read_and_jitter_stays_in_bounds() -> None:
    assert run_toxic(Latency(300), [Chunk(b"a", 0.0), Chunk(b"b", 0.1), None]) == [
        (0.3, b"a"),
        (0.4, b"b"),
        (0.4, None),
    ]
    delays = [run_toxic(Latency(300, 100), [Chunk(b"a", 0.0), None], seed=seed)[0][0] for seed in range(50)]
    assert 0.2 <= min(delays) < 0.23 and 0.37 < max(delays) < 0.4
    for settings in ((-300, 0), (0, -5)):
        assert run_toxic(Latency(*settings), [Chunk(b"a", 0.0), None]) == [(0.0, b"a"), (0.0, None)]


def test_latencies_add_up_but_overlap_an_earlier_bandwidth_delay() -> None:
    sink = Recorder()

    async def scenario() -> None:
        pipes = [Pipe(MANY) for _ in range(4)]
        toxics = [Bandwidth(10), Latency(200), Latency(50)]
        stubs = [Stub(pipes[0], pipes[1], random.Random(0)), Stub(pipes[1], pipes[2], random.Random(0))]
        stubs.append(Stub(pipes[2], sink, random.Random(0)))
        pipes[0].push(Chunk(bytes(1000), 0.0))  # 0.1 s
        pipes[0].push(None)
        await asyncio.gather(*(toxic.run(stub) for toxic, stub in zip(toxics, stubs, strict=True)))

    run_in_virtual_time(scenario())
    assert [at for at, _ in sink.got] == [0.25, 0.25]


def test_timeout_restarts_with_each_chunk() -> None:
    ended: list[float] = []

    async def scenario() -> None:
        source, sink = Pipe(MANY), Recorder()
        task = asyncio.ensure_future(Timeout(500).run(Stub(source, sink, random.Random(0))))
        for _ in range(5):
            await asyncio.sleep(0.4)
            source.push(Chunk(b"lost", 0.0))
        await task
        ended.extend(at for at, chunk in sink.got if chunk is None)
        assert len(sink.got) == 1

    run_in_virtual_time(scenario())
    assert ended == [2.5]


def test_each_toxic_ends_the_stream_at_the_right_time() -> None:
    data = [Chunk(b"abc", 0.0), Chunk(b"def", 0.0), None]
    assert run_toxic(SlowClose(300), data)[-1] == (0.3, None)
    assert run_toxic(ResetPeer(200), data) == [(0.2, None)]
    assert run_toxic(LimitData(4), data) == [(0.0, b"abc"), (0.0, b"d"), (0.0, None)]
    assert run_toxic(LimitData(3), data) == [(0.0, b"abc"), (0.0, None)]
    assert run_toxic(LimitData(0), data) == [(0.0, None)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("average", "variation"), [(1000, 1000), (64, 64), (100, 0), (0, 1), (5, -1), (10, 11), (999, 1000)]
)
def test_slicer_passes_all_bytes_in_bounded_nonempty_parts(average: int, variation: int) -> None:
    data = random.Random(7).randbytes(5000)
    for seed in range(10):
        parts = [part for _, part in run_toxic(Slicer(average, variation), [Chunk(data, 0.0), None], seed=seed)]
        assert parts.pop() is None
        assert b"".join(part for part in parts if part) == data
        assert all(part and len(part) <= average + variation for part in parts)


def test_a_slicer_waits_after_each_part() -> None:
    got = run_toxic(Slicer(100, 0, 1000), [Chunk(bytes(400), 0.0), None])
    assert [at for at, _ in got] == [0.0, 0.001, 0.002, 0.003, 0.004]


@pytest.mark.parametrize(
    ("toxic", "given", "after_s", "out", "back"),
    [
        (Latency(1000), [b"a", b"b"], 0.5, [b"a"], [b"b"]),
        (Bandwidth(1), [bytes(250), b"b"], 0.15, [bytes(100)], [bytes(150), b"b"]),
        (Bandwidth(0), [b"a", b"b"], 0.5, [], [b"a", b"b"]),
        (Slicer(1, 0, 10_000), [b"abcd", b"e"], 0.015, [b"a", b"b"], [b"cd", b"e"]),
        (ResetPeer(1000), [b"a", b"b"], 0.5, [], [b"a", b"b"]),
        (SlowClose(1000), [b"a", None], 0.5, [b"a"], [None]),
        (Timeout(0), [b"a", b"b"], 0.5, [], []),
        (LimitData(3), [b"a", b"b"], 0.5, [b"a", b"b"], []),
    ],
    ids=lambda value: type(value).__name__ if isinstance(value, Toxic) else "",
)
def test_cancelled_toxic_forwards_or_requeues_its_chunk(
    toxic: Toxic, given: list[bytes | None], after_s: float, out: list[bytes], back: list[bytes | None]
) -> None:
    sink, rest = Recorder(), Recorder()

    async def scenario() -> None:
        source = Pipe(MANY)
        for data in given:
            source.push(None if data is None else Chunk(data, 0.0))
        task = asyncio.ensure_future(toxic.run(Stub(source, sink, random.Random(0))))
        await asyncio.sleep(after_s)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        source.flush(rest)

    run_in_virtual_time(scenario())
    assert [data for _, data in sink.got] == out
    assert [data for _, data in rest.got] == back
