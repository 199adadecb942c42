"""Built-in nodes: processes that run `pytest_kcontroller.node`, each with a control socket and a history file."""

import contextlib
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from pytest_kcontroller.broker.log_dir import CHECKPOINT, log_dir_names, parse_checkpoint
from pytest_kcontroller.cluster import support
from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.capabilities import Clocks, Holds, NodeStatus, Reports, SessionClose
from pytest_kcontroller.cluster.hosts.base import Machine, ProcessSpec
from pytest_kcontroller.cluster.nodes.base import NodeContext, NodeKind
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.cluster.reports import status_of
from pytest_kcontroller.cluster.usage_errors import not_responding
from pytest_kcontroller.infra.supervision.fork_server import NODE
from pytest_kcontroller.infra.supervision.processes import prestart_fork_server
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.node.control import ControlClient, ControlError
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.runtime.timeouts import wait_while

START_S = 15.0
"""Registration timeout, before KC_TIMEOUT_SCALE. The session timeout is added: a killed process may be registered."""
CONTROL_S = 2.0
"""Timeout for a request on the control socket, before KC_TIMEOUT_SCALE."""
INTRODUCE_S = 10.0
FIRST_LINE_S = 0.5
FIRST_LINE_POLL_S = 0.005


class BuiltinNode(SupervisedNode):
    def __init__(
        self,
        settings: NodeSettings,
        machine: Machine,
        run: Path,
        on_exit: Callable[[int, int], None],
        python: str = sys.executable,
    ) -> None:
        super().__init__(machine, run, on_exit, start_s=START_S + settings.session_timeout_ms / 1000)
        self.data = machine.data
        self.log_dirs = log_dir_names(settings.log_dirs)
        self._python = python
        self.settings = replace(
            settings,
            directory=str(machine.mounted_data),
            control=str(machine.work / "control"),
            close_grace_s=scaled(settings.close_grace_s),
        )
        """The settings for the next start."""
        self._known_held = settings.held
        """The held nodes, as the latest process knows them."""

    @property
    def _settings_file(self) -> Path:
        return self._run / "logs" / f"{self._name}.settings.json"

    @property
    def _spec(self) -> ProcessSpec:
        # -P: a file in the working directory must not shadow a module.
        command = [self._python, "-P", "-m", NODE, str(self._settings_file)]
        return ProcessSpec(command=command, log=self.log, builtin=True)

    def _prepare(self) -> None:
        history = self._run / "history" / f"{self._name}.jsonl"
        replace(self.settings, history=str(history)).save(self._settings_file)
        self._known_held = self.settings.held

    async def _before_polling(self) -> None:
        """Waits briefly for the first log line, which reports readiness or a start-up error."""
        with contextlib.suppress(OSError):
            await wait_while(
                lambda: self.alive and not self.log.stat().st_size, poll_s=FIRST_LINE_POLL_S, timeout_s=FIRST_LINE_S
            )

    async def send_command(
        self, command: str, *, timeout_s: float | None = None, **arguments: str
    ) -> dict[str, Any] | None:
        """Sends a command to the control socket. Returns None if the node has exited, is paused or times out."""
        if not self.alive or self._paused:
            return None
        client = ControlClient(self.machine.work / "control", timeout_s=timeout_s or scaled(CONTROL_S))
        try:
            return await client.send({"cmd": command, **arguments})
        except ControlError:
            return None

    @property
    def has_outdated_holds(self) -> bool:
        return self._known_held != self.settings.held

    async def send_held(self) -> str | None:
        """Sends `settings.held` to a process that runs. Returns the reason if that must be retried."""
        async with self._launching:  # a process that is being spawned has the earlier settings
            if not self.alive or self._paused:
                return None
        held = self.settings.held
        if await self.send_command("set-held", nodes=" ".join(map(str, held))) is None:
            return "its control socket does not respond"
        self._known_held = held
        return None

    def partitions(self, log_dir: Path) -> list[str]:
        with contextlib.suppress(OSError):
            return [str(partition) for partition in parse_checkpoint((log_dir / CHECKPOINT).read_bytes())]
        return []


class BuiltinNodes(NodeKind[BuiltinNode]):
    def __init__(self, context: NodeContext) -> None:
        super().__init__(context)
        self.capabilities = support.BUILTIN_IN_DOCKER if self._host.containers else support.BUILTIN_LOCAL

    async def prepare(self) -> None:
        if not self._host.containers:
            prestart_fork_server(NODE)

    def providers(self) -> Sequence[object]:
        return (NodeControl(self.nodes),)

    def create(self, node: int) -> BuiltinNode:
        settings = replace(node_settings(self._context, node), held=self._cluster.replication_holds.nodes)
        machine = self._host.machine(node)
        return BuiltinNode(settings, machine, self._directory, self._context.on_exit, self._host.python)

    async def introduce(self, node: int) -> None:
        await introduce_to(self._context, list(self.nodes.values()), node)

    async def notify_held(self, held: tuple[int, ...]) -> None:
        for node in list(self.nodes.values()):
            node.settings = replace(node.settings, held=held)
            if node.has_outdated_holds:
                goal = f"node {node.node} knows which nodes are held"
                await self._cluster.wait_until(goal, node.send_held, timeout_s=scaled(INTRODUCE_S))


def node_settings(context: NodeContext, node: int) -> NodeSettings:
    """Returns the settings of a built-in node that reaches everything through its links."""
    links = context.host.links
    settings = context.cluster.settings
    return replace(
        settings.for_node(node, zookeeper=links.connect_string(node), listen=links.listen(node)),
        links=links.map_for(node),
        mutant=settings.mutant,
        kafka_compat=tuple(settings.kafka_compat),
        run_start=context.run_start.encode(),
    )


async def introduce_to(context: NodeContext, others: Sequence[BuiltinNode], node: int) -> None:
    """Gives built-in nodes their links to a node that is about to join."""
    for other in others:
        other.settings = replace(other.settings, links=context.host.links.map_for(other.node))
    await gather_all([_send_links(context, other, node) for other in others if other.alive])


async def _send_links(context: NodeContext, recipient: BuiltinNode, node: int) -> None:
    """Sends link addresses to a running node. Retries, because the recipient may still be starting."""

    async def send(plane: str, address: str) -> str | None:
        if (
            recipient.alive
            and await recipient.send_command("link", node=str(node), plane=plane, address=address) is None
        ):
            return "its control socket does not respond"
        return None

    goal = f"node {recipient.node} has the address of node {node}"
    for plane, address in context.host.links.towards(recipient.node, node).items():
        await context.cluster.wait_until(goal, partial(send, plane, str(address)), timeout_s=scaled(INTRODUCE_S))


class NodeControl(Holds, Reports, Clocks, SessionClose):
    """The capabilities that use a built-in node's control socket."""

    def __init__(self, nodes: Mapping[int, BuiltinNode]) -> None:
        self._nodes = nodes

    async def status(self, node: int) -> NodeStatus | None:
        response = await self._nodes[node].send_command("status")
        return None if response is None else status_of(node, response)

    async def caught_up(self, node: int) -> NodeStatus | None:
        response = await self._nodes[node].send_command("catch-up")
        return None if response is None else status_of(node, response)

    async def metadata(self, node: int) -> Mapping[str, Any] | None:
        response = await self._nodes[node].send_command("metadata")
        return None if response is None else response["metadata"]

    async def metrics(self, node: int) -> Mapping[str, Any] | None:
        response = await self._nodes[node].send_command("metrics")
        return None if response is None else response["metrics"]

    async def hold(self, node: int, point: str) -> None:
        await self._command(node, "hold", point=point)

    async def release(self, node: int, point: str) -> None:
        await self._command(node, "release", point=point)

    async def lose(self, node: int, point: str, count: int) -> None:
        await self._command(node, "lose", point=point, count=str(count))

    async def close_session(self, node: int) -> None:
        await self._command(node, "close-session")

    async def jump(self, node: int, by_ms: int) -> None:
        await self._command(node, "jump", by_ms=str(by_ms))

    async def wall_ms(self, node: int) -> int | None:
        status = await self.status(node)
        return None if status is None else int(status.raw["wall_ms"])

    async def _command(self, node: int, command: str, **arguments: str) -> None:
        if await self._nodes[node].send_command(command, timeout_s=None, **arguments) is None:
            raise not_responding(node)
