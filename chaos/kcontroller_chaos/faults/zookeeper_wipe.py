"""The `zookeeper_wipe` fault, which restarts ZooKeeper with empty data directories."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos import effects
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults._zookeeper import ALL, ELECTION_S, servers_of, servers_with_role
from kcontroller_chaos.injection import EVERYTHING, Evidence, Injection, is_wipe
from pytest_kcontroller.cluster.capabilities import ZOOKEEPERS
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.zookeeper.session import Exists, GetChildren, Stat, ZkSession

SYSTEM_ZNODE = "zookeeper"


@dataclass(frozen=True, slots=True, kw_only=True)
class Wipe(Fault):
    """Kills all ZooKeeper servers with SIGKILL, deletes their data and restarts them at once. Healing restores no data."""

    kind = "zookeeper_wipe"
    example = """\
[system]
command = "{python} -m my_service {zk}"

[[faults]]
kind = "zookeeper_wipe"
at_s = 2
"""
    on_zookeeper = ends_session = needs_program = True
    needs = (ZOOKEEPERS,)
    claims = (EVERYTHING,)

    def declared_effects(self) -> Sequence[effects.Effect]:
        return effects.ZooKeeperDown(), effects.ZooKeeperWipe()

    async def inject(self, on: Injection) -> None:
        on.kept += await servers_with_role(on, ALL)
        try:
            await servers_of(on).wipe_zookeeper()
        except UsageError:
            on.kept.clear()  # the servers belong to another fault, which heals them
            raise
        await servers_of(on).recover_zookeeper(on.kept)

    async def observe(self, on: Injection) -> Evidence:
        """Checks that ZooKeeper serves no znode from before the wipe. Clients may have created new ones already."""
        wipe = await on.feed.wait(is_wipe, since=on.since)
        created_ms = await on.cluster.write("ZooKeeper's root was read", _top_znodes)
        if old := [path for path, at_ms in created_ms.items() if at_ms < wipe["time_ms"]]:
            raise EnvironmentFailure(f"the znode {old[0]} has survived the wipe")
        return {"servers": list(on.kept), "zxid": wipe["zxid"], "t_us": wipe["t_us"], "old_znodes": 0}

    async def heal(self, on: Injection) -> None:
        """Starts the servers if the injection was interrupted."""
        if on.kept:
            await servers_of(on).recover_zookeeper(on.kept)

    def within_s(self, on: Injection) -> float:
        return ELECTION_S


async def _top_znodes(session: ZkSession) -> dict[str, int]:
    """Returns the creation time of each child of the root. No other znode is older than its ancestor among them."""
    names = getattr(await session.submit(GetChildren("/")), "names", ())
    stats = {f"/{name}": await session.submit(Exists(f"/{name}")) for name in names if name != SYSTEM_ZNODE}
    return {path: stat.ctime_ms for path, stat in stats.items() if isinstance(stat, Stat)}
