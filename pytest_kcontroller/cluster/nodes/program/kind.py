"""Manages nodes that run a user's program: placeholders, readiness, respawning and links between nodes.

The harness sees such a node only from outside: its process, its ZooKeeper sessions, its znodes and its output.
"""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Mapping, Sequence

from pytest_kcontroller.cluster.base import NodeTraits
from pytest_kcontroller.cluster.capabilities import PEERS
from pytest_kcontroller.cluster.contract import CONTROL_PLANE
from pytest_kcontroller.cluster.nodes.base import NodeContext, NodeKind
from pytest_kcontroller.cluster.nodes.program import peer_relay
from pytest_kcontroller.cluster.nodes.program.bypass import PROBE_HOST, BypassDetector
from pytest_kcontroller.cluster.nodes.program.node import ProgramNode
from pytest_kcontroller.cluster.nodes.program.output import Output
from pytest_kcontroller.cluster.nodes.program.placeholders import placeholder_values
from pytest_kcontroller.cluster.nodes.program.processes import NodeMainProcesses
from pytest_kcontroller.cluster.nodes.program.readiness import Readiness
from pytest_kcontroller.cluster.nodes.program.relays import Relays
from pytest_kcontroller.cluster.program.definition import RESPAWN_S
from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, StartError
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Stream
from pytest_kcontroller.runtime.real import SocketStream, SocketTransport

CONTAINER_OUTPUT_S = 0.1
"""The assumed maximum time for which the Docker engine and the supervisor delay a line of a container."""
DRAIN_S = 30.0
"""Timeout for reading the output that programs have printed so far, before KC_TIMEOUT_SCALE."""


class ProbeTransport(SocketTransport):
    """Opens connections that the peer relay serves itself instead of forwarding them to the program."""

    async def connect(self, address: Address) -> Stream:
        source = (PROBE_HOST, 0) if address.host.startswith("127.") else None
        try:
            stream = SocketStream(*await asyncio.open_connection(address.host, address.port, local_addr=source))
        except OSError as error:
            raise ConnectionClosedError(f"no connection to {address}: {error}") from None
        stream.write(peer_relay.PROBE_MARKER)
        return stream


class ProgramNodes(NodeKind[ProgramNode]):
    """Nodes that run `ClusterSettings.program`."""

    transport = ProbeTransport

    def __init__(self, context: NodeContext) -> None:
        super().__init__(context)
        assert self._settings.program is not None
        self._program = program = self._settings.program
        if bool(program.image) is not self._host.containers:
            raise NotOnThisBackend("a program with an `image` must run in Docker, and one without must run locally")
        self.capabilities = program.capabilities
        self.relayed = PEERS in self.capabilities
        # Any exit status is accepted, because the program may not handle its stop signal.
        self.traits = NodeTraits(ready_s=program.ready_s, stop_s=program.stop_s, stop_statuses=())
        self._output: Output | None = None
        self._relays = Relays(context, program, self.nodes)
        self._bypass = BypassDetector(context, program, self.nodes)
        self._respawns: dict[int, asyncio.Task[None]] = {}
        self._launch_locks: dict[int, asyncio.Lock] = defaultdict(asyncio.Lock)
        self._readiness = Readiness(context, program)
        self._first_exit: int | None = None
        self._started = False
        """True once all nodes have been ready. An earlier exit is a start error, and the node is not respawned."""

    def providers(self) -> Sequence[object]:
        return (NodeMainProcesses(self.nodes, self._program.stop_s),)

    async def prepare(self) -> None:
        loop = asyncio.get_running_loop()

        def on_overflow(message: str) -> None:
            with contextlib.suppress(RuntimeError):  # the loop may be closed
                loop.call_soon_threadsafe(self._context.monitor.fail, message, self._directory / "logs")

        delay_s = scaled(CONTAINER_OUTPUT_S) if self._host.containers else 0
        self._output = Output(self._directory / "history", self._context.run_start, on_overflow, delay_s)

    async def start_helpers(self) -> None:
        if self.relayed:
            await self._relays.start()

    async def start_all(self) -> None:
        """Starts all nodes. On failure, reports the node that exited first, since it is the likely cause."""
        try:
            await super().start_all()
        except StartError as error:
            if self._first_exit is not None and f"node {self._first_exit}" != error.name:
                phase = f"it exited unexpectedly, and {error.name} is not ready: {error.phase}"
                raise self.nodes[self._first_exit].start_error(phase, error.seconds) from None
            raise
        self._started = True

    def create(self, node: int) -> ProgramNode:
        assert self._output is not None
        values = self._values(node, self._ids_with(node))
        machine = self._host.machine(node)
        return ProgramNode(self._program, values, machine, self._directory, self._on_exit, self._output)

    async def introduce(self, node: int) -> None:
        """Passes a new node's address to each node at its next start. A running program must find it in ZooKeeper."""
        for other in self.nodes.values():
            other.values = self._values(other.node, self._ids_with(node))

    def _values(self, node: int, nodes: Sequence[int]) -> Mapping[str, object]:
        return placeholder_values(self._context, self._program, node, nodes)

    async def link_changed(self, source: str, target: str, plane: str) -> None:
        if plane == CONTROL_PLANE:
            await self._relays.link_changed(int(source), int(target))

    def check_link(self, source: str, target: str) -> None:
        self._bypass.check_link(source, target)

    @property
    def session_timeout_ms(self) -> int:
        """The longest timeout that a node has negotiated. A program may request any value."""
        timeouts = [session.timeout_ms for node in self.nodes for session in self._cluster.sessions(node)[-1:]]
        return max(timeouts, default=self._settings.session_timeout_ms)

    @property
    def crashed(self) -> tuple[int, ...]:
        return tuple(node for node, process in self.nodes.items() if not (process.alive or process.exit_requested))

    def non_json_stdout(self, node: int) -> str:
        return "" if self._output is None else self._output.non_json_summary(node)

    async def drain_output(self) -> None:
        assert self._output is not None
        await self._output.catch_up(scaled(DRAIN_S))
        if self._output.failure:  # the reader thread's callback may not have run yet
            self._context.monitor.fail(self._output.failure, self._directory / "logs")
        self._context.monitor.check()

    async def not_ready_reason(self, node: int) -> str | None:
        return await self._readiness.not_ready_reason(self.nodes[node])

    async def launch(self, node: int) -> None:
        """Launches the node once if a respawn and the healing of a fault coincide."""
        lock = self._launch_locks[node]
        concurrent = lock.locked()
        async with lock:
            if not (concurrent and self.nodes[node].alive):
                with self._relays.launching():
                    await super().launch(node)

    async def wait_ready(self, node: int) -> None:
        if not (self._program.respawn and self._started):
            await super().wait_ready(node)
            return

        async def check() -> str | None:
            return await self.not_ready_reason(node) if self.nodes[node].alive else "it has exited and awaits a respawn"

        await self._cluster.wait_until(f"node {node} is ready", check, timeout_s=scaled(self._program.ready_s))

    def _on_exit(self, node: int, status: int) -> None:
        self._context.on_exit(node, status)
        if self._first_exit is None:
            self._first_exit = node
        if self._should_respawn(node):
            self._respawns[node] = asyncio.create_task(self._respawn(node), name=f"respawn node {node}")

    def _should_respawn(self, node: int) -> bool:
        expected = self.nodes[node].exit_requested or self._context.monitor.stopping
        return self._program.respawn and self._started and not expected

    async def _respawn(self, node: int) -> None:
        await asyncio.tasks.sleep(RESPAWN_S)
        if self._should_respawn(node) and not self.nodes[node].alive:
            self._context.on_respawn(node)
            with contextlib.suppress(EnvironmentFailure):  # reported at the end of the run, when the node is not ready
                await self.launch(node)

    async def stop_nodes(self) -> None:
        self._bypass.stop()
        for task in self._respawns.values():
            task.cancel()
        await super().stop_nodes()

    async def stop_helpers(self) -> None:
        if self._output is not None:
            self._output.stop()
            monitor = self._context.monitor
            if self._output.failure and monitor.failure is None:  # `fail` ignores failures during shutdown
                monitor.failure = EnvironmentFailure(self._output.failure, where=str(self._directory / "logs"))
        await self._relays.stop()
