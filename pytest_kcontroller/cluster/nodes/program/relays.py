"""Runs the relay process of a user's program: peer_relay.py, or advertise_relay.py if the program advertises addresses."""

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from pytest_kcontroller.cluster.contract import CONTROL_PLANE
from pytest_kcontroller.cluster.network.child import Child, describe_exit, start_module
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.nodes.program import advertise_relay, peer_relay
from pytest_kcontroller.cluster.nodes.program.route_table import NodeAddresses, RouteTable
from pytest_kcontroller.cluster.nodes.program.sources import check_supported
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address


class RelayProcess:
    """A relay's process, and the route table that it reads."""

    def __init__(self, context: NodeContext, nodes: Mapping[int, SupervisedNode]) -> None:
        self._context = context
        self._host = context.host
        self._nodes = nodes
        self._log = context.cluster.directory / "logs" / "peer-relay.log"
        self._process: Child | None = None
        self._table = RouteTable()

    @property
    def _table_file(self) -> Path:
        return self._host.work / "routes"

    async def _spawn(self, arguments: Sequence[str]) -> None:
        log = self._log
        self._process = await start_module(
            self._host.spawn_peer_relays,
            "the peer relays",
            arguments,
            log,
            lambda: any(line.startswith(b'{"ready"') for line in log.read_bytes().splitlines()),
        )
        self._context.monitor.watch("the peer relays have exited", log.name, self._describe_exit(self._process))

    async def _describe_exit(self, process: Child) -> str:
        status = await describe_exit(process)
        last = self._log.read_text(errors="replace").splitlines()[-1:] if process.returncode == 1 else []
        return ": ".join([status, *last])

    @contextlib.contextmanager
    def launching(self) -> Iterator[None]:
        """Surrounds the launch of a node, so that its first connections are not mistaken for a client's."""
        self._table.launching += 1
        try:
            self._publish()
            yield
        finally:
            self._table.launching -= 1
            self._publish()

    def _publish(self) -> None:
        links = self._host.links
        nodes = self._nodes
        self._table.roots = {pid: node for node, process in nodes.items() for pid in process.root_pids}
        self._table.proxies = {(a, b): links.address(str(a), str(b), CONTROL_PLANE) for a in nodes for b in nodes}
        self._table.write(self._table_file)

    async def stop(self) -> None:
        if self._process is not None:
            await self._process.stop(scaled(2))


class Relays(RelayProcess):
    """The constructor raises EnvironmentFailure if the program needs advertised addresses and they cannot work here."""

    def __init__(self, context: NodeContext, program: Program, nodes: Mapping[int, SupervisedNode]) -> None:
        super().__init__(context, nodes)
        self._program = program
        if self._program.advertises:
            check_supported()

    async def start(self) -> None:
        links = self._host.links
        nodes = self._host.relays.nodes
        routes = links.relays(nodes)
        if self._program.advertises:
            ports = ("", *self._program.ports)
            for node in nodes:
                listen = tuple(links.port_address(node, port) for port in ports)
                advertised = tuple(links.advertised(node, port) for port in ports)
                self._table.nodes[node] = NodeAddresses(Address.parse(links.relay(node)), listen, advertised)
            self._publish()
            arguments = [advertise_relay.__name__, str(self._table_file)]
        else:
            arguments = [peer_relay.__name__, *(f"{listen}={target}" for listen, target in routes.items())]
        await self._spawn(arguments)

    async def link_changed(self, source: int, target: int) -> None:
        if not self._program.advertises:
            return
        if toxics := await self._host.links.toxics(str(source), str(target), CONTROL_PLANE):
            slow = (toxic for toxic in toxics if toxic["type"] == "slow_close")
            self._table.impaired[source, target] = {
                toxic["stream"]: toxic["attributes"]["delay"] / 1000 for toxic in slow
            }
        else:
            self._table.impaired.pop((source, target), None)
        self._publish()

    def _publish(self) -> None:
        if self._program.advertises:
            super()._publish()
