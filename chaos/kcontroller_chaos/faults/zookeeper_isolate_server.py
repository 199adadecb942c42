"""The `zookeeper_isolate_server` fault, which cuts one ZooKeeper server off from its peers.

Evidence: the server runs but has stopped serving, and the other two serve under a leader.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos import effects
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._zookeeper import ELECTION_S, FOLLOWER, LEADER, RoleFault, modes, servers_of
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZOOKEEPER_LINKS, ZOOKEEPERS
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.process_states import RUNNING


@dataclass(frozen=True, slots=True, kw_only=True)
class IsolateServer(RoleFault):
    """Cuts one ZooKeeper server off from its peers. Its clients get stale reads until it drops them, 2 s later."""

    kind = "zookeeper_isolate_server"
    example = """\
[cluster]
zookeeper = 3

[[faults]]
kind = "zookeeper_isolate_server"
server = "leader"
at_s = 2
duration_s = 4
"""
    min_zookeeper_servers = 3
    needs = (ZOOKEEPERS, ZOOKEEPER_LINKS)

    server: str = parameter(FOLLOWER, "role of the server", choices=(FOLLOWER, LEADER))

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ZooKeeperIsolation(servers=self.server),)

    async def inject(self, on: Injection) -> None:
        """Keeps the server and its role. A server that does not report its role in time may be the leader."""
        (server,) = await self.select_servers(on)
        reported = await modes(on)
        on.kept += [server, reported[server] or LEADER]
        await on.cluster.capability(ZOOKEEPER_LINKS).isolate(server)

    async def probe(self, on: Injection) -> Evidence | None:
        server, role = on.kept
        reported = await modes(on)
        if reported.pop(server) is not None or servers_of(on).zookeeper_state(server) != RUNNING:
            return None
        by_mode = {mode: other for other, mode in reported.items()}
        if LEADER not in by_mode or FOLLOWER not in by_mode:
            return None
        return {"servers": [server], "role": role, "leader": by_mode[LEADER]}

    async def verify_active(self, on: Injection) -> None:
        server, _ = on.kept
        reported = await modes(on)
        if reported[server] is not None:
            raise EnvironmentFailure(f"ZooKeeper server {server} was isolated, but serves as a {reported[server]}")

    async def heal(self, on: Injection) -> None:
        if on.kept:
            server, _ = on.kept
            await on.cluster.capability(ZOOKEEPER_LINKS).rejoin(server)

    def within_s(self, on: Injection) -> float:
        """The servers first have to notice the cut, and may then need an election."""
        return 2 * ELECTION_S

    @classmethod
    def generate_random(cls, draw: Random) -> Self:
        return cls(server=draw.choice((FOLLOWER, LEADER)))
