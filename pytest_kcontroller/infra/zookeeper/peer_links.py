"""Proxies on the quorum and election links between the servers of an ensemble, which can cut and delay them.

Each server's zoo.cfg has its own real ports and, for each peer, the ports of two proxies that only this server uses.
The proxies are those of the embedded toxiproxy, and run in the caller's event loop. A toxiproxy server would not do,
because it can neither rewrite a message (`CallBackRequest`) nor retry a connection (`QuorumProxy`).
"""

import asyncio
import struct
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import permutations

from pytest_kcontroller.infra.toxiproxy.connection import Endpoint, ToxicEntry
from pytest_kcontroller.infra.toxiproxy.pipes import Chunk
from pytest_kcontroller.infra.toxiproxy.proxy import Proxy
from pytest_kcontroller.infra.toxiproxy.toxics import Cut, Latency, Stub, Toxic
from pytest_kcontroller.infra.zookeeper.ports import EnsembleMember
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.model.toxics import STREAMS, Stream
from pytest_kcontroller.runtime.nursery import shielded
from pytest_kcontroller.runtime.rng import NamedRng

DIAL_ATTEMPTS = 100
DIAL_RETRY_S = 0.02


@dataclass(slots=True)
class CallBackRequest(Toxic):
    """Replaces the only message on an election connection to a server with a higher number.

    That server closes the connection and calls back (ZooKeeper's QuorumCnxManager). It would bypass its proxy, because
    the message has the sender's real address. Given only the sender's number, as ZooKeeper 3.4 sends it, the server
    takes the address from its own zoo.cfg.
    """

    sender: int = 0

    async def run(self, stub: Stub) -> None:
        message = struct.pack(">q", self.sender)
        while (chunk := await stub.source.get()) is not None:
            if not stub.passed:
                stub.passed = len(message)
                await stub.sink.put(Chunk(message, chunk.at))
        await stub.sink.put(None)


class QuorumProxy(Proxy):
    """Waits for a newly elected leader to open its quorum port.

    A follower retries a refused connection. If a proxy accepted and closed it, the follower would start another
    election instead, and the leader would wait for it until initLimit.
    """

    async def _dial(self) -> Endpoint | None:
        for _ in range(DIAL_ATTEMPTS):
            if (leader := await super()._dial()) is not None:
                return leader
            await asyncio.tasks.sleep(DIAL_RETRY_S)
        return None


class PeerLink:
    """The proxies through which the server `source` connects to the server `target`."""

    def __init__(self, source: EnsembleMember, target: EnsembleMember) -> None:
        self.source = source.number
        self.target = target.number
        quorum_port, election_port = target.ports[target.number - 1]
        self._quorum = _make_proxy(QuorumProxy, quorum_port.number)
        self._election = _make_proxy(Proxy, election_port.number)

    async def start(self) -> None:
        if self.source < self.target:
            await _set_toxic(self._election, "call_back", "upstream", CallBackRequest(self.source))
        await self._quorum.start()
        await self._election.start()

    @property
    def ports(self) -> tuple[int, int]:
        """The quorum and election port that `source` connects to."""
        return Address.parse(self._quorum.listen).port, Address.parse(self._election.listen).port

    async def set_cut(self, is_cut: bool) -> None:
        for proxy in (self._quorum, self._election):
            for stream in STREAMS:
                await _set_toxic(proxy, f"cut_{stream}", stream, Cut() if is_cut else None)

    async def set_lag(self, lag_ms: int) -> None:
        """Delays what `target` sends to `source` as its leader."""
        await _set_toxic(self._quorum, "lag", "downstream", Latency(lag_ms) if lag_ms else None)

    async def stop(self) -> None:
        await self._quorum.stop()
        await self._election.stop()


class PeerLinks:
    """The links between all servers. A link stays cut for as long as either of its servers is isolated."""

    def __init__(self, members: Sequence[EnsembleMember]) -> None:
        self._links = [PeerLink(source, target) for source, target in permutations(members, 2)]
        self._changes = asyncio.Lock()
        self.isolated: set[int] = set()
        self.lags_ms: dict[int, int] = {}

    async def start(self) -> None:
        for link in self._links:
            await link.start()

    def route(self, member: EnsembleMember) -> EnsembleMember:
        """Returns the member with the ports of its proxies."""
        proxies = {link.target: link.ports for link in self._links if link.source == member.number}
        return replace(member, proxies=proxies)

    @property
    def has_proxies(self) -> bool:
        return bool(self._links)

    async def isolate(self, number: int) -> None:
        self.isolated.add(number)
        await shielded(self._apply())

    async def rejoin(self, number: int) -> None:
        self.isolated.discard(number)
        await shielded(self._apply())

    async def lag(self, number: int, lag_ms: int) -> None:
        self.lags_ms[number] = lag_ms
        await shielded(self._apply())

    async def heal(self) -> None:
        self.isolated.clear()
        self.lags_ms.clear()
        await shielded(self._apply())

    async def _apply(self) -> None:
        async with self._changes:
            for link in self._links:
                await link.set_cut(link.source in self.isolated or link.target in self.isolated)
                await link.set_lag(self.lags_ms.get(link.source, 0))

    async def stop(self) -> None:
        for link in self._links:
            await link.stop()


def _make_proxy(kind: type[Proxy], port: int) -> Proxy:
    name = f"peer-{port}"
    return kind(name, "127.0.0.1:0", f"127.0.0.1:{port}", NamedRng(0).stream(name), strict=False)


async def _set_toxic(proxy: Proxy, name: str, stream: Stream, toxic: Toxic | None) -> None:
    """Adds or updates the toxic with this name. None removes it."""
    entry = next((entry for entry in proxy.toxics if entry.name == name), None)
    if entry is None:
        if toxic is not None:
            await proxy.add(ToxicEntry(name, stream, 1.0, toxic))
    elif toxic is None:
        await proxy.remove(entry)
    elif toxic != entry.toxic:
        await proxy.update(entry, toxic, 1.0)
