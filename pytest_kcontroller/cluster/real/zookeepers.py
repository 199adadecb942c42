"""Faults on a cluster's ZooKeeper servers, and the admin session, which has to survive them."""

import asyncio
from collections.abc import Mapping, Sequence

from pytest_kcontroller.cluster.admin.session import AdminSession
from pytest_kcontroller.cluster.capabilities import ZooKeepers
from pytest_kcontroller.cluster.hosts.base import Host
from pytest_kcontroller.infra.cleanup import stop_all
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.four_letter_words import read_connections
from pytest_kcontroller.infra.zookeeper.relay import Relay
from pytest_kcontroller.infra.zookeeper.server import SUPERUSER
from pytest_kcontroller.model.process_states import PAUSED

POLL_S = 0.25
MAX_PAUSE_S = 5.0
"""ZooKeeper may be paused from outside for this long before that counts as a failure."""


class ZooKeeperServers(ZooKeepers):
    """Controls the ZooKeeper servers and owns the admin session.

    The session's timeout is long, so it would wait a long time for a server that does not respond. It therefore connects
    through relays, which keep it off a starting server. In an ensemble, the relay of a paused server rejects
    connections, which makes the client try another server. So does the relay of an isolated or lagging server, whose
    data may be stale.
    """

    def __init__(self, host: Host) -> None:
        self._host = host
        self._relays: Mapping[int, Relay] = {}
        self._paused: set[int] = set()
        """The servers that a fault has paused."""
        self.admin: AdminSession | None = None
        self._admin_wipes = 0
        """The number of wipes before the admin session was opened."""

    async def open_admin(self) -> None:
        servers = self._host.zookeeper.servers
        standalone = len(servers) == 1
        self._relays = {number: Relay(server.address, standalone=standalone) for number, server in servers.items()}
        addresses = [str(await relay.start()) for relay in self._relays.values()]
        self.admin = await AdminSession.open(",".join(addresses), SUPERUSER)

    def route_admin(self) -> None:
        """Keeps the admin session on servers that respond and are up to date. Call it when a fault begins or ends."""
        if len(self._relays) == 1:
            return
        for number, relay in self._relays.items():
            if number in self._paused or self._is_stale(number):
                relay.reject_connections()
            else:
                relay.heal()

    def _is_stale(self, server: int) -> bool:
        """Whether the server is isolated, or lags while another one is up to date."""
        zookeeper = self._host.zookeeper
        if zookeeper.lag_ms(server) and zookeeper.server(server).address not in zookeeper.up_to_date:
            return True
        return server in zookeeper.isolated

    async def close_admin(self) -> None:
        if self.admin is not None:
            await self.admin.close()

    async def stop_relays(self) -> None:
        await stop_all([relay.stop for relay in self._relays.values()])

    async def wait_paused_externally(self) -> str:
        """Waits until all servers have been paused from outside for MAX_PAUSE_S. Returns part of a message."""
        loop = asyncio.get_running_loop()
        limit_s = scaled(MAX_PAUSE_S)
        since_s = loop.time()
        while loop.time() - since_s < limit_s:
            await asyncio.tasks.sleep(POLL_S)
            if self._paused or any(
                server.process_state() != PAUSED for server in self._host.zookeeper.servers.values()
            ):
                since_s = loop.time()
        return f"it has not run for {limit_s:g} s"

    @property
    def harness_sessions(self) -> tuple[int, ...]:
        return () if self.admin is None else tuple(self.admin.ids)

    async def zookeeper_modes(self, limit_s: float) -> Mapping[int, str | None]:
        return await self._host.zookeeper.modes(limit_s)

    async def zookeeper_server_of(self, session: int, limit_s: float) -> int | None:
        servers = self._host.zookeeper.servers
        responses = await asyncio.gather(*(server.four_letter_word("cons", limit_s) for server in servers.values()))
        found = [number for number, cons in zip(servers, responses, strict=True) if session in read_connections(cons)]
        return found[0] if len(found) == 1 else None

    @property
    def zookeeper_wipes(self) -> int:
        return self._host.zookeeper.wipes

    async def wipe_zookeeper(self) -> None:
        await self._host.zookeeper.wipe()

    def zookeeper_state(self, server: int) -> str | None:
        return self._host.zookeeper.server(server).process_state()

    async def kill_zookeeper(self, server: int) -> None:
        await self._host.zookeeper.kill(server)
        self.route_admin()

    async def pause_zookeeper(self, server: int) -> None:
        self._host.zookeeper.server(server)  # raises UsageError for an unknown server
        self._paused.add(server)
        await self._host.zookeeper.pause(server)
        self.route_admin()

    async def recover_zookeeper(self, servers: Sequence[int]) -> None:
        await self._host.zookeeper.heal(servers)
        self._paused -= {*servers}
        self.route_admin()
        if self.admin is not None and self._admin_wipes != self.zookeeper_wipes:
            await self.admin.replace()
            self._admin_wipes = self.zookeeper_wipes
