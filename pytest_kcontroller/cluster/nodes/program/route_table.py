"""What the advertise relay needs to know about a cluster. The harness rewrites it in a file after each change."""

import pickle
from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.atomic_files import write_atomically


@dataclass(frozen=True, slots=True)
class NodeAddresses:
    """One node's addresses. `listen` and `advertised` have an entry for each port, in the same order on all nodes."""

    relay: Address
    """Where the links to the node end."""
    listen: tuple[Address, ...]
    advertised: tuple[Address, ...]


@dataclass(slots=True)
class RouteTable:
    nodes: dict[int, NodeAddresses] = field(default_factory=dict)
    """Includes the nodes that may join later."""
    roots: dict[int, int] = field(default_factory=dict)
    """The node of each root pid."""
    launching: int = 0
    """The number of nodes that may already run, although `roots` does not have them yet."""
    proxies: dict[tuple[int, int], Address] = field(default_factory=dict)
    """The proxy of each link, by source and target."""
    impaired: dict[tuple[int, int], dict[str, float]] = field(default_factory=dict)
    """The links that have toxics, each with the delay of `slow_close` in seconds by stream."""
    data_proxies: dict[tuple[int, int], Address] = field(default_factory=dict)
    client_proxies: dict[int, Address] = field(default_factory=dict)
    """Like `proxies`, for the other planes of Kafka-compatible nodes."""

    def write(self, path: Path) -> None:
        with write_atomically(path, mode=0o600) as file:
            pickle.dump(self, file)

    @staticmethod
    def read(path: Path) -> RouteTable:
        table: RouteTable = pickle.loads(path.read_bytes())
        return table
