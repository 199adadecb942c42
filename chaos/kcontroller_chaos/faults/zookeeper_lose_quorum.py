"""The `zookeeper_lose_quorum` fault, which kills a majority of the ZooKeeper ensemble."""

from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._zookeeper import (
    ALL,
    FOLLOWER,
    ServerFault,
    all_exited,
    format_modes,
    modes,
    servers_with_role,
)
from kcontroller_chaos.injection import Evidence, Injection
from pytest_kcontroller.errors import EnvironmentFailure


class LoseQuorum(ServerFault):
    """Kills a majority of the ZooKeeper ensemble with SIGKILL, followers first. Healing restarts them."""

    kind = "zookeeper_lose_quorum"
    example = """\
[cluster]
zookeeper = 3

[[faults]]
kind = "zookeeper_lose_quorum"
at_s = 2
duration_s = 2
"""
    min_zookeeper_servers = 3

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ZooKeeperDown(),)

    async def select_servers(self, on: Injection) -> Sequence[int]:
        servers = await servers_with_role(on, ALL)
        followers = await servers_with_role(on, FOLLOWER)
        others = [server for server in servers if server not in followers]
        return [*followers, *others][: len(servers) // 2 + 1]

    async def probe(self, on: Injection) -> Evidence | None:
        """Checks that the processes have exited and that no remaining server serves clients."""
        return {"serving": 0} if all_exited(on) and not any((await modes(on)).values()) else None

    async def verify_active(self, on: Injection) -> None:
        await ServerFault.verify_active(self, on)
        if any((reported := await modes(on)).values()):
            raise EnvironmentFailure(f"ZooKeeper had lost its quorum, but is serving again ({format_modes(reported)})")
