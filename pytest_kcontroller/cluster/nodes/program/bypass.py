"""Detects nodes that connect around the proxy of a link while a fault is on it.

A connection whose two ends are attributed to the link's ends is proof, and fails the fault. Anything less is a note. On
this machine, a closed connection has no process any more, so one that opens and closes between two polls is only a note.

A bypass is a TCP connection, connected UDP socket or Unix socket between the two nodes, a connection to another link's
proxy, or one to ZooKeeper that does not use the node's `{zk}`. Connections inside a node or from clients are none.

docs/4-internals/verdicts.md lists what goes unnoticed.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial

from pytest_kcontroller.cluster.capabilities import PEERS
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE, CONTROL_PLANE, ZOOKEEPER
from pytest_kcontroller.cluster.network.sockets import End
from pytest_kcontroller.cluster.network.watch import LinkWatch, current_watch
from pytest_kcontroller.cluster.nodes.base import NodeContext
from pytest_kcontroller.cluster.nodes.program.node import ProgramNode
from pytest_kcontroller.cluster.nodes.program.traffic import Connection, Traffic, container_traffic, local_traffic
from pytest_kcontroller.cluster.program import Program
from pytest_kcontroller.errors import BypassError
from pytest_kcontroller.infra.zookeeper.container import CLIENT_PORT
from pytest_kcontroller.model.cluster import Address

PROBE_HOST = "127.0.0.250"
"""The source address of the harness's probes on this machine, so that they do not count as use of a link."""
POLL_S = 0.1
CPU_SHARE = 0.05
"""Polls are spaced further apart if they would take more of one CPU than this."""
MAX_POLL_S = 20.0
"""The kernel keeps a closed connection for 60 s."""
ZOOKEEPER_HINT = "connect to the address that {zk} provides"
PEER_HINT = "connect to the address that {peers} provides, or publish {advertise} instead of the listen address"

Pair = frozenset[str]
"""The two ends of a link, in either direction."""
Key = tuple[str, End, End]


@dataclass(slots=True)
class _Watched:
    """The state of one `LinkWatch`."""

    closed_before: set[Key]
    pairs: set[Pair] = field(default_factory=set)
    identified: set[Key] = field(default_factory=set)
    """The connections to a node's port whose client was seen while it held the socket."""
    anonymous: dict[Key, tuple[int, int]] = field(default_factory=dict)
    """The node and port of the other connections to a node's port."""
    hidden: set[int] = field(default_factory=set)


class BypassDetector:
    """Polls the connections of a cluster's nodes while any fault is on its links."""

    def __init__(self, context: NodeContext, program: Program, nodes: Mapping[int, ProgramNode]) -> None:
        self._host = context.host
        self._monitor = context.monitor
        self._program = program
        self._nodes = nodes
        self._watches: dict[LinkWatch, _Watched] = {}
        self._polling: asyncio.Task[None] | None = None
        self._traffic = Traffic(())
        self._bypasses: list[tuple[Pair, Connection, BypassError]] = []
        self._hidden = set[int]()
        self._used = set[Pair]()
        self._taken_at = float("-inf")
        self._cost_s = 0.0
        linked = PEERS in program.capabilities and not self._host.containers
        self._earlier = {connection.key for connection in local_traffic({}).connections} if linked else set[Key]()
        """The connections that an earlier cluster may have left at the same proxies."""

    def check_link(self, source: str, target: str) -> None:
        """Adds the link to the current watch. Raises BypassError if its ends are connected around the proxy."""
        pair = frozenset((source, ZOOKEEPER if target.startswith(ZOOKEEPER) else target))
        watch = current_watch.get()
        watched = None if watch is None else self._watches.get(watch)
        if source in (CLIENT, target) or (watched is not None and pair in watched.pairs):
            return
        if watched is None or asyncio.get_running_loop().time() - self._taken_at > POLL_S:
            self._take(*self._reader()())
        for ends, connection, error in self._bypasses:
            if ends == pair and connection.open:
                if watch is not None:
                    watch.report(str(error))
                raise error
        if watch is not None and not watch.closed:
            (watched or self._begin(watch)).pairs.add(pair)

    def _begin(self, watch: LinkWatch) -> _Watched:
        connections = self._traffic.connections
        watched = self._watches[watch] = _Watched({connection.key for connection in connections if not connection.open})
        watched.identified = {connection.key for connection in connections if connection.open}
        watch.finish = partial(self._finish, watch)
        if self._polling is None:
            self._polling = asyncio.create_task(self._poll(), name="watch for bypasses")
        return watched

    async def _finish(self, watch: LinkWatch) -> None:
        try:
            if not self._monitor.stopping:
                self._take(*self._reader()())
                watch.notes += [] if watch.bypass else self._notes(self._watches[watch])
        finally:
            del self._watches[watch]
            if not self._watches:
                self.stop()

    def stop(self) -> None:
        if self._polling is not None:
            self._polling.cancel()
            self._polling = None

    async def _poll(self) -> None:
        while True:
            await asyncio.tasks.sleep(min(max(POLL_S, self._cost_s / CPU_SHARE), MAX_POLL_S))
            # In a thread, because a large table must not delay the probes.
            self._take(*await asyncio.get_running_loop().run_in_executor(None, self._reader()))

    def _reader(self) -> Callable[[], tuple[Traffic, float, float]]:
        """Returns a thread-safe function that returns a snapshot, the time at which it began, and its CPU time."""
        at = asyncio.get_running_loop().time()
        began_s = time.thread_time()
        pids = {node: [member.pid for member in process.processes()] for node, process in self._nodes.items()}
        hosts = {Address.parse(self._host.links.listen(node)).host: node for node in pids}
        listing_s = time.thread_time() - began_s

        def read() -> tuple[Traffic, float, float]:
            began_s = time.thread_time()
            traffic = container_traffic(pids, hosts) if self._host.containers else local_traffic(pids)
            return traffic, at, listing_s + time.thread_time() - began_s

        return read

    def _take(self, traffic: Traffic, at: float, cost_s: float) -> None:
        """Evaluates a snapshot, and reports to the watches."""
        if at < self._taken_at:
            return  # it may have connections that were closed before a watch began
        began_s = time.thread_time()
        # A process that is exiting is hidden for a moment.
        self._hidden = {node for node, _ in traffic.hidden & self._traffic.hidden}
        self._traffic = traffic
        self._taken_at = at
        self._bypasses = list(self._classify(traffic))
        for watch, watched in self._watches.items():
            for pair, connection, error in self._bypasses:
                if pair in watched.pairs and (connection.open or connection.key not in watched.closed_before):
                    watch.report(str(error))
            watched.hidden |= self._hidden
            for connection in traffic.connections:
                if (
                    connection.outgoing
                    and connection.peer is not None
                    and (key := connection.key) not in watched.closed_before
                ):
                    if connection.held or connection.node is not None or self._host.containers:
                        watched.identified.add(key)
                    else:
                        watched.anonymous[key] = connection.peer, connection.remote[1]
        self._cost_s = cost_s + time.thread_time() - began_s

    def _classify(self, traffic: Traffic) -> Iterator[tuple[Pair, Connection, BypassError]]:
        """Yields the connections that bypass a link, and records the links that are in use."""
        proxies = self._proxies()
        zookeepers = self._zookeepers()
        for connection in sorted(traffic.connections, key=lambda connection: not connection.outgoing):
            source, target = proxies.get(connection.remote, ("", ""))
            if source and connection.local[0] != PROBE_HOST and connection.key not in self._earlier:
                self._used.add(frozenset((source, target)))
            if connection.node is None:
                continue
            node = str(connection.node)
            if connection.peer not in (None, connection.node):
                target = str(connection.peer)
                how = _describe(connection)
            elif connection.protocol == "tcp" and connection.remote in zookeepers:
                target = ZOOKEEPER
                how = _describe(connection)
            elif source and node not in (source, target):
                how = f"at {_format(connection.remote)}, the proxy for {'clients' if source == CLIENT else f'node {source}'}"
            else:
                continue
            name = "ZooKeeper" if target == ZOOKEEPER else f"node {target}"
            verb = ("is connected" if connection.open else "has connected") + ("" if source else " directly")
            what = f"node {node} {verb} to {name} {how}, bypassing the proxy between them"
            hint = ZOOKEEPER_HINT if target == ZOOKEEPER else PEER_HINT
            yield frozenset((node, target)), connection, BypassError(what, hint=hint)

    def _proxies(self) -> dict[End, tuple[str, str]]:
        """Maps the address of each proxy to the source and target of its link."""
        links = self._host.links
        names = [str(node) for node in self._nodes]
        found = {address: (name, ZOOKEEPER) for name in names for address in links.to_zookeeper(int(name))}
        found |= {links.address(CLIENT, name, CLIENT_PLANE): (CLIENT, name) for name in names}
        found |= {links.address(a, b, CONTROL_PLANE): (a, b) for a in names for b in names}
        return {(address.host, address.port): link for address, link in found.items()}

    def _zookeepers(self) -> set[End]:
        """Returns the addresses of ZooKeeper's servers, and of the relays between them and the proxies."""
        host = self._host
        relays = [address for addresses in host.relays.addresses.values() for address in addresses]
        found = {(address.host, address.port) for address in (*host.zookeeper.addresses, *relays)}
        if host.containers:
            from pytest_kcontroller.cluster.hosts.docker.host import DockerHost

            assert isinstance(host, DockerHost)
            places = host.network.zookeeper_addresses(len(host.zookeeper.servers))
            found |= {(place.ip, CLIENT_PORT) for place in places}
        return found

    def _notes(self, watched: _Watched) -> Iterator[str]:
        pairs = {pair for pair in watched.pairs if ZOOKEEPER not in pair}
        nodes = sorted({int(end) for pair in pairs for end in pair})
        unused = bool(pairs) and not pairs & self._used
        if unused:
            links = ", ".join(sorted("-".join(sorted(pair, key=int)) for pair in pairs))
            yield f"no node was seen using the links between nodes ({links}), so the fault may have affected no traffic"
        ports = sorted(
            {
                (node, port)
                for key, (node, port) in watched.anonymous.items()
                if node in nodes and key not in watched.identified and (unused or port not in self._proxied(node))
            }
        )
        if ports:
            where = ", ".join(f"port {port} of node {node}" for node, port in ports)
            yield (
                f"connections to {where} closed before their client could be identified; "
                "if another node opened them, they bypassed the fault"
            )
        for node in sorted(watched.hidden):
            if any(str(node) in pair for pair in watched.pairs):
                yield f"this user may not list the sockets of a process of node {node}, so it may have bypassed the fault"

    def _proxied(self, node: int) -> set[object]:
        """Returns the node's ports that other nodes reach through proxies. The relays' connections end there."""
        values = self._nodes[node].values
        uses = self._program.uses
        names = [name for name in self._program.ports if uses(f"advertise:{name}") or uses(f"peers:{name}")]
        return {values["port"], *(values[f"port:{name}"] for name in names)}


def _describe(connection: Connection) -> str:
    if connection.protocol == "unix":
        return "over a Unix socket"
    return f"at {_format(connection.remote)}" + (" over UDP" if connection.protocol == "udp" else "")


def _format(end: End) -> str:
    return f"[{end[0]}]:{end[1]}" if ":" in end[0] else f"{end[0]}:{end[1]}"
