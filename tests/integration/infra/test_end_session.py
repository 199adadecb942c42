"""A second client closes a session, even while the owner competes for it."""

import asyncio
from typing import Any

import pytest

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.fixtures.zk.zookeeper import TestZooKeeper
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector, KazooSession
from pytest_kcontroller.zookeeper.session import Create, SessionState

CLOSE_SESSION = -11
LIMIT_S = 10


async def opened(zookeeper: TestZooKeeper, by: Address | None = None) -> tuple[KazooSession, asyncio.Event]:
    """Returns a session, and an event that is set when its owner learns that it expired."""
    expired = asyncio.Event()
    connector = KazooConnector(f"{by or zookeeper.server}{zookeeper.chroot}", timeout_ms=30_000)
    session = await connector.open(lambda _: expired.set() if session.state == SessionState.EXPIRED else None)
    await session.submit(Create("/of-this-session", ephemeral=True))
    return session, expired


@pytest.mark.parametrize(
    ("phase", "what"),
    [("request", "cut before the request"), ("reply", "cut before the response")],
)
def test_close_is_retried_after_a_lost_connection(
    zookeeper: TestZooKeeper, cutting_proxy: Any, phase: str, what: str
) -> None:
    """ZooKeeper drops the closing connection if the owner resumes the session first. A proxy simulates that here, while
    the real owner is blocked.
    """

    async def main() -> None:
        async with cutting_proxy(zookeeper.server) as owners, cutting_proxy(zookeeper.server) as proxy:
            session, expired = await opened(zookeeper, owners.address)
            try:
                async with within(scaled(LIMIT_S)):
                    owners.hold()
                    proxy.cut_at(phase, CLOSE_SESSION)
                    await close_session(proxy.address, session.session_id, session.password, timeout_s=scaled(LIMIT_S))
                    owners.release()
                    assert proxy.cuts == 1, what
                    assert len(proxy.handshakes) > 1
                    assert {*proxy.handshakes} == {session.session_id}
                    await expired.wait()
            finally:
                await session.close()

    asyncio.run(main())


def test_already_ended_session_is_an_error(zookeeper: TestZooKeeper) -> None:
    async def main() -> None:
        session, _expired = await opened(zookeeper)
        await session.close()
        with pytest.raises(EnvironmentFailure, match="the session had already ended"):
            await close_session(zookeeper.server, session.session_id, session.password, timeout_s=scaled(LIMIT_S))

    asyncio.run(main())


def test_times_out_if_the_server_closes_every_connection() -> None:
    async def main() -> None:
        async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.close()

        server = await asyncio.start_server(accept, "127.0.0.1", 0)
        async with server:
            with pytest.raises(EnvironmentFailure, match=r"could not close the session within 0.2 s"):
                await close_session(Address(*server.sockets[0].getsockname()[:2]), 7, b"x" * 16, timeout_s=0.2)

    asyncio.run(main())
