"""Takes a snapshot of the kernel's connections, and attributes their ends to nodes."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from pytest_kcontroller.cluster.network.sockets import (
    ESTABLISHED,
    LISTEN,
    SYN_SENT,
    End,
    Socket,
    ip_sockets,
    socket_inodes,
    unix_peers,
)

LOOPBACK = ("127.0.0.1", "::1")
ANY_IPV4 = "0.0.0.0"
ANY_IPV6 = "::"
UNIX: End = ("unix", 0)


class Connection(NamedTuple):
    """A connection as one of its ends sees it. `node` and `peer` are the nodes at the two ends, if known.

    A connection that is not `open` remains in the kernel's table for up to a minute. If it is not `held` either, no
    process has its socket any more.
    """

    protocol: str
    local: End
    remote: End
    node: int | None
    peer: int | None
    open: bool
    held: bool
    outgoing: bool
    """Whether a socket listens on the remote address, which makes the local end the client."""

    @property
    def key(self) -> tuple[str, End, End]:
        """Identifies the connection, whichever end reports it."""
        return self.protocol, min(self.local, self.remote), max(self.local, self.remote)


@dataclass(frozen=True, slots=True)
class Traffic:
    connections: Sequence[Connection]
    """Both ends of each connection, even if the kernel has kept only one."""
    hidden: frozenset[tuple[int, int]] = frozenset()
    """The node and pid of each process whose sockets this user may not list."""


def local_traffic(pids: Mapping[int, Sequence[int]]) -> Traffic:
    """Returns the connections on this machine. `pids` has all processes of each node."""
    held: list[tuple[int, int]] = []
    hidden = set[tuple[int, int]]()
    # Tables first: a socket that is in a table is then also in its process, unless it has been closed.
    tcp = ip_sockets("tcp")
    udp = ip_sockets("udp")
    unix = unix_peers()
    for node, processes in pids.items():
        for pid in processes:
            try:
                held += [(inode, node) for inode in socket_inodes(pid)]
            except PermissionError:
                hidden.add((node, pid))
    owners = _unique(held)  # a socket in several nodes was inherited from the harness
    tcp = _without_closed_inodes(tcp, owners)
    bound = [(sock.local[0], owners.get(sock.inode)) for sock in tcp if sock.state == LISTEN]
    # A socket gets a loopback address other than the default only by binding to it.
    hosts = _unique((host, node) for host, node in bound if host.startswith("127.") and host not in LOOPBACK)
    connections = attribute("tcp", tcp, owners, hosts) + attribute("udp", udp, owners, {})
    connections += [
        Connection("unix", UNIX, UNIX, owners[inode], owners[peer], open=True, held=True, outgoing=False)
        for inode, peer in unix.items()
        if inode in owners and peer in owners
    ]
    return Traffic(connections, frozenset(hidden))


def _without_closed_inodes(tcp: list[Socket], owners: Mapping[int, int]) -> list[Socket]:
    """Clears the inode of each socket that a node closed after the table was read.

    No process has it then, so it would pass for a socket of a process outside the nodes.
    """
    listening = [sock.local for sock in tcp if sock.state == LISTEN and sock.inode in owners]
    ports = {port for _, port in listening}
    hosts = {host for host, _ in listening}.difference(LOOPBACK)
    unowned = {
        sock.inode
        for sock in tcp
        if sock.inode and sock.inode not in owners and (sock.local[1] in ports or sock.local[0] in hosts)
    }
    closed = unowned and unowned - {sock.inode for sock in ip_sockets("tcp")}
    return [sock._replace(inode=0) if sock.inode in closed else sock for sock in tcp] if closed else tcp


def container_traffic(pids: Mapping[int, Sequence[int]], hosts: Mapping[str, int]) -> Traffic:
    """Returns the connections in the nodes' containers. `hosts` maps each container's IP address to its node."""
    connections: list[Connection] = []
    for protocol in ("tcp", "udp"):
        sockets = [sock for processes in pids.values() for pid in processes[:1] for sock in ip_sockets(protocol, pid)]
        connections += attribute(protocol, sockets, {}, hosts)
    return Traffic(connections)


def attribute(
    protocol: str, sockets: Sequence[Socket], owners: Mapping[int, int], hosts: Mapping[str, int]
) -> list[Connection]:
    """Returns the connections of `sockets`. `owners` maps inodes to nodes, and `hosts` the addresses that one node uses."""
    listeners = _Listeners([sock for sock in sockets if not sock.remote[1]], owners)
    ends = {(sock.local, sock.remote): sock for sock in sockets if sock.remote[1]}

    def node_at(local: End, remote: End) -> int | None:
        if (socket := ends.get((local, remote))) is not None and socket.inode in owners:
            return owners[socket.inode]
        if socket is not None and socket.inode and owners:
            return None  # a process outside the nodes holds it
        node = listeners.node(local, remote)
        return hosts.get(local[0]) if node is None else node

    found: list[Connection] = []
    for (local, remote), socket in ends.items():
        other = ends.get((remote, local))
        node, peer = node_at(local, remote), node_at(remote, local)
        other_held = other is not None and other.inode != 0
        is_open = socket.state in (ESTABLISHED, SYN_SENT) or (socket.inode != 0 and other_held)
        outgoing = listeners.accepts(remote)
        found.append(Connection(protocol, local, remote, node, peer, is_open, socket.inode != 0, outgoing))
        if other is None:
            outgoing = listeners.accepts(local)
            found.append(Connection(protocol, remote, local, peer, node, is_open, held=False, outgoing=outgoing))
    return found


class _Listeners:
    """Finds the node that listens on an address, by the kernel's rules: a specific address wins over a wildcard."""

    def __init__(self, sockets: Sequence[Socket], owners: Mapping[int, int]) -> None:
        self._ports = {sock.local[1] for sock in sockets}
        self._bound = {sock.local for sock in sockets}
        self._nodes = _unique((sock.local, owners.get(sock.inode)) for sock in sockets)

    def accepts(self, end: End) -> bool:
        """The port alone does not tell: a client on one address may have the port of a server on another."""
        return any((host, end[1]) in self._bound for host in (end[0], ANY_IPV4, ANY_IPV6))

    def node(self, server: End, client: End) -> int | None:
        host, port = server
        if port not in self._ports:
            return None
        on_this_machine = host == client[0] or host.startswith("127.") or host in LOOPBACK
        wildcards = () if not on_this_machine else (ANY_IPV6,) if ":" in host else (ANY_IPV4, ANY_IPV6)
        bound = next(
            ((bound_host, port) for bound_host in (host, *wildcards) if (bound_host, port) in self._bound), None
        )
        return None if bound is None else self._nodes.get(bound)


def _unique[K](pairs: Iterable[tuple[K, int | None]]) -> dict[K, int]:
    """Maps each key that belongs to exactly one node to that node. None stands for a process outside the nodes."""
    nodes = defaultdict[K, set[int | None]](set)
    for key, node in pairs:
        nodes[key].add(node)
    return {key: node for key, found in nodes.items() if len(found) == 1 for node in found if node is not None}
