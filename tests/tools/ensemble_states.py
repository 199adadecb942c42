"""Reads the state of a ZooKeeper ensemble's servers, for the tests of faults on them."""

from pytest_kcontroller import KCluster
from pytest_kcontroller.cluster.capabilities import ZOOKEEPERS
from pytest_kcontroller.infra.timing import scaled


def states(kcluster: KCluster) -> list[str | None]:
    servers = kcluster._cluster.capability(ZOOKEEPERS)
    return [servers.zookeeper_state(server) for server in (1, 2, 3)]


def modes(kcluster: KCluster) -> dict[int, str | None]:
    servers = kcluster._cluster.capability(ZOOKEEPERS)
    return dict(kcluster.backend.driver.call(servers.zookeeper_modes(10)))


def leader(kcluster: KCluster) -> int:
    return next(server for server, mode in modes(kcluster).items() if mode == "leader")


def is_healthy(kcluster: KCluster) -> bool:
    """Returns whether there is one leader and two followers, none paused, and the nodes have converged."""
    kcluster.wait_until_converged()
    kcluster.check()
    cluster = kcluster._cluster

    reported: list[dict[int, str | None]] = []

    async def answers() -> str | None:
        reported.append(dict(await cluster.capability(ZOOKEEPERS).zookeeper_modes(10)))
        return str(reported[-1]) if None in reported[-1].values() else None

    kcluster.backend.driver.call(cluster.wait_until("each server answers", answers, timeout_s=scaled(30)))
    return states(kcluster) == ["S"] * 3 and sorted(map(str, reported[-1].values())) == [
        "follower",
        "follower",
        "leader",
    ]
