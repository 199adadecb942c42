"""Starts the cluster of `kcontroller up`, prints its addresses, and reports node exits and controller changes."""

import asyncio
import signal
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.backends import Backend
from kcontroller_chaos.backends.process import ProcessRun
from kcontroller_chaos.backends.run import Run, perform
from pytest_kcontroller.cli.output.json_output import print_json_line
from pytest_kcontroller.cli.output.text import columns, labelled
from pytest_kcontroller.cluster.admin.session import open_session
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import REPORTS, ZNODES
from pytest_kcontroller.cluster.real.cluster import RealCluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.server import any_responds
from pytest_kcontroller.model.cluster import Broker
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.real import RealClock, RunStart
from pytest_kcontroller.utils.wording import pluralize
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.session import (
    ConnectionLossError,
    Exists,
    SessionEvent,
    SessionExpiredError,
    SessionState,
    StateEvent,
    ZkSession,
)
from pytest_kcontroller.zookeeper.znodes import CONTROLLER

WAIT_S = 30.0
SESSION_MS = 60_000


Emit = Callable[..., None]
"""Takes a line of text, the event's name, and the event's JSON fields as keywords."""


@dataclass(frozen=True, slots=True)
class Topic:
    name: str
    partitions: int
    replicas: int


@dataclass(frozen=True, slots=True)
class Exit:
    node: int
    status: int


def event_printer(*, as_json: bool) -> Emit:
    """Returns a function that prints events as text or JSON lines, timed from the `up` event."""
    clock = RealClock(RunStart.now())
    up_at_us: list[int] = []

    def emit(text: str, event: str, **fields: object) -> None:
        if event == "up":
            up_at_us.append(clock.now_us())
        elapsed_s = (clock.now_us() - up_at_us[0]) / 1e6 if up_at_us else 0.0
        if as_json:
            print_json_line({"event": event, "time_s": round(elapsed_s, 3), **fields})
        else:
            print(text if event in ("up", "stopped") else f"[{elapsed_s:8.1f} s] {text}", flush=True)

    return emit


class Watcher:
    """Queues node exits and the events of the command's own ZooKeeper session."""

    def __init__(self) -> None:
        self.events: asyncio.Queue[SessionEvent | Exit] = asyncio.Queue()
        self.states: asyncio.Queue[SessionState] = asyncio.Queue()

    def on_exit(self, node: int, status: int) -> None:
        self.events.put_nowait(Exit(node, status))

    def on_session_event(self, event: SessionEvent) -> None:
        self.events.put_nowait(event)
        if isinstance(event, StateEvent):
            self.states.put_nowait(event.state)


async def run_cluster(
    backend: Backend, settings: ClusterSettings, directory: Path, topics: list[Topic], emit: Emit
) -> None:
    """Runs the cluster until cancelled. Raises StartError, or EnvironmentFailure if ZooKeeper exits."""
    coordinator = "a KRaft controller" if backend.runs_kraft(settings.kafka_release) else "ZooKeeper"
    print(f"starting {coordinator} and {pluralize(len(settings.all_ids), 'node')} ...", flush=True)
    watcher = Watcher()
    run = backend.load().new_run(settings, directory)
    assert isinstance(run, ProcessRun)
    run.on_exit = watcher.on_exit

    async def scenario(_: Run) -> None:
        serve = _serve if run.cluster.has(ZNODES) else _serve_kraft
        await run.cluster.unless_failed(serve(run.cluster, watcher, topics, emit))

    try:
        await perform(run, scenario)
    finally:
        run.close()


async def _serve(cluster: RealCluster, watcher: Watcher, topics: list[Topic], emit: Emit) -> None:
    servers = cluster.host.zookeeper.connect_string
    connector = KazooConnector(servers, timeout_ms=SESSION_MS)
    async with Nursery() as tasks:
        tasks.start(_check_zookeeper(cluster, watcher), name="guard")
        session = await open_session(connector, servers, watcher.on_session_event)
        await _come_up(cluster, topics, emit)
        while True:
            try:
                await _watch(cluster, session, watcher, emit)
            finally:
                await session.close()
            session = await open_session(connector, servers, watcher.on_session_event)


async def _serve_kraft(cluster: RealCluster, watcher: Watcher, topics: list[Topic], emit: Emit) -> None:
    await _come_up(cluster, topics, emit)
    while isinstance(event := await watcher.events.get(), Exit):
        _emit_exit(cluster, event, emit)


async def _come_up(cluster: RealCluster, topics: list[Topic], emit: Emit) -> None:
    for topic in topics:
        rejection = await cluster.create_topic(
            topic.name, partitions=topic.partitions, replication_factor=topic.replicas
        )
        if rejection is not None:
            print(f"{rejection.describe()}; used the striped strategy instead", flush=True)
    await cluster.wait_until_converged(timeout_s=scaled(WAIT_S))
    await _emit_up(cluster, topics, emit)


async def _check_zookeeper(cluster: RealCluster, watcher: Watcher) -> None:
    """Raises EnvironmentFailure if the connection is lost and ZooKeeper is running but unresponsive."""
    while True:
        state = await watcher.states.get()
        if state == SessionState.SUSPENDED and not await any_responds(cluster.host.zookeeper.addresses):
            log = cluster.directory / "logs" / "zookeeper.log"
            raise EnvironmentFailure("ZooKeeper is not responding; was its process suspended?", where=str(log))


async def _emit_up(cluster: RealCluster, topics: list[Topic], emit: Emit) -> None:
    tree = await cluster.tree()
    brokers = sorted(tree.brokers.items())
    nodes = [
        {
            "node": n,
            "address": _address(cluster, b),
            "pid": cluster.process(n).pid,
            **({"rack": b.rack} if b.rack else {}),
            **({"only_controls": True} if n in cluster.controllers else {}),
        }
        for n, b in brokers
    ]
    emit(
        "\n".join(_overview(cluster, tree, topics)),
        "up",
        bootstrap_servers=_bootstrap_servers(cluster, tree),
        **({"zookeeper": cluster.host.zookeeper.connect_string} if cluster.has(ZNODES) else {}),
        **_security_fields(cluster, tree),
        session_timeout_ms=_negotiated_timeout_ms(cluster),
        logs=str(cluster.directory / "logs"),
        topics=[{"name": t.name, "partitions": t.partitions, "replication_factor": t.replicas} for t in topics],
        nodes=nodes,
        controller=tree.controller,
        epoch=tree.epoch,
    )


def _security_fields(cluster: RealCluster, tree: Tree) -> dict[str, Any]:
    if not cluster.settings.is_secure:
        return {}
    servers = ",".join(_bootstrap_servers(cluster, tree))
    directory = cluster.security.write_client_files(servers)
    return {
        "client_config": cluster.security.client_config(servers, "confluent-kafka"),
        "client_files": sorted(map(str, directory.glob("*.properties"))),
    }


def _negotiated_timeout_ms(cluster: RealCluster) -> int:
    session = cluster.session(cluster.nodes[0])
    return cluster.session_timeout_ms if session is None else session.timeout_ms


def _address(cluster: RealCluster, broker: Broker) -> str:
    """An Apache Kafka broker registers a host name that only its peers resolve, so this is its address for clients."""
    return str(broker.address if cluster.has(REPORTS) else cluster.links.client_address(broker.id))


def _bootstrap_servers(cluster: RealCluster, tree: Tree) -> list[str]:
    return [str(cluster.links.client_address(node)) for node in sorted(tree.brokers) if node not in cluster.controllers]


def _overview(cluster: RealCluster, tree: Tree, topics: list[Topic]) -> list[str]:
    fields = [
        ("bootstrap servers", ",".join(_bootstrap_servers(cluster, tree))),
        *([("ZooKeeper", cluster.host.zookeeper.connect_string)] if cluster.has(ZNODES) else []),
        ("session timeout", f"{_negotiated_timeout_ms(cluster)} ms"),
        ("logs", str(cluster.directory / "logs")),
    ]
    if security := _security_fields(cluster, tree):
        fields += [(name, value) for name, value in security["client_config"].items() if name != "bootstrap.servers"]
        fields += [("client settings", file) for file in security["client_files"]]
    if topics:
        fields.append(("topics", ", ".join(f"{t.name} ({t.partitions} x {t.replicas})" for t in topics)))
    rows = [
        (
            f"node {node}, only controls" if node in cluster.controllers else f"node {node}",
            _address(cluster, broker),
            f"pid {cluster.process(node).pid}",
            *([f"rack {broker.rack}" if broker.rack else "no rack"] if cluster.racks else []),
            f"controller, epoch {tree.epoch}" if node == tree.controller else "",
        )
        for node, broker in sorted(tree.brokers.items())
    ]
    candidates = [node for node in cluster.controllers or cluster.nodes if node in cluster.all_running]
    if tree.controller in candidates and len(candidates) > 1:
        fields.append(
            ("try", f"kill -9 {cluster.process(tree.controller).pid}   (the controller: another node takes over)")
        )
    return [
        f"{pluralize(len(tree.brokers), 'node is', 'nodes are')} up; Ctrl-C stops everything",
        *labelled(fields, indent="  "),
        *columns(rows, indent="  "),
    ]


async def _watch(cluster: RealCluster, session: ZkSession, watcher: Watcher, emit: Emit) -> None:
    """Reports controller changes and node exits until the session expires."""
    previous = await _read_controller(cluster, session)
    while True:
        match await watcher.events.get():
            case Exit() as exited:
                _emit_exit(cluster, exited, emit)
                continue
            case StateEvent(SessionState.SUSPENDED):
                continue
        try:
            current = await _read_controller(cluster, session)
        except ConnectionLossError:
            continue  # read again after reconnecting
        except SessionExpiredError:
            return
        if current != previous:
            controller, epoch = current
            message = "no controller" if controller is None else f"controller: node {controller}, epoch {epoch}"
            emit(message, "controller", controller=controller, epoch=epoch)
            previous = current


def _emit_exit(cluster: RealCluster, exited: Exit, emit: Emit) -> None:
    node = exited.node
    running = ", ".join(map(str, cluster.all_running)) or "none"
    log = cluster.process(node).log
    message = f"node {node} {_describe_exit(exited.status)}; running nodes: {running}; log: {log}"
    emit(message, "exit", node=node, exit_status=exited.status, running=list(cluster.all_running), log=str(log))


async def _read_controller(cluster: RealCluster, session: ZkSession) -> tuple[int | None, int]:
    """Sets a watch on /controller, then returns the controller's id and epoch."""
    await session.submit(Exists(CONTROLLER, watch=True))
    tree = await cluster.tree()
    return tree.controller, tree.epoch


def _describe_exit(status: int) -> str:
    return f"was killed by {signal.Signals(-status).name}" if status < 0 else f"exited with status {status}"
