"""Defines `NodeKind`, which describes what the nodes of a real cluster are."""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import Any, ClassVar

from pytest_kcontroller.cluster.base import BaseCluster, NodeTable, NodeTraits
from pytest_kcontroller.cluster.hosts.base import Host
from pytest_kcontroller.cluster.monitor import FailureMonitor
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.cluster.support import Capabilities
from pytest_kcontroller.infra.cleanup import stop_all
from pytest_kcontroller.infra.kafka.broker import property_text
from pytest_kcontroller.infra.kafka.security import Security
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.kafka_config import InvalidSetting
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.real import RunStart, SocketTransport

SHUTDOWN_S = 3.0


@dataclass(frozen=True, slots=True)
class NodeContext:
    """The parts of a cluster that a node kind uses."""

    cluster: BaseCluster
    host: Host
    monitor: FailureMonitor
    run_start: RunStart
    on_exit: Callable[[int, int], None]
    """Called with the node id and exit status whenever a node exits."""
    on_respawn: Callable[[int], None]
    """Called before a crashed node is restarted automatically."""
    on_launch: Callable[[int], Awaitable[None]]
    """Awaited once a node's process has started."""


class NodeKind[N: SupervisedNode](ABC):
    """Creates and manages the nodes of one cluster. The constructor raises NotOnThisBackend for an unsupported host."""

    capabilities: Capabilities
    traits = NodeTraits()
    by_name = False
    relayed = False
    """Whether links between nodes end at peer relays. For this and `by_name`, see `Links.start`."""
    transport: ClassVar[type[SocketTransport]] = SocketTransport
    """Connects the harness to a node over a link between nodes."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._cluster = context.cluster
        self._host = context.host
        self._settings = context.cluster.settings
        self._directory = context.cluster.directory
        self.nodes = NodeTable[N]()

    @abstractmethod
    def create(self, node: int) -> N:
        """Returns a new node without launching it."""

    @abstractmethod
    async def introduce(self, node: int) -> None:
        """Gives the existing nodes the address of a node that is about to join."""

    async def notify_held(self, held: tuple[int, ...]) -> None:
        """Sends the ids of the held nodes to each node that needs them, lacks them and is not paused."""

    def providers(self) -> Sequence[object]:
        """Returns the objects that implement this kind's capabilities."""
        return ()

    def _ids_with(self, node: int) -> list[int]:
        return sorted({*self._settings.all_ids, *self.nodes, node})

    async def prepare(self) -> None:
        """Prepares what the nodes need, before the host starts."""

    async def start_helpers(self) -> None:
        """Starts helper processes, after the host has started and before any node is created."""

    async def start_all(self) -> None:
        """Starts the nodes concurrently. Raises the first StartError, since later ones may be its consequence."""
        down = [node for node, process in self.nodes.items() if not process.alive]
        async with Nursery() as tasks:
            for task in [tasks.start(self.restart(node), name=f"start {node}") for node in down]:
                await task

    async def launch(self, node: int) -> None:
        process = self.nodes[node]
        if not process.alive:
            self._begin_sessions(node)
        await process.launch()
        await self._context.on_launch(node)

    @cached_property
    def security(self) -> Security:
        """The settings and credentials of the nodes' clients."""
        config = {name: property_text(value) for name, value in self._settings.config.items()}
        return Security(self._settings.security, config, self._host.work / "security")

    def _begin_sessions(self, node: int) -> None:
        """From now on, the node's sessions are those of a new process."""
        self._host.relays.link(node).begin()

    async def wait_ready(self, node: int) -> None:
        await self.nodes[node].wait_ready(self._cluster.not_ready_reason)

    async def restart(self, node: int) -> None:
        await self.launch(node)
        await self.wait_ready(node)

    def find_missing_setting(self, name: str) -> InvalidSetting | None:
        """See `Cluster.find_missing_setting`."""
        return None

    async def not_ready_reason(self, node: int) -> str | None:
        """Checks readiness conditions other than the broker registration."""
        return None

    async def broker_metadata(self, node: int) -> Mapping[str, Any] | None:
        """See `Coordination.broker_metadata`."""
        return None

    def check_link(self, source: str, target: str) -> None:
        """Raises EnvironmentFailure if a fault on this link would have no effect."""

    async def link_changed(self, source: str, target: str, plane: str) -> None:
        """Called after a toxic was added to a link or removed from it."""

    @property
    def session_timeout_ms(self) -> int:
        return self._settings.session_timeout_ms

    @property
    def crashed(self) -> tuple[int, ...]:
        return ()

    def non_json_stdout(self, node: int) -> str:
        return ""

    async def drain_output(self) -> None:
        """See `Coordination.drain_output`."""

    async def stop_nodes(self) -> None:
        await stop_all([partial(node.shut_down, scaled(SHUTDOWN_S)) for node in self.nodes.values()])

    async def stop_helpers(self) -> None:
        """Stops what `prepare` and `start_helpers` started."""
