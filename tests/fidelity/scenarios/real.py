"""Runs scenarios with a real ZooKeeper, one process per node, and stub brokers on sockets."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

from kcontroller_chaos.history.committed import read_all
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.cluster.real.cluster import RealCluster
from pytest_kcontroller.fixtures.brokers.stub_brokers import StubHost
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import Transport
from pytest_kcontroller.runtime.real import RealClock, RunStart, SocketTransport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.session import Exists
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import CONTROLLER
from tests.fidelity.scenarios.records import Entry, Record
from tests.fidelity.scenarios.replay import Replay
from tests.fidelity.scenarios.scene import SESSION_MS, STUB_SESSION_MS

T = TypeVar("T")

POLL_S = 0.02
TIMEOUT_S = 30
QUIET_POLLS = 2
"""The cluster has settled after this many consecutive polls without changes or pending work."""


class RealBackend:
    """A scene.Backend with real processes."""

    def __init__(self, cluster: RealCluster) -> None:
        self.cluster = cluster
        self._clock = RealClock(RunStart.now())

    def stub(self, number: int) -> StubBroker:
        connect_string = self.cluster.zookeeper.connect_string
        connector = KazooConnector(connect_string, timeout_ms=STUB_SESSION_MS)
        return StubBroker(number, StubHost(connect_string, self._clock, connector, SocketTransport()))

    def address_of(self, node: int) -> tuple[Transport, Address]:
        return self.cluster.route(str(node), str(node))

    async def settle(self, stubs: Sequence[StubBroker]) -> bool:
        """Uses the pending work that built-in nodes report, instead of waiting for a quiet period."""
        reports, quiet, before = self.cluster.capability(REPORTS), 0, None
        try:
            async with within(scaled(TIMEOUT_S)):
                while quiet < QUIET_POLLS:
                    pending = [
                        status.pending for node in self.cluster.running if (status := await reports.caught_up(node))
                    ]
                    await self.cluster.admin.submit(Exists(CONTROLLER))
                    current = (self.cluster.admin.last_zxid, [len(stub.requests) for stub in stubs])
                    quiet, before = (quiet + 1 if current == before and not any(pending) else 0), current
                    await asyncio.sleep(POLL_S)
        except TimeoutError:
            return False
        return True

    async def end_session(self, node: int) -> None:
        session = self.cluster.sessions(node)[-1]
        await close_session(
            self.cluster.zookeeper.addresses[0], session.session_id, session.password, timeout_s=scaled(TIMEOUT_S)
        )

    async def txns(self) -> Sequence[Txn]:
        """The log is complete, because ZooKeeper logs a transaction before it responds."""
        return read_all(self.cluster.zookeeper.txn_log_directories[0])


async def run_real(
    action: Callable[[RealBackend], Awaitable[T]], directory: Path, *, config: Mapping[str, Any] | None = None
) -> T:
    """Starts a cluster with this configuration and returns the result of `action`."""
    settings = ClusterSettings(nodes=2, session_timeout_ms=SESSION_MS, config=config or {})
    cluster = await RealCluster.start(settings, directory)
    try:
        return await action(RealBackend(cluster))
    finally:
        await cluster.stop()


async def replay_real(record: Record, directory: Path) -> list[Entry]:
    """Replays a recording and returns the log."""
    return await run_real(lambda backend: Replay(backend, record).run(), directory)
