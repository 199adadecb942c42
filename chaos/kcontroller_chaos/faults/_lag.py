"""The steps of `lagging_follower`, on the simulator and on a real ensemble."""

from contextlib import suppress
from dataclasses import dataclass
from typing import NamedTuple

from kcontroller_chaos.faults._reactions import session_now
from kcontroller_chaos.faults._zookeeper import ELECTION_S, LEADER, POLL_US, PROBE_TIMEOUT_S, modes, servers_with_role
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import SIMULATOR_FAULTS, ZOOKEEPER_LINKS
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.zookeeper.session import Delete, NoNodeError, ZkSession

SIMULATED_POLL_US = 5_000
ABSENT_ZNODE = "/zookeeper/kcontroller-lag-probe"


@dataclass(frozen=True, slots=True)
class SimulatedLag:
    """Gives the node a lagging follower of its own."""

    lag_ms: int

    async def inject(self, on: Injection) -> None:
        on.cluster.capability(SIMULATOR_FAULTS).lag(on.node, self.lag_ms)

    async def observe(self, on: Injection) -> Evidence:
        """Waits until the node's server is missing a transaction that is in ZooKeeper's log."""
        while True:
            lag_ms, behind = on.cluster.capability(SIMULATOR_FAULTS).lag_of(on.node)
            if lag_ms and behind:
                return {"behind": behind, "zxid": on.feed.zxid, "t_us": on.clock.now_us()}
            await on.clock.sleep_us(SIMULATED_POLL_US)

    async def verify_active(self, on: Injection) -> None:
        lag_ms, _ = on.cluster.capability(SIMULATOR_FAULTS).lag_of(on.node)
        _check_lag(on, lag_ms, self.lag_ms)

    async def heal(self, on: Injection) -> None:
        on.cluster.capability(SIMULATOR_FAULTS).lag(on.node, 0)


class _Follower(NamedTuple):
    server: int
    moved: bool
    """Whether the node was connected to the leader, and had to reconnect."""


@dataclass(frozen=True, slots=True)
class EnsembleLag:
    """Delays what the leader sends to the node's server. A leader cannot lag, so a node on it moves to a follower."""

    lag_ms: int

    async def inject(self, on: Injection) -> None:
        links = on.cluster.capability(ZOOKEEPER_LINKS)
        leaders = await servers_with_role(on, LEADER)
        server = await _wait_for_server(on)
        moved = server in leaders
        if moved:
            async with links.avoiding(on.node, server):
                server = await _wait_for_server(on, other_than=server)
        on.kept.append(_Follower(server, moved))
        await links.add_lag(server, self.lag_ms)
        with suppress(EnvironmentFailure):  # the admin session leaves that server, and admin actions may be waiting
            await on.cluster.owner_of(ABSENT_ZNODE)

    async def observe(self, on: Injection) -> Evidence:
        while not on.kept or (evidence := await self._probe(on)) is None:
            await on.clock.sleep_us(POLL_US)
        return evidence

    async def _probe(self, on: Injection) -> Evidence | None:
        """Checks that the follower still lacks a committed transaction after a third of the lag."""
        (follower,) = on.kept
        links = on.cluster.capability(ZOOKEEPER_LINKS)
        before = await links.zxids(PROBE_TIMEOUT_S)
        try:
            await on.cluster.write("the lag was measured", _advance_zxid)
        except EnvironmentFailure:  # the admin session is reconnecting
            return None
        await on.clock.sleep_us(self.lag_ms * 1000 // 3)
        after = await links.zxids(PROBE_TIMEOUT_S)
        if follower.server not in after:
            return None
        lacks_the_write = after[follower.server] <= max(before.values(), default=0)
        behind = max(after.values()) - after[follower.server]
        if not (lacks_the_write and behind):
            return None
        return {
            "behind": behind,
            "zxid": on.feed.zxid,
            "t_us": on.clock.now_us(),
            "server": follower.server,
            "servers": sorted(links.lags_ms()),
            "moved": follower.moved,
        }

    async def verify_active(self, on: Injection) -> None:
        (follower,) = on.kept
        reported = await modes(on)
        if reported[follower.server] == LEADER:
            raise EnvironmentFailure(f"ZooKeeper server {follower.server} has become the leader, which cannot lag")
        lags_ms = on.cluster.capability(ZOOKEEPER_LINKS).lags_ms()
        _check_lag(on, lags_ms.get(follower.server, 0), self.lag_ms)

    async def heal(self, on: Injection) -> None:
        for follower in on.kept:
            await on.cluster.capability(ZOOKEEPER_LINKS).remove_lag(follower.server, self.lag_ms)


def _check_lag(on: Injection, actual_ms: int, wanted_ms: int) -> None:
    if actual_ms < wanted_ms:
        raise EnvironmentFailure(f"node {on.node}'s ZooKeeper server lags by {actual_ms} ms, not {wanted_ms} ms")


async def _advance_zxid(session: ZkSession) -> None:
    """A failed write changes no znode, but is a transaction that every server applies."""
    with suppress(NoNodeError):
        await session.submit(Delete(ABSENT_ZNODE))


async def _wait_for_server(on: Injection, *, other_than: int | None = None) -> int:
    """Returns the server of the targeted session, or of a session that has replaced it."""
    timeout_s = scaled(ELECTION_S)
    deadline_us = on.clock.now_us() + round(timeout_s * 1e6)
    known = len(on.cluster.sessions(on.node))
    while on.clock.now_us() <= deadline_us:
        targeted = session_now(on, on.node) or on.cluster.session(on.node)
        for session in (targeted, *on.cluster.sessions(on.node)[known:]):
            if session is not None and session.connected and session.server != other_than:
                return session.server
        await on.clock.sleep_us(POLL_US)
    raise EnvironmentFailure(f"node {on.node} did not connect to a ZooKeeper follower within {timeout_s:g} s")
