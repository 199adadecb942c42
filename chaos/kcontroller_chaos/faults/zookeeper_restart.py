"""The `zookeeper_restart` fault."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._zookeeper import (
    ALL,
    FOLLOWER,
    LEADER,
    OnZooKeeper,
    have_ended,
    modes,
    must_have_ended,
    who_is,
)
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.cluster.capabilities import ZooKeepers


@dataclass(frozen=True, slots=True, kw_only=True)
class RestartServer(OnZooKeeper):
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

    async def chosen(self, on: Injection) -> Sequence[int]:
        servers = await who_is(on, self.server)
        return servers if self.server == ALL else servers[:1]

    async def strike(self, servers: ZooKeepers, server: int) -> None:
        await servers.kill_zookeeper(server)

    async def seen(self, on: Injection) -> Evidence | None:
        """Checks that the processes have exited and that their ports do not respond."""
        reported = await modes(on)
        return {"answers": False} if have_ended(on) and not any(reported[server] for server in on.kept) else None

    async def verify_active(self, on: Injection) -> None:
        must_have_ended(on)

    def within_s(self, on: Injection) -> float:
        return 5.0
