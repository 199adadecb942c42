"""`RealCluster` combines a host, which decides where nodes run, with a node kind, which decides what they are."""

import asyncio
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Self

from pytest_kcontroller.cluster.base import BaseCluster, ClusterSettings
from pytest_kcontroller.cluster.capabilities import BROKERS, DATA_LINKS, SIZED_DISKS, Clients, ZooKeeperBytes
from pytest_kcontroller.cluster.contract import CLIENT, CONTROL_PLANE, LinkState
from pytest_kcontroller.cluster.controllers import check_controllers
from pytest_kcontroller.cluster.hosts.base import Host, HostConfig
from pytest_kcontroller.cluster.hosts.local import LocalHost
from pytest_kcontroller.cluster.monitor import FailureMonitor
from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.cluster.nodes.base import NodeContext, NodeKind
from pytest_kcontroller.cluster.nodes.builtin import BuiltinNodes
from pytest_kcontroller.cluster.nodes.disks import NodeDisks
from pytest_kcontroller.cluster.nodes.program.kind import ProgramNodes
from pytest_kcontroller.cluster.nodes.supervised import KILL_S, SupervisedNode
from pytest_kcontroller.cluster.real.client_ports import ClientPorts
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.cleanup import stop_all
from pytest_kcontroller.infra.kafka.security import Security
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.kafka_config import InvalidSetting
from pytest_kcontroller.model.toxics import Toxic, cut_toxics, slow_toxics
from pytest_kcontroller.runtime.platforms import raise_macos_descriptor_limit, require_linux
from pytest_kcontroller.runtime.ports import Transport
from pytest_kcontroller.runtime.real import RunStart, SocketTransport


class RealCluster(BaseCluster):
    """The processes and links of a cluster. A subclass adds ZooKeeper or KRaft. Call `start` on that, and later `stop`."""

    def __init__(
        self,
        settings: ClusterSettings,
        directory: Path,
        host: Host,
        kind: type[NodeKind[Any]],
        run_start: RunStart,
        on_exit: Callable[[int, int], None],
        on_respawn: Callable[[int], None],
    ) -> None:
        super().__init__(settings, directory.resolve())  # nodes have their own working directories
        self.host = host
        self.monitor = FailureMonitor(self.directory / "logs", host.export_logs, self._disconnect)
        self._client_ports = ClientPorts(host, lambda node: self.has(BROKERS) and self._is_down(node))

        def exited(node: int, status: int) -> None:
            on_exit(node, status)
            if not self.monitor.stopping:
                self._client_ports.update_soon(node)

        context = NodeContext(self, host, self.monitor, run_start, exited, on_respawn, self._client_ports.update)
        self._kind: NodeKind[SupervisedNode] = kind(context)
        self._nodes = self._kind.nodes
        self.capabilities = self._kind.capabilities
        self._traits = self._kind.traits
        self._joining = asyncio.Lock()

    @classmethod
    async def start(
        cls,
        settings: ClusterSettings,
        directory: Path,
        *,
        host: Host | None = None,
        kind: type[NodeKind[Any]] | None = None,
        run_start: RunStart | None = None,
        on_exit: Callable[[int, int], None] = lambda node, status: None,
        on_respawn: Callable[[int], None] = lambda node: None,
        zookeeper_log: Path | None = None,
    ) -> Self:
        """Starts the infrastructure, then all nodes, and returns when every node is ready.

        `host` defaults to this machine. `kind` defaults to `settings.program` if it is set, and otherwise to built-in nodes.
        With `settings.controllers`, it must be Kafka's brokers, to which the controllers are added.
        `directory` receives `history/` and `logs/`. ZooKeeper writes its transaction log to `zookeeper_log`, so that the log
        survives if the run is killed. For the callbacks, see `NodeContext`.

        Raises NotOnThisBackend if the kind cannot run on the host, and StartError. Nothing is left running after an error or
        a cancellation.
        """
        kind = kind or (BuiltinNodes if settings.program is None else ProgramNodes)
        if settings.controllers:
            from pytest_kcontroller.cluster.nodes.kafka.controlled import ControlledKafkaNodes
            from pytest_kcontroller.cluster.nodes.kafka.nodes import KafkaNodes

            check_controllers(settings, on_kafka=issubclass(kind, KafkaNodes))
            kind = ControlledKafkaNodes
        if not issubclass(kind, BuiltinNodes):  # the evidence for their faults comes from /proc
            require_linux("a cluster whose nodes are not built-in", instead="")
        raise_macos_descriptor_limit()
        cluster = cls(settings, directory, host or LocalHost(), kind, run_start or RunStart.now(), on_exit, on_respawn)
        try:
            await cluster._start(zookeeper_log)
        except BaseException:
            await cluster.stop()
            raise
        return cluster

    async def _start(self, zookeeper_log: Path | None) -> None:
        host = self.host
        kind = self._kind
        for name in ("history", "logs"):
            (self.directory / name).mkdir(parents=True, exist_ok=True)
        await kind.prepare()
        await host.start(
            HostConfig(
                settings=self.settings,
                directory=self.directory,
                zookeeper_log=zookeeper_log,
                by_name=kind.by_name,
                relayed=kind.relayed,
                sized_disks=self.has(SIZED_DISKS),
                data_links=self.has(DATA_LINKS),
            )
        )
        self.monitor.watch("the proxy server has exited", "toxiproxy.log", host.links.wait_ended())
        await kind.start_helpers()
        self._providers = (NodeDisks(kind.nodes), Endpoints(host), *kind.providers(), *host.providers())
        await self._connect()
        for node in self.settings.all_ids:
            kind.nodes[node] = kind.create(node)
        await self.unless_failed(kind.start_all())
        self.capabilities = kind.capabilities  # running nodes may show that they lack one

    async def _connect(self) -> None:
        """Opens the cluster's own connections, before the nodes start."""

    async def _disconnect(self) -> None:
        """Closes them after a failure, so that nothing waits for a response."""

    async def _release(self) -> None:
        """Frees them when the cluster stops."""

    async def stop(self, *, keep_log_in: Path | None = None) -> None:
        """Stops the nodes, then the infrastructure. `keep_log_in` receives ZooKeeper's transaction log.

        Idempotent. Runs to completion even if the caller is cancelled or a step fails.
        """
        if self.monitor.stopping:
            return
        self.monitor.stopping = True
        stopping = asyncio.ensure_future(
            stop_all(
                [self._kind.stop_nodes],
                [self.monitor.cancel_watches, self._client_ports.stop],
                [self._disconnect],
                [self._release, self._kind.stop_helpers],
                [partial(self.host.stop, keep_log_in)],
            )
        )
        try:
            await asyncio.shield(stopping)
        except asyncio.CancelledError:
            await stopping
            raise

    # --- infrastructure

    @property
    def links(self) -> Links:
        return self.host.links

    async def unless_failed[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work`. If the infrastructure fails, cancels it and raises EnvironmentFailure."""
        return await self.monitor.guard(work)

    @property
    def fatal_failure(self) -> EnvironmentFailure | None:
        """The infrastructure failure that makes this cluster unusable, if any."""
        return self.monitor.failure or (None if self.monitor.stopping else self.host.zookeeper_failure())

    # --- nodes

    def process(self, node: int) -> SupervisedNode:
        return self._kind.nodes[node]

    def _is_down(self, node: int) -> bool:
        return node in self._nodes and not self.process(node).alive

    async def add_node(self) -> int:
        async with self._joining:  # so that each new node gets its own id and is introduced to earlier ones
            node = self._next_node_id()
            await self.links.add(node, self.host.zk_link_ends(node))
            await self.replication_holds.cut_links_to(node)
            await self._kind.introduce(node)
            self._kind.nodes[node] = self._kind.create(node)
            await self.restart(node)
            return node

    async def kill(self, node: int) -> int:
        return await self.process(node).kill(scaled(KILL_S))

    async def terminate(self, node: int) -> None:
        self.replication_holds.check_stoppable(node)
        self.process(node).request_exit(self.process(node).stop_signal)

    async def stop_node(self, node: int) -> int:
        self.replication_holds.check_stoppable(node)
        return await self.process(node).terminate(scaled(self.stop_s))

    async def launch(self, node: int) -> None:
        await self._kind.launch(node)

    async def wait_ready(self, node: int) -> None:
        await self._kind.wait_ready(node)

    async def restart(self, node: int) -> None:
        await self._kind.restart(node)

    async def pause(self, node: int) -> None:
        await self.process(node).pause()

    async def resume(self, node: int) -> None:
        await self.process(node).resume()
        await self._notify_held(self.replication_holds.nodes)  # the node may have missed a release

    async def _notify_held(self, held: tuple[int, ...]) -> None:
        await self._kind.notify_held(held)

    def find_missing_setting(self, name: str) -> InvalidSetting | None:
        return self._kind.find_missing_setting(name)

    async def not_ready_reason(self, node: int) -> str | None:
        reason = await super().not_ready_reason(node) if self.has(BROKERS) else None
        return reason or await self._kind.not_ready_reason(node)

    async def broker_metadata(self, node: int) -> Mapping[str, Any] | None:
        return await self._kind.broker_metadata(node)

    @property
    def crashed(self) -> tuple[int, ...]:
        return self._kind.crashed

    def non_json_stdout(self, node: int) -> str:
        return self._kind.non_json_stdout(node)

    async def drain_output(self) -> None:
        await self._kind.drain_output()

    # --- links and sessions

    async def impair(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        link = (source, target, plane)
        if self.replication_holds.defer(link, toxic, present=True):
            return
        self._kind.check_link(source, target)
        await self.links.impair(source, target, plane, toxic)
        self.on_toxic(link, toxic, True)
        await self._link_changed(source, target, plane)

    async def restore(self, source: str, target: str, plane: str, toxic: Toxic) -> None:
        link = (source, target, plane)
        if await self._put_back_kept(link, toxic):
            return
        if self.replication_holds.defer(link, toxic, present=False):
            return
        self.on_toxic(link, toxic, False)
        await self.links.restore(source, target, plane, toxic)
        await self._link_changed(source, target, plane)

    async def heal(self, source: str, target: str, plane: str) -> None:
        link = (source, target, plane)
        if self.replication_holds.covers(link):
            await super().heal(*link)
            return
        for toxic in (*cut_toxics(), *cut_toxics(reset=False), *slow_toxics(0)):
            self.on_toxic(link, toxic, False)
        await self.links.heal(source, target, plane)
        await self._link_changed(source, target, plane)

    async def link_state(self, source: str, target: str, plane: str) -> LinkState:
        link = (source, target, plane)
        toxics = await self.links.in_force(*link)
        return LinkState(toxics=self.replication_holds.without_hold(link, toxics))

    async def reset(self, source: str, target: str, plane: str) -> None:
        self._kind.check_link(source, target)
        await self.links.reset(source, target, plane)
        if source == CLIENT:
            await self._client_ports.update(int(target))

    async def _link_changed(self, source: str, target: str, plane: str) -> None:
        if source == CLIENT:
            await self._client_ports.update(int(target))
        await self._kind.link_changed(source, target, plane)

    def route(self, source: str, target: str, plane: str = CONTROL_PLANE) -> tuple[Transport, Address]:
        transport = SocketTransport() if source == CLIENT else self._kind.transport()
        return transport, self.links.address(source, target, plane)

    @property
    def session_timeout_ms(self) -> int:
        return self._kind.session_timeout_ms

    @property
    def security(self) -> Security:
        return self._kind.security


class Endpoints(Clients, ZooKeeperBytes):
    """Provides the proxy addresses that a client outside the cluster connects to."""

    def __init__(self, host: Host) -> None:
        self._host = host

    def client_address(self, node: int, port: str = "") -> Address:
        links = self._host.links
        return links.port_address(node, port) if port else links.client_address(node)

    def zookeeper_route(self, node: int) -> tuple[Transport, Address]:
        return SocketTransport(), self._host.links.to_zookeeper(node)[0]
