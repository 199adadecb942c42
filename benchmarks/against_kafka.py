"""Compares the built-in controller with Apache Kafka's, timed from outside with the same stub brokers.

    python benchmarks/against_kafka.py [--release 3.9.1] [--topics 2000] [--partitions 50] [--replication 2] [--json]

Stub brokers register, respond to each request with success, and record its arrival time. They decode nothing, so the times
are the controller's. A measurement starts with a ZooKeeper change or a request, and ends with the last resulting controller
request or the response. The following --quiet seconds without requests are not counted.

    first start         a controller finds topics without partition states, and creates all states
    failover            with a second node running, the first is killed and /controller is deleted
    controlled shutdown a stub that holds replicas of 2/5 of the partitions sends ControlledShutdown
    broker failure      another stub's session is closed

Kafka runs with the JVM options of its own scripts and a 3 GB heap. Releases come from the same place as for the
`kafka_release` fixture. The systems run in turn, each with a new ZooKeeper. Absolute times depend on the machine and its
load, so compare ratios within one run. A CPU speed check is printed for before and after each system.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import platform
import signal
import sys
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from phases import additions_s

from pytest_kcontroller.broker.registration import register
from pytest_kcontroller.errors import KControllerError
from pytest_kcontroller.infra.jvm.java import find_java
from pytest_kcontroller.infra.kafka.broker import BrokerSettings, KafkaBroker
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths, release_jars
from pytest_kcontroller.infra.supervision.directories import session_directory
from pytest_kcontroller.infra.supervision.processes import Supervised
from pytest_kcontroller.infra.zookeeper.embedded import EmbeddedZooKeeper
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, TopicState
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream
from pytest_kcontroller.runtime.real import RealClock, RunStart, SocketTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.codec import encode
from pytest_kcontroller.wire.frames import read_frame
from pytest_kcontroller.wire.headers import framed_response
from pytest_kcontroller.wire.messages import (
    APIS,
    ControlledShutdownRequest,
    LeaderAndIsrResponse,
    StopReplicaResponse,
    UpdateMetadataResponse,
)
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.session import Create, Delete, SessionEvent
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    CONTROLLER,
    TOPICS,
    broker_path,
    decode_broker,
    decode_controller,
    encode_topic,
    topic_path,
)

SESSION_MS = 60_000
"""Longer than either system can be busy, so that no session expires during a measurement."""
TIMEOUT_S = 600.0
FIRST_STUB = 101
RESPONSES = {4: LeaderAndIsrResponse(error_code=0), 5: StopReplicaResponse(error_code=0, partition_errors=[])}
RESPONSES |= {6: UpdateMetadataResponse(error_code=0)}
KAFKA_JVM_OPTIONS = ("-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.awt.headless=true")
ROWS = ("first start", "failover", "controlled shutdown", "broker failure", "failover, CPU", "memory, MB")


@dataclass
class Stub:
    """A broker that responds with success, and records the count, size and last arrival time of its requests."""

    id: int
    last_s: float = 0.0
    requests: int = 0
    size_bytes: int = 0
    store: Store | None = None
    epoch: int = 0

    async def start(self, zookeeper: str, clock: RealClock) -> None:
        listening = await SocketTransport().listen(Address("127.0.0.1", 0), self._serve)
        self.store = await open_store(zookeeper)
        await self.store.ensure_paths([BROKER_IDS])
        broker = Broker(id=self.id, address=listening.address)
        self.epoch = await register(self.store, self.store.session, broker, clock)

    async def _serve(self, stream: Stream) -> None:
        try:
            while True:
                payload = await read_frame(stream)
                self.last_s, self.requests, self.size_bytes = now_s(), self.requests + 1, self.size_bytes + len(payload)
                key, version = int.from_bytes(payload[:2], "big"), int.from_bytes(payload[2:4], "big")
                tagged = version >= APIS[key].flexible_from
                body = encode(RESPONSES[key], version)
                stream.write(framed_response(int.from_bytes(payload[4:8], "big"), body, tagged=tagged))
                await stream.drain()
        except ConnectionClosedError:
            return
        finally:
            stream.close()


@dataclass
class Bench:
    """One system under test, with its ZooKeeper and stubs. `start` starts the broker with a given id and returns its
    process.
    """

    options: argparse.Namespace
    zookeeper: EmbeddedZooKeeper
    directory: Path
    start: Callable[[Bench, int], Awaitable[Any]]
    stubs: list[Stub] = field(default_factory=list)
    store: Store | None = None

    @property
    def partitions(self) -> int:
        return int(self.options.topics * self.options.partitions)

    @property
    def admin(self) -> Store:
        assert self.store is not None
        return self.store

    async def prepare(self) -> None:
        self.store = await open_store(str(self.zookeeper.address))
        await self.admin.ensure_paths([TOPICS, BROKER_IDS])
        count, replication = self.options.stubs, self.options.replication
        ids = range(FIRST_STUB, FIRST_STUB + count)
        creates, number = [], 0
        for topic in range(self.options.topics):
            replicas = {}
            for partition in range(self.options.partitions):
                replicas[partition] = Assignment(tuple(ids[(number + step) % count] for step in range(replication)))
                number += 1
            name = f"t{topic:05d}"
            creates.append(Create(topic_path(name), encode_topic(TopicState(name=name, partitions=replicas))))
        for future in [self.admin.session.submit(create) for create in creates]:
            await future
        clock = RealClock(RunStart.now())
        self.stubs = [Stub(id_) for id_ in ids]
        for stub in self.stubs:
            await stub.start(str(self.zookeeper.address), clock)

    async def settle(self, started_s: float) -> float:
        """Waits for a quiet period, then returns the seconds from `started_s` to the last request."""
        while True:
            await asyncio.sleep(0.05)
            last_s, now = max(stub.last_s for stub in self.stubs), now_s()
            if last_s > started_s and now - last_s > self.options.quiet:
                return last_s - started_s
            if now - started_s > TIMEOUT_S:
                raise SystemExit(f"the controller did not finish within {TIMEOUT_S:g} s")

    async def until(self, condition: Callable[[], Awaitable[object]], what: str) -> None:
        started_s = now_s()
        while not await condition():
            await asyncio.sleep(0.1)
            if now_s() - started_s > TIMEOUT_S:
                raise SystemExit(f"timed out after {TIMEOUT_S:g} s waiting until {what}")

    async def znodes(self) -> int:
        lines = (await self.zookeeper.four_letter_word("mntr", 30.0)).splitlines()
        return next((int(line.split()[1]) for line in lines if line.startswith("zk_znode_count")), 0)

    async def controller(self) -> int | None:
        node = await self.admin.get(CONTROLLER)
        return None if node is None else decode_controller(node.data)

    # --- measurements

    async def first_start(self) -> tuple[float, Any]:
        before, started_s = await self.znodes(), now_s()
        first = await self.start(self, 0)
        # two znodes per partition, and `partitions` per topic
        expected = before + 2 * self.partitions + self.options.topics

        async def all_created() -> bool:
            return await self.znodes() >= expected

        await self.until(all_created, "every partition has a state")
        return await self.settle(started_s), first

    async def failover(self, first: Any) -> tuple[float, float, Any]:
        started_s = now_s()
        second = await self.start(self, 1)
        await self.settle(started_s)
        cpu_s = cpu_of(second.pid)
        await first.kill()
        started_s = now_s()
        await self.admin.session.submit(Delete(CONTROLLER))
        elapsed_s = await self.settle(started_s)
        assert await self.controller() == 1
        return elapsed_s, cpu_of(second.pid) - cpu_s, second

    async def controlled_shutdown(self) -> float:
        node = await self.admin.get(broker_path(1))
        assert node is not None
        client = RequestClient(SocketTransport(), decode_broker(1, node.data, node.stat.czxid).address)
        stub, started_s = self.stubs[0], now_s()
        request = ControlledShutdownRequest(broker_id=stub.id, broker_epoch=stub.epoch)
        response = await client.request(request, timeout_us=round(TIMEOUT_S * 1e6))
        elapsed_s = now_s() - started_s
        client.close()
        if response.error_code or response.remaining_partitions:
            raise SystemExit(f"controlled shutdown failed: error code {response.error_code}, or partitions remain")
        await self.settle(started_s)
        return elapsed_s

    async def broker_failure(self) -> float:
        store = self.stubs[1].store
        assert store is not None
        started_s = now_s()
        await store.session.close()
        return await self.settle(started_s)


async def start_kafka(bench: Bench, id_: int, jars: Path) -> KafkaBroker:
    settings = BrokerSettings(
        id=id_,
        version=bench.options.release,
        java=find_java(),
        classpath=f"{jars}/*",
        zookeeper=str(bench.zookeeper.address),
        directory=bench.directory / f"kafka-{id_}",
        heap="3g",
        jvm=KAFKA_JVM_OPTIONS,
        config={
            "zookeeper.session.timeout.ms": str(SESSION_MS),
            "controller.socket.timeout.ms": "120000",
            "auto.leader.rebalance.enable": "false",
        },
    )
    broker = KafkaBroker(settings, bench.directory / f"kafka-{id_}.log")
    await broker.start()
    return broker


async def start_builtin(bench: Bench, id_: int) -> Supervised:
    directory = bench.directory / f"node-{id_}"
    directory.mkdir()
    file = bench.directory / f"node-{id_}.json"
    NodeSettings(
        node_id=id_,
        zookeeper=str(bench.zookeeper.address),
        directory=str(directory),
        session_timeout_ms=SESSION_MS,
        config={"auto.leader.rebalance.enable": False},
    ).save(file)
    command = [sys.executable, "-m", "pytest_kcontroller.node", str(file)]
    node = await Supervised.start(f"node {id_}", command, log=bench.directory / f"node-{id_}.log", cwd=directory)

    async def registered() -> object:
        if node.returncode is not None:
            raise SystemExit((bench.directory / f"node-{id_}.log").read_text())
        return await bench.admin.exists(broker_path(id_))

    await bench.until(registered, f"node {id_} is registered")
    return node


async def measure(options: argparse.Namespace, system: str) -> dict[str, float]:
    """Returns seconds and MB, keyed by the names in ROWS."""
    with session_directory() as directory:
        log = directory / "zookeeper.log"
        start: Callable[[Bench, int], Awaitable[Any]] = start_builtin
        if system == "Kafka":
            start = partial(start_kafka, jars=await release_jars(options.release, KafkaJarPaths.of()))
        zookeeper = await EmbeddedZooKeeper.start(directory / "zookeeper", log=log, tick_ms=2000, heap="2g")
        bench, running = Bench(options, zookeeper, directory, start), list[Any]()
        try:
            await bench.prepare()
            results = dict[str, float]()
            results["first start"], first = await bench.first_start()
            running.append(first)
            results["failover"], results["failover, CPU"], second = await bench.failover(first)
            running.append(second)
            results["memory, MB"] = memory_of(second.pid)
            results["controlled shutdown"] = await bench.controlled_shutdown()
            results["broker failure"] = await bench.broker_failure()
            return results
        finally:
            for process in running:
                await process.kill()
            await zookeeper.stop()


async def open_store(zookeeper: str) -> Store:
    return await Store.open(KazooConnector(zookeeper, timeout_ms=SESSION_MS), _ignore)


def _ignore(store: Store, event: SessionEvent) -> None:
    """The benchmark needs no session events."""


def now_s() -> float:
    return asyncio.get_running_loop().time()


def cpu_of(pid: int | None) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_of(pid: int | None) -> float:
    """Returns the peak resident memory in MB."""
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM")) / 1024


def table(systems: Mapping[str, Mapping[str, float]]) -> str:
    names = [*("built-in" if name == "ours" else name for name in systems), "ratio"]
    lines = ["".join([f"{'':<22}", *(f"{name:>14}" for name in names)])]
    for row in ROWS:
        values = [results[row] for results in systems.values()]
        cells = [f"{value:.0f}" if row.startswith("memory") else f"{value:.1f}" for value in values]
        cells.append(f"{systems['ours'][row] / systems['Kafka'][row]:.2f}" if len(systems) == 2 else "")
        lines.append("".join([f"{row:<22}", *(f"{cell:>14}" for cell in cells)]))
    return "\n".join(lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--release", default="3.9.1")
    parser.add_argument("--topics", type=int, default=2000)
    parser.add_argument("--partitions", type=int, default=50)
    parser.add_argument("--replication", type=int, default=2)
    parser.add_argument("--stubs", type=int, default=5)
    parser.add_argument("--quiet", type=float, default=4.0)
    parser.add_argument(
        "--only", choices=("ours", "Kafka"), help="measure only the built-in controller (ours) or Kafka's"
    )
    parser.add_argument("--json", action="store_true")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    systems: dict[str, dict[str, float]] = {}
    speed = [additions_s()]
    for system in ("Kafka", "ours") if options.only is None else (options.only,):
        systems[system] = asyncio.run(measure(options, system))
        speed.append(additions_s())
    if options.json:
        print(json.dumps({"release": options.release, "additions_s": speed, **systems}, indent=2))
        return
    partitions = options.topics * options.partitions
    print(
        f"Kafka {options.release} and the built-in controller, {partitions:,} partitions in {options.topics:,} topics, "
        f"replication {options.replication}, {options.stubs} stub brokers; times in seconds\n"
    )
    print(table(systems))
    print(
        f"\nten million additions took {', '.join(f'{each:.2f}' for each in speed)} s; "
        f"load {os.getloadavg()[0]:.1f}; Python {platform.python_version()}"
    )


if __name__ == "__main__":
    try:
        main()
    except KControllerError as error:
        print(error, file=sys.stderr)
        sys.exit(error.exit_status)
