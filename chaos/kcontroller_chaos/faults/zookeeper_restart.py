"""The `zookeeper_restart` fault."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._zookeeper import (
    ALL,
    FOLLOWER,
    LEADER,
    ServerFault,
    all_exited,
    modes,
    servers_with_role,
    verify_down,
)
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZooKeepers


@dataclass(frozen=True, slots=True, kw_only=True)
class RestartServer(ServerFault):
    """Kills one or all ZooKeeper servers with SIGKILL. Healing restarts them on their data."""

    kind = "zookeeper_restart"
    example = """\
[[faults]]
kind = "zookeeper_restart"
server = "all"
at_s = 2
duration_s = 1
"""

    server: str = parameter(FOLLOWER, "role of the server; ignored if standalone", choices=(FOLLOWER, LEADER, ALL))

    async def select_servers(self, on: Injection) -> Sequence[int]:
        servers = await servers_with_role(on, self.server)
        return servers if self.server == ALL else servers[:1]

    async def inject_server(self, servers: ZooKeepers, server: int) -> None:
        await servers.kill_zookeeper(server)

    async def probe(self, on: Injection) -> Evidence | None:
        """Checks that the processes have exited and that their ports do not respond."""
        reported = await modes(on)
        return {"answers": False} if all_exited(on) and not any(reported[server] for server in on.kept) else None

    async def verify_active(self, on: Injection) -> None:
        verify_down(on)

    def within_s(self, on: Injection) -> float:
        return 5.0
