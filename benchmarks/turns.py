"""Measures event loop latency while the controller handles events with many partitions.

    python benchmarks/turns.py [--partitions 10000 100000 200000] [--against REV] [--json]

A turn is one event loop callback, during which the node handles no ping or timer. Its length is the CPU time of the loop's
thread, including garbage collection.

The cluster is the one in controller.py: the real controller and store on an in-memory session. Here each ZooKeeper response
arrives in its own turn, as with kazoo, and real broker handlers process each request to broker 1. The fake ZooKeeper
and the other brokers are not counted.

`wait` is the longest wait of a ready task, such as a ping: all turns of one loop iteration. `AlterPartition` is the response
time of a request sent at the start of the event; as in Kafka, it queues behind that event. Both are the node's CPU time.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import json
import platform
import tempfile
import time
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import controller as controller_benchmark
from controller import BROKERS, NODE, Bench, CountingChannels, _response_to
from memory_session import MemorySession
from phases import Phases, additions_s
from revisions import measured_in, worktree

from pytest_kcontroller.broker.handlers import handlers_of
from pytest_kcontroller.broker.state import BrokerState
from pytest_kcontroller.controller.controller import Controller
from pytest_kcontroller.node import process as node_process
from pytest_kcontroller.wire.codec import decode, encode
from pytest_kcontroller.wire.messages import APIS, AlterPartitionRequest, ControlledShutdownRequest
from pytest_kcontroller.zookeeper.session import WatchKind
from pytest_kcontroller.zookeeper.znodes import BROKER_IDS, broker_path

TARGET_MS = 50
YIELD_POINTS = ("sleep", "after", "__anext__")
"""Coroutines that only yield to the loop. A turn is attributed to their caller."""
IDLE_TURNS = 200
"""An event is finished after this many consecutive idle loop iterations."""


class TurnTimer:
    """Times every event loop callback and garbage collection, from its creation onwards."""

    def __init__(self) -> None:
        self.longest: list[tuple[float, float, str]] = []
        """The five longest turns: CPU seconds, garbage collection seconds among them, and the code that ran."""
        self.turns, self.cpu_s, self.pause_s = 0, 0.0, 0.0
        self._run = asyncio.events.Handle._run  # type: ignore[attr-defined]
        self._started = self._collected = 0.0
        asyncio.events.Handle._run = lambda handle: self._measure(handle)  # type: ignore[attr-defined]
        gc.callbacks.append(self._collect)

    def start(self) -> None:
        self.longest, self.turns, self.cpu_s, self.pause_s = [], 0, 0.0, 0.0

    def _measure(self, handle: Any) -> None:
        what = _owner(handle)
        self._collected, started = 0.0, time.thread_time()
        self._run(handle)
        elapsed = time.thread_time() - started
        if what is not None:
            self.turns, self.cpu_s = self.turns + 1, self.cpu_s + elapsed
            if not self.longest or elapsed > self.longest[-1][0] or len(self.longest) < 5:
                self.longest = sorted([*self.longest, (elapsed, self._collected, what)], reverse=True)[:5]

    def _collect(self, phase: str, info: Mapping[str, int]) -> None:
        now = time.thread_time()
        if phase == "start":
            self._started = now
        else:
            self._collected += now - self._started
            self.pause_s = max(self.pause_s, now - self._started)

    def results(self) -> dict[str, Any]:
        return {
            "longest_ms": self.longest[0][0] * 1000,
            "what": self.longest[0][2],
            "five": [
                [round(elapsed * 1000, 1), round(collected * 1000, 1), what]
                for elapsed, collected, what in self.longest
            ],
            "turns": self.turns,
            "cpu_s": self.cpu_s,
            "gc_ms": self.pause_s * 1000,
        }


def _owner(handle: Any) -> str | None:
    """Returns the name of the code that a callback runs, or None if it is not part of the node."""
    callback = handle._callback
    receiver = getattr(callback, "__self__", None)
    if isinstance(receiver, DeferredSession | OtherBrokers):
        return None
    if not isinstance(receiver, asyncio.Task):
        return str(getattr(callback, "__qualname__", callback))
    coroutine: Any = receiver.get_coro()
    if coroutine.__name__ == "with_node_gc":
        return None
    while getattr(inner := coroutine.cr_await, "cr_code", None) is not None and inner.__name__ not in YIELD_POINTS:
        coroutine = inner
    line = "" if coroutine.cr_frame is None else f":{coroutine.cr_frame.f_lineno}"
    return f"{coroutine.__qualname__}{line}"


class DeferredSession(MemorySession):
    """Completes each request in its own turn, in order. These turns are not counted."""

    def submit(self, request: Any) -> asyncio.Future[object]:
        loop = asyncio.get_running_loop()
        future: asyncio.Future[object] = loop.create_future()
        loop.call_soon(self._complete, request, future)
        return future

    def _complete(self, request: Any, future: asyncio.Future[object]) -> None:
        done = super().submit(request)
        if (error := done.exception()) is not None:
            future.set_exception(error)
        else:
            future.set_result(done.result())


class OtherBrokers:
    """All brokers except broker 1. They respond with success, in turns that are not counted."""

    def __init__(self, receive: Callable[[int, Any, bytes], None]) -> None:
        self._receive = receive

    def respond(self, broker: int, request: Any, version: int) -> None:
        payload = encode(_response_to(request), version)
        asyncio.get_running_loop().call_soon(self._receive, broker, request, payload)


class DeferredChannels(CountingChannels):
    """Handles each request and response in a separate turn. Requests to broker 1 go through the real handlers."""

    def __init__(
        self, phases: Phases, on_response: Callable[[int, Any, Any], None], record: Callable[[Any], None]
    ) -> None:
        super().__init__(phases, on_response)
        self._on_response = on_response
        self._others = OtherBrokers(self._receive)
        self._state = BrokerState(NODE, record, lambda _: None)
        self._handlers = handlers_of(self._state)
        self.in_flight = 0
        self.tasks: list[asyncio.Task[None]] = []
        self._last: dict[int, asyncio.Task[None]] = {}

    @property
    def unanswered(self) -> int:
        return self.in_flight

    def send(self, broker: int, request: Any) -> None:
        if broker in self._brokers:
            self.in_flight += 1
            self.requests += 1
            before = self._last.get(broker)
            self._last[broker] = asyncio.get_running_loop().create_task(self._send(before, broker, request))

    async def _send(self, before: asyncio.Task[None] | None, broker: int, request: Any) -> None:
        if before is not None:
            await before
        version = APIS[request.API_KEY].max_version
        body = encode(request, version)
        self.sent_bytes += len(body)
        await asyncio.sleep(0)
        if broker == NODE:
            await self._serve(request, body, version)
        else:
            asyncio.get_running_loop().call_soon(self._others.respond, broker, request, version)

    async def _serve(self, request: Any, body: bytes, version: int) -> None:
        """Handles a request in one turn, like wire.server.serve."""
        self._state.broker_epoch = request.broker_epoch
        response = await self._handlers[request.API_KEY](decode(type(request), body, version))
        asyncio.get_running_loop().call_soon(self._receive, NODE, request, encode(response, version))

    def _receive(self, broker: int, request: Any, payload: bytes) -> None:
        api = APIS[request.API_KEY]
        response = decode(api.response, payload, api.max_version)
        self.in_flight -= 1
        self._on_response(broker, request, response)


class DeferredBench(Bench):
    """The cluster of controller.py, with asynchronous responses."""

    def __init__(self, phases: Phases, partitions: int, history: Path) -> None:
        super().__init__(phases, partitions, history)
        self.session = DeferredSession(self.tree, phases)
        self.store = controller_benchmark.Store(self.session)

    def _make_channels(self, on_response: Callable[[int, Any, Any], None]) -> DeferredChannels:
        record = controller_benchmark.BenchmarkRuntime(self.phases, self._history.with_name("broker-1.jsonl")).record
        self.channels = channels = DeferredChannels(self.phases, on_response, record)
        return channels

    async def measure_event(self, timer: TurnTimer, begin: Callable[[], Any]) -> dict[str, Any]:
        timer.start()
        begin()
        await asyncio.sleep(0)
        alter = asyncio.create_task(self._alter_partition(timer))
        idle, wait_s = 0, 0.0
        while idle < IDLE_TURNS:
            idle = idle + 1 if not self.controller.pending else 0
            before_s = timer.cpu_s
            await asyncio.sleep(0)
            wait_s = max(wait_s, timer.cpu_s - before_s)
        if self.consumer is not None and self.consumer.done():
            self.consumer.result()  # raises the consumer's exception
        return {**timer.results(), "wait_ms": wait_s * 1000, "alter_partition_s": await alter}

    async def _alter_partition(self, timer: TurnTimer) -> float:
        """Returns the CPU seconds until the response. The stale broker epoch is rejected, so nothing is written."""
        request = AlterPartitionRequest(broker_id=NODE, broker_epoch=0, topics=[])
        await send_request(self.controller, request)
        return timer.cpu_s


async def send_request(controller: Controller, request: Any) -> Any:
    return await controller.handlers()[request.API_KEY](request)


async def measure_turns(timer: TurnTimer, partitions: int) -> dict[str, dict[str, Any]]:
    phases = Phases()
    tasks: list[asyncio.Task[Any]] = []
    results: dict[str, dict[str, Any]] = {}
    with tempfile.TemporaryDirectory() as directory:
        for row in ("broker failure", "controlled shutdown"):
            bench = DeferredBench(phases, partitions, Path(directory) / "node-1.jsonl")
            gc.collect()
            gc.freeze()  # in production the tree is in ZooKeeper, so do not scan it
            bench.consumer = asyncio.create_task(bench.controller.run())
            elected = bench.controller.on_new_session
            electing = partial(elected, bench.store, 1)
            results["failover"] = await bench.measure_event(timer, partial(_start, electing, tasks))
            assert bench.controller.phase == "active"
            results[row] = await bench.measure_event(timer, partial(_begin, bench, row, tasks))
            controller_benchmark._assert_broker_removed(bench, BROKERS)
            bench.consumer.cancel()
            await asyncio.gather(bench.consumer, *tasks, return_exceptions=True)
            tasks.clear()
            gc.unfreeze()
    return results


async def with_node_gc[T](work: Coroutine[Any, Any, T]) -> T:
    """Runs `work` with the garbage collector configured as in this revision's nodes."""
    if (collect := getattr(node_process, "collect_garbage", None)) is None:
        gc.set_threshold(*getattr(node_process, "GARBAGE", gc.get_threshold()))
        return await work
    collecting = asyncio.create_task(collect())
    try:
        return await work
    finally:
        collecting.cancel()


def _start(work: Callable[[], Coroutine[Any, Any, Any]], tasks: list[asyncio.Task[Any]]) -> None:
    tasks.append(asyncio.create_task(work()))


def _begin(bench: Bench, row: str, tasks: list[asyncio.Task[Any]]) -> None:
    if row == "broker failure":
        bench.tree.delete(broker_path(BROKERS))
        bench.notify(WatchKind.CHILDREN, BROKER_IDS)
    else:
        request = ControlledShutdownRequest(broker_id=BROKERS, broker_epoch=-1)
        _start(partial(send_request, bench.controller, request), tasks)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--partitions", type=int, nargs="+", metavar="N")
    parser.add_argument("--against", metavar="REV", help="also measure this revision of the repository")
    parser.add_argument("--json", action="store_true", help="print JSON instead of tables")
    args = parser.parse_args()
    counts, timer, speed = args.partitions or [10_000, 100_000, 200_000], TurnTimer(), additions_s()
    results: dict[str, Any] = {
        "now": {str(count): asyncio.run(with_node_gc(measure_turns(timer, count))) for count in counts}
    }
    if args.against:
        with worktree(args.against) as tree:
            results["before"] = measured_in(tree, __file__, "--partitions", *map(str, counts))["now"]
    if args.json:
        print(json.dumps(results))
        return
    print(
        f"Python {platform.python_version()}; ten million additions took {speed:.2f} CPU seconds; target {TARGET_MS} ms"
    )
    columns = ("longest", "gc", "wait", "AlterPartition", "turns", "CPU")
    print(f"{'':<40}" + "".join(f"{column:>16}" for column in columns) + "  longest turn in")
    for when, tables in results.items():
        for count, rows in tables.items():
            for row, one in rows.items():
                cells = [f"{one[name]:.0f} ms" for name in ("longest_ms", "gc_ms", "wait_ms")]
                cells += [f"{one['alter_partition_s']:.1f} s", f"{one['turns']:,}", f"{one['cpu_s']:.1f} s"]
                name = f"{when:<8}{int(count):>9,}  {row}"
                print(f"{name:<40}" + "".join(f"{cell:>16}" for cell in cells) + f"  {one['what']}")


if __name__ == "__main__":
    main()
