"""A real cluster whose nodes keep their state and their sessions in ZooKeeper."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import cached_property

from pytest_kcontroller.cluster.base import gather_all
from pytest_kcontroller.cluster.contract import NodeSession
from pytest_kcontroller.cluster.hosts.base import started
from pytest_kcontroller.cluster.real.cluster import RealCluster
from pytest_kcontroller.cluster.real.zookeeper_links import EnsembleLinks
from pytest_kcontroller.cluster.real.zookeepers import ZooKeeperServers
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.cluster.usage_errors import session_to_close
from pytest_kcontroller.infra.kafka.security import AUTHORIZER
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from pytest_kcontroller.infra.zookeeper.server import find_serving, four_letter_word
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.zookeeper.session import Exists, ZkSession


class ZooKeeperCluster(RealCluster):
    @cached_property
    def _servers(self) -> ZooKeeperServers:
        return ZooKeeperServers(self.host)

    async def _connect(self) -> None:
        for server in self.zookeeper.servers.values():
            self.monitor.watch("ZooKeeper has exited", server.log.name, server.wait_ended())
        self.monitor.watch("the session relays have exited", "session-relay.log", self.host.relays.wait_ended())
        self._providers = (self._servers, EnsembleLinks(self.host, self._servers), *self._providers)
        await self.unless_failed(self._servers.open_admin())

    async def _disconnect(self) -> None:
        await self._servers.close_admin()

    async def _release(self) -> None:
        await self._servers.stop_relays()

    @property
    def zookeeper(self) -> Ensemble:
        return self.host.zookeeper

    @property
    def admin(self) -> ZkSession:
        admin = started(self._servers.admin, "ZooKeeper session")
        self.monitor.check()
        return admin.session

    async def renew_admin(self) -> None:
        self.monitor.check()
        await started(self._servers.admin, "ZooKeeper session").renew()

    async def write[T](self, what: str, work: Callable[[ZkSession], Awaitable[T]]) -> T:
        if self.settings.peer_proxies:  # the session may be moving to another server, and only reads are retried
            await self.read(lambda session: session.submit(Exists("/")))
        return await super().write(what, work)

    def fail_on_external_pause(self) -> None:
        """From now on, treats a ZooKeeper that stays paused from outside as a fatal failure."""
        log_name = self.zookeeper.servers[1].log.name
        self.monitor.watch("ZooKeeper was paused from outside", log_name, self._servers.wait_paused_externally())

    @cached_property
    def _registrants(self) -> set[int]:
        """The sessions that have registered a broker. An authorizer has another one on the same link."""
        return set()

    async def broker_owner(self, node: int) -> int:
        owner = await super().broker_owner(node)
        if AUTHORIZER in self.settings.config:
            self._registrants.add(owner)
        return owner

    async def tree(self) -> Tree:
        tree = await super().tree()
        if AUTHORIZER in self.settings.config:
            for node in tree.brokers:
                await self.broker_owner(node)
        return tree

    def session(self, node: int) -> NodeSession | None:
        if not self.process(node).alive:
            return None
        link = self.host.relays.link(node)
        return next((session for session in link.open if session.session_id in self._registrants), link.current)

    def sessions(self, node: int) -> tuple[NodeSession, ...]:
        return self.host.relays.link(self.process(node).node).all

    async def expire_session_server(self, node: int, session_id: int | None = None) -> int:
        session = session_to_close(node, self.session(node), self.sessions(node), session_id)
        server = await find_serving(self.zookeeper.up_to_date)
        peers = self.zookeeper.addresses
        timeout_s = scaled(10)  # the close may span an election
        await close_session(server, session.session_id, session.password, timeout_s=timeout_s, peers=peers)
        return session.session_id

    async def zookeeper_round_trip_us(self, node: int, *, limit_s: float) -> int | None:
        loop = asyncio.get_running_loop()

        async def measure(proxy: Address) -> int | None:
            start_s = loop.time()
            response = await four_letter_word(proxy, "srvr", limit_s)
            return round((loop.time() - start_s) * 1e6) if response else None

        trips = await gather_all([measure(proxy) for proxy in self.links.to_zookeeper(node)])
        return min((trip for trip in trips if trip is not None), default=None)
