"""The `zookeeper_kill_leader` fault, which kills the leader of the ZooKeeper ensemble."""

from collections.abc import Sequence

from kcontroller_chaos import effects
from kcontroller_chaos.faults._zookeeper import LEADER, ServerFault, all_exited, modes, servers_with_role
from kcontroller_chaos.injection import Evidence, Injection


class KillLeader(ServerFault):
    """Kills the leader of the ZooKeeper ensemble with SIGKILL. Healing restarts it as a follower."""

    kind = "zookeeper_kill_leader"
    example = """\
[cluster]
zookeeper = 3

[[faults]]
kind = "zookeeper_kill_leader"
at_s = 2
duration_s = 3
"""
    min_zookeeper_servers = 3

    def declared_effects(self) -> Sequence[effects.Effect]:
        return (effects.ZooKeeperDown(servers="leader"),)

    async def select_servers(self, on: Injection) -> Sequence[int]:
        return (await servers_with_role(on, LEADER))[:1]

    async def probe(self, on: Injection) -> Evidence | None:
        """Checks that the process has exited and that another server reports being the leader."""
        others = [server for server, mode in (await modes(on)).items() if mode == LEADER and server not in on.kept]
        return {"leader": others[0]} if others and all_exited(on) else None
