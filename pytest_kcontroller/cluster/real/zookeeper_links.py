"""Faults on the links between a cluster's ZooKeeper servers."""

from collections import defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from pytest_kcontroller.cluster.capabilities import ZooKeeperLinks
from pytest_kcontroller.cluster.contract import ZOOKEEPER
from pytest_kcontroller.cluster.hosts.base import Host
from pytest_kcontroller.cluster.real.zookeepers import ZooKeeperServers
from pytest_kcontroller.runtime.nursery import shielded


class EnsembleLinks(ZooKeeperLinks):
    """Applies the faults to the host's ensemble. Faults on different nodes may make the same server lag."""

    def __init__(self, host: Host, servers: ZooKeeperServers) -> None:
        self._servers = servers
        self._host = host
        self._lags_ms = defaultdict[int, list[int]](list)

    async def isolate(self, server: int) -> None:
        await self._host.zookeeper.isolate(server)
        self._servers.route_admin()

    async def rejoin(self, server: int) -> None:
        await self._host.zookeeper.rejoin(server)
        self._servers.route_admin()

    async def add_lag(self, server: int, lag_ms: int) -> None:
        self._lags_ms[server].append(lag_ms)
        await self._apply_lag(server)

    async def remove_lag(self, server: int, lag_ms: int) -> None:
        self._lags_ms[server].remove(lag_ms)
        await self._apply_lag(server)

    async def _apply_lag(self, server: int) -> None:
        await self._host.zookeeper.lag(server, max(self._lags_ms[server], default=0))
        self._servers.route_admin()

    def lags_ms(self) -> Mapping[int, int]:
        ensemble = self._host.zookeeper
        return {server: ensemble.lag_ms(server) for server in ensemble.servers if ensemble.lag_ms(server)}

    async def zxids(self, limit_s: float) -> Mapping[int, int]:
        statuses = await self._host.zookeeper.statuses(limit_s)
        return {server: status.zxid for server, status in statuses.items() if status is not None}

    @asynccontextmanager
    async def avoiding(self, node: int, server: int) -> AsyncIterator[None]:
        links = self._host.links
        link = links.sublinks(str(node), ZOOKEEPER, "zk")[server - 1]
        try:
            await links.disable(*link)
            yield
        finally:
            await shielded(links.enable(*link))
