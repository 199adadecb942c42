"""The harness's admin session. It bypasses all links, and is renewed if it expires."""

from __future__ import annotations

from typing import TYPE_CHECKING, Self

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.session import CLOSE_GRACE_S, Listener, SessionEvent, ZkSession

if TYPE_CHECKING:
    from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector, KazooSession

TIMEOUT_MS = 30_000
"""The admin session's timeout. It is long, so that the session survives on a busy machine."""
OPEN_S = 30.0
"""Timeout for opening a session on a server that was just seen to be up."""


async def open_session(connector: KazooConnector, servers: str, listener: Listener) -> KazooSession:
    """Opens a ZooKeeper session. Raises EnvironmentFailure on a timeout; the client alone would retry indefinitely."""
    limit_s = scaled(OPEN_S)
    try:
        async with within(limit_s):
            return await connector.open(listener)
    except TimeoutError:
        message = f"could not open a ZooKeeper session within {limit_s:g} s"
        raise EnvironmentFailure(message, where=servers, hint="has ZooKeeper exited, or was it stopped?") from None


class AdminSession:
    def __init__(self, connector: KazooConnector, servers: str, session: ZkSession) -> None:
        self._connector = connector
        self._servers = servers
        self.session = session
        self.ids: list[int] = [session.session_id]
        self._opened = [session]

    @classmethod
    async def open(cls, servers: str, user: str | None = None) -> Self:
        """Opens the admin session. `user` is USER:PASSWORD for the `digest` scheme, or None for an anonymous session."""
        from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector  # a simulation does not load kazoo

        grace_s = scaled(CLOSE_GRACE_S)
        connector = KazooConnector(servers, timeout_ms=TIMEOUT_MS, close_grace_s=grace_s, user=user)
        return cls(connector, servers, await open_session(connector, servers, _ignore))

    async def renew(self) -> None:
        self.session = await open_session(self._connector, self._servers, _ignore)
        self.ids.append(self.session.session_id)
        self._opened.append(self.session)

    async def replace(self) -> None:
        """Opens a new session and closes the others. A wiped ZooKeeper neither accepts nor expires their clients."""
        earlier = list(self._opened)
        await self.renew()
        for session in earlier:
            await session.close()

    async def close(self) -> None:
        for session in self._opened:
            await session.close()


def _ignore(event: SessionEvent) -> None:
    """Discards session events, because the harness polls instead."""
