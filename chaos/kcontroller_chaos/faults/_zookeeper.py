"""Base class and helpers for faults on ZooKeeper servers.

The evidence is the process state and the response to `srvr`. A `server-of:` target is resolved with `cons`.
"""

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault, parameter
from kcontroller_chaos.faults._reactions import session_now
from kcontroller_chaos.injection import EVERYTHING, NO_NODE, Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZOOKEEPERS, Capability, ZooKeepers
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled

LEADER = "leader"
FOLLOWER = "follower"
ALL = "all"
PROBE_TIMEOUT_S = 0.5
POLL_US = 50_000
ELECTION_S = 10.0
"""Maximum duration of a ZooKeeper leader election, before KC_TIMEOUT_SCALE."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ServerFault(Fault):
    """A fault on ZooKeeper servers. `Injection.kept` holds the ids of the affected servers."""

    on_zookeeper = True
    ends_session = True
    needs: ClassVar[tuple[Capability[object], ...]] = (ZOOKEEPERS,)
    claims = (EVERYTHING,)

    async def inject(self, on: Injection) -> None:
        """Applies the fault to its servers. Stores their ids first, so that `heal` reverts a partial injection."""
        on.kept += await self.select_servers(on)
        for server in on.kept:
            await self.inject_server(servers_of(on), server)

    @abstractmethod
    async def select_servers(self, on: Injection) -> Sequence[int]:
        """Returns the servers to affect. Raises EnvironmentFailure if none has the required role."""

    async def inject_server(self, servers: ZooKeepers, server: int) -> None:
        """Applies the fault to one server. The default is SIGKILL."""
        await servers.kill_zookeeper(server)

    async def observe(self, on: Injection) -> Evidence:
        while not on.kept or (evidence := await self.probe(on)) is None:
            await on.clock.sleep_us(POLL_US)
        return {"servers": list(on.kept), "t_us": on.clock.now_us(), **evidence}

    @abstractmethod
    async def probe(self, on: Injection) -> Evidence | None:
        """Probes the servers and returns evidence of the fault's effect, or None if it is not visible yet."""

    async def verify_active(self, on: Injection) -> None:
        for server in on.kept:
            if (state := servers_of(on).zookeeper_state(server)) is not None:
                raise EnvironmentFailure(f"ZooKeeper server {server} had exited, but is running again (state {state})")

    async def heal(self, on: Injection) -> None:
        if on.kept:
            await servers_of(on).recover_zookeeper(on.kept)

    def within_s(self, on: Injection) -> float:
        return ELECTION_S


@dataclass(frozen=True, slots=True, kw_only=True)
class RoleFault(ServerFault):
    """A fault on one server, chosen by its role or by the target `server-of:`, or on all servers."""

    server: str = parameter(FOLLOWER, "role of the server; ignored if standalone", choices=(FOLLOWER, LEADER, ALL))

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ZooKeeperDown(servers=self.server),)

    async def select_servers(self, on: Injection) -> Sequence[int]:
        if on.client != NO_NODE:
            return [await _server_of_session(on)]
        servers = await servers_with_role(on, self.server)
        return servers if self.server == ALL else servers[:1]

    async def observe(self, on: Injection) -> Evidence:
        """With `server-of:`, adds the node and the session that the server listed just before the fault."""
        evidence = await ServerFault.observe(self, on)
        return (
            evidence if on.client == NO_NODE else {**evidence, "client": on.client, "client_session": hex(on.session)}
        )

    def within_s(self, on: Injection) -> float:
        return 5.0


async def _server_of_session(on: Injection) -> int:
    """Waits until one server lists the session among its connections (`cons`). Raises EnvironmentFailure on timeout.

    The node's relay must show the same open connection before and after the query, or the session may have moved.
    """
    deadline_us = on.clock.now_us() + round(scaled(ELECTION_S) * 1e6)
    while on.clock.now_us() <= deadline_us:
        before = session_now(on, on.client)
        server = await servers_of(on).zookeeper_server_of(on.session, PROBE_TIMEOUT_S)
        if server is not None and before is not None and before.connected and before == session_now(on, on.client):
            return server
        await on.clock.sleep_us(POLL_US)
    raise EnvironmentFailure(f"the session {on.session:#x} of node {on.client} is connected to no ZooKeeper server")


def servers_of(on: Injection) -> ZooKeepers:
    return on.cluster.capability(ZOOKEEPERS)


async def modes(on: Injection) -> dict[int, str | None]:
    """Returns the mode that each server reports, or None for a server that is not serving clients."""
    return dict(await servers_of(on).zookeeper_modes(PROBE_TIMEOUT_S))


async def servers_with_role(on: Injection, role: str) -> list[int]:
    """Waits until some server has this role, and returns all that do. A standalone server has every role.

    Raises EnvironmentFailure on timeout.
    """
    deadline_us = on.clock.now_us() + round(scaled(ELECTION_S) * 1e6)
    while True:
        reported = await modes(on)
        servers = (
            list(reported) if role == ALL or len(reported) == 1 else [n for n, mode in reported.items() if mode == role]
        )
        if servers:
            return servers
        if on.clock.now_us() > deadline_us:
            raise EnvironmentFailure(f"no ZooKeeper server reports the role {role}: {format_modes(reported)}")
        await on.clock.sleep_us(POLL_US)


def format_modes(reported: dict[int, str | None]) -> str:
    return ", ".join(f"{server}: {mode or 'not serving'}" for server, mode in reported.items())


def all_exited(on: Injection) -> bool:
    return all(servers_of(on).zookeeper_state(server) is None for server in on.kept)
