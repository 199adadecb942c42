"""The Docker network of one cluster, with the relay and proxy containers in it.

All addresses are fixed in advance, so the containers can start concurrently. Each link is a port on the proxy
container. The proxy API and the client links are published on the loopback. The harness reaches other links at their
container address, which works because it runs on the engine's host.
"""

import os
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from pytest_kcontroller.cluster.network.links import Link, Links
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.infra.docker.containers import ContainerSpec
from pytest_kcontroller.infra.docker.network import Network
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.proxy.client import ToxiproxyClient
from pytest_kcontroller.infra.proxy.server import wait_ready
from pytest_kcontroller.infra.proxy.server_choice import (
    CHOICE_VARIABLE,
    OPTION,
    URL_VARIABLE,
    ServerChoice,
    configured_server,
)
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.infra.zookeeper.container import NetworkAddress
from pytest_kcontroller.model.cluster import Address

# The host numbers in the network's subnet. ZooKeeper servers and nodes count up from theirs.
PROXIES = 2
RELAYS = 3
PEER_RELAYS = 4
ZOOKEEPERS = 10
NODES = 20

API_PORT = 8474
NODE_PORT = 9092
CLIENT_PORTS = 9100
"""The client port of the first node. The other nodes follow."""
RELAY_PORTS = 9100
"""The relay port of the first node. The other nodes follow."""
ALL_INTERFACES = "0.0.0.0"
PYTHON = "python3"
TOXIPROXY = "pytest_kcontroller.infra.toxiproxy"


def disk_mount(node: int) -> Path:
    """Returns the mount point of the node's disk in a container."""
    return Path("/disks") / str(node)


def proxy_server_choice() -> ServerChoice:
    """Returns the Toxiproxy server to run in the network.

    Raises NotOnThisBackend if the user chose a URL or a local binary.
    """
    choice = configured_server()
    if choice.kind in ("url", "path"):
        variable = CHOICE_VARIABLE if os.environ.get(CHOICE_VARIABLE) else URL_VARIABLE
        server = "an external Toxiproxy server" if choice.kind == "url" else "a local Toxiproxy binary"
        raise NotOnThisBackend(
            f"nodes in containers need their proxies inside the Docker network, so they cannot use {server}",
            where=f"${variable}",
            hint=f"unset it, or set ${CHOICE_VARIABLE} to container or embedded (--kc-toxiproxy)",
        )
    return choice


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerNetwork:
    """Creates the containers of one cluster."""

    bridge: Network
    image: str
    """The node image."""
    nodes: Sequence[int]
    """The ids of the initial nodes and of those that may join. Addresses and ports derive from a node's position here."""
    published: int
    """The number of nodes whose client link is published."""
    disks: Sequence[int]
    """The nodes that have a size-limited disk."""
    work: Path
    """The cluster's work directory, which is removed if the harness dies."""
    directory: Path

    def spec(self, role: str, address: int, **fields: Any) -> ContainerSpec:
        """Returns the spec of a container in this network that runs the node image as the current user."""
        return ContainerSpec(
            name=f"kcontroller-{role}-{session_id()}-{secrets.token_hex(4)}",
            image=self.image,
            network=self.bridge.name,
            ip=self.bridge.address(address),
            user=f"{os.getuid()}:{os.getgid()}",
            cleanup=(str(self.work),),
            **fields,
        )

    def host_number(self, node: int) -> int:
        """Returns the node's host number in the subnet."""
        return NODES + self.nodes.index(node)

    def zookeeper_addresses(self, count: int) -> Sequence[NetworkAddress]:
        return [NetworkAddress(self.bridge.name, self.bridge.address(ZOOKEEPERS + number)) for number in range(count)]

    def disk_volumes(self, nodes: Sequence[int]) -> Mapping[str, str]:
        return {f"{self.bridge.name}-disk-{node}": str(disk_mount(node)) for node in nodes}

    async def spawn_session_relays(self, name: str, arguments: Sequence[str], log: Path) -> SupervisedContainer:
        """Starts the session relays. They outlive every node, so they also mount the disks to keep their content."""
        command = (PYTHON, "-m", *arguments, self.bridge.address(RELAYS))
        disks = self.disk_volumes(self.disks)
        spec = self.spec("relays", RELAYS, command=command, volumes={str(self.work): str(self.work)}, disks=disks)
        return await SupervisedContainer.start(name, spec, log=log)

    async def start_proxies(self, seed: int) -> tuple[SupervisedContainer, str]:
        """Returns the proxy container and the URL of its API. Raises StartError."""
        choice = proxy_server_choice()
        log = self.directory / "logs" / "toxiproxy.log"
        ports = tuple(CLIENT_PORTS + position for position in range(self.published))
        options = ("--host", ALL_INTERFACES, "--port", str(API_PORT), "--seed", str(seed))
        spec = self.spec(
            "proxies", PROXIES, port=API_PORT, more_ports=ports, command=(PYTHON, "-m", TOXIPROXY, *options)
        )
        if choice.kind == "container":
            command = ("-host", ALL_INTERFACES, "-port", str(API_PORT))
            spec = replace(spec, image=choice.location, image_option=OPTION, command=command)
        process = await SupervisedContainer.start("the proxies", spec, log=log)
        return process, await wait_ready(process, process.pid, process.container.address, log, spec.shell_command)


class ContainerLinks(Links):
    """Links whose proxies run in a container and whose nodes each have their own IP address."""

    def __init__(
        self,
        zookeeper: Mapping[int, Sequence[Address]],
        network: ContainerNetwork,
        process: SupervisedContainer,
        url: str,
        *,
        relayed: bool,
        data_links: bool,
    ) -> None:
        super().__init__(
            zookeeper, ToxiproxyClient(url), process, by_name=False, relayed=relayed, data_links=data_links
        )
        self._network = network
        self._published = process.container.published
        self._port_numbers = {"": NODE_PORT}

    def _reserve_all(self, node: int) -> None:
        """Reserves no ports, because each node has its own address."""

    def listen(self, node: int, plane: str = "control") -> str:
        return f"{self._network.bridge.address(self._network.host_number(node))}:{NODE_PORT}"

    def port_address(self, node: int, name: str) -> Address:
        port = self._port_numbers.setdefault(name, NODE_PORT + len(self._port_numbers))
        return Address(Address.parse(self.listen(node)).host, port)

    def relay(self, node: int) -> str:
        return f"{self._network.bridge.address(PEER_RELAYS)}:{RELAY_PORTS + self._network.nodes.index(node)}"

    def _listen_at(self, link: Link, end: Address) -> str:
        _, target, plane = link
        port = CLIENT_PORTS + self._network.nodes.index(int(target)) if plane == "client" else 0
        return f"{self._network.bridge.address(PROXIES)}:{port}"

    def _reached_at(self, link: Link, listening: Address) -> Address:
        """Returns a proxy's address. Client links are published on the loopback, except for nodes that join later."""
        port = self._published.get(listening.port) if link[2] == "client" else None
        return listening if port is None else Address("127.0.0.1", port)
