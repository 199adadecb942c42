"""Two ways to lead Kafka-compatible nodes to the proxies, although a broker registers one address for all its peers."""

import socket
from collections.abc import Iterable, Mapping
from pathlib import Path

from pytest_kcontroller.cluster.contract import CONTROL_PLANE, DATA_PLANE
from pytest_kcontroller.cluster.hosts.base import Machine
from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.nodes.kafka import relay
from pytest_kcontroller.cluster.nodes.program.relays import RelayProcess
from pytest_kcontroller.cluster.nodes.program.route_table import NodeAddresses
from pytest_kcontroller.cluster.nodes.program.sources import check_supported
from pytest_kcontroller.cluster.nodes.supervised import SupervisedNode
from pytest_kcontroller.model.cluster import Address

PLANES = (CONTROL_PLANE, DATA_PLANE)
"""In the order of relay.CONTROL_PORT and DATA_PORT."""


def named_address(links: Links, node: int, plane: str) -> Address:
    """Returns the address that a broker registers if its peers have hosts files."""
    return Address(_host_name(node, plane), Address.parse(links.listen(node, plane)).port)


def write_hosts(links: Links, machine: Machine, peers: Iterable[int], *more: str) -> Path:
    """Writes a broker's hosts file, which maps each peer's names to proxies. Its JVM reads it on every lookup.

    `more` are further lines. Kafka 0.11 cannot serve any request unless it can resolve the name of this machine.
    """
    lines = [f"127.0.0.1 localhost {socket.gethostname()}"] + [
        f"{links.address(str(machine.node), str(peer), plane).host} {_host_name(peer, plane)}"
        for peer in peers
        for plane in links.peer_planes
    ]
    hosts = machine.work / "hosts"
    hosts.write_text("".join(f"{line}\n" for line in (*lines, *more)), encoding="utf-8")
    return hosts


def _host_name(node: int, plane: str) -> str:
    return f"kafka-{node}-{plane}"


class ListenerRelays(RelayProcess):
    """Runs relay.py, for nodes that need not be JVMs. The constructor raises EnvironmentFailure if it cannot."""

    def __init__(self, context: NodeContext, nodes: Mapping[int, SupervisedNode]) -> None:
        super().__init__(context, nodes)
        check_supported()

    async def start(self) -> None:
        for node in self._host.relays.nodes:
            advertised = tuple(self._host.links.advertised(node, plane) for plane in PLANES)
            self._table.nodes[node] = NodeAddresses(advertised[0], (), advertised)
        self._publish()
        await self._spawn([relay.__name__, str(self._table_file)])

    @property
    def separate_planes(self) -> bool | None:
        """Whether the controller uses the control listener. None until it has connected to a broker."""
        log = self._log.read_text(errors="replace")
        return True if relay.SEPARATE in log else False if relay.SHARED in log else None

    def _publish(self) -> None:
        links = self._host.links
        nodes = self._nodes
        self._table.data_proxies = {(a, b): links.address(str(a), str(b), DATA_PLANE) for a in nodes for b in nodes}
        self._table.client_proxies = {node: links.client_address(node) for node in nodes}
        super()._publish()
