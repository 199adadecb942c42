"""A scene's cluster with a real ZooKeeper, one process per node, and stub brokers on sockets."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Any

from kcontroller_chaos.conformance.scene import QUIET_S, SESSION_MS, SETTLE_S, Testbed
from kcontroller_chaos.history.committed import read_all
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.capabilities import REPORTS
from pytest_kcontroller.cluster.contract import CLIENT, CLIENT_PLANE
from pytest_kcontroller.cluster.nodes.kafka import nodes as kafka
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.end_session import close_session
from pytest_kcontroller.model.cluster import Address
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.runtime.real import RealClock, RunStart, SocketTransport
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.stubs.broker import StubBroker, StubHost
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode, MalformedMessageError
from pytest_kcontroller.wire.messages import ListPartitionReassignmentsRequest
from pytest_kcontroller.zookeeper.kazoo_session import KazooConnector
from pytest_kcontroller.zookeeper.session import Exists, GetData, Node, NoNodeError
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CorruptZnodeError, decode_controller

POLL_S = 0.02
LISTENERS = (kafka.INTER_BROKER, kafka.CONTROL, kafka.CLIENT)
"""Kafka's controller reaches only brokers that have the same listeners as its own."""


class RealTestbed(Testbed):
    def __init__(self, cluster: ZooKeeperCluster) -> None:
        self._cluster = cluster
        self._clock = RealClock(RunStart.now())

    @property
    def cluster(self) -> ZooKeeperCluster:
        return self._cluster

    def stub(self, number: int, rack: str | None) -> StubBroker:
        connect_string = self.cluster.zookeeper.connect_string
        connector = KazooConnector(connect_string, timeout_ms=SESSION_MS)
        host = StubHost(connect_string, self._clock, connector, SocketTransport())
        return StubBroker(number, host, rack=rack, listeners=LISTENERS, start_limit_s=scaled(SETTLE_S))

    def address_of(self, node: int) -> tuple[Transport, Address]:
        return self.cluster.route(CLIENT, str(node), CLIENT_PLANE)

    async def settle(self, stubs: Sequence[StubBroker], quiet_s: float) -> bool:
        """Waits until the controller is idle at both ends of a period without writes and requests.

        Built-in nodes report their pending work, so for them the period is short.
        """
        period_s = 2 * POLL_S * quiet_s / QUIET_S if self.cluster.has(REPORTS) else quiet_s
        try:
            async with within(scaled(SETTLE_S) + quiet_s):
                before = None
                while (current := await self._activity(stubs)) is None or current != before:
                    before = current
                    await self._wait_for_activity(stubs, current, period_s)
        except TimeoutError:
            return False
        return True

    async def _activity(self, stubs: Sequence[StubBroker]) -> tuple[int, ...] | None:
        """Returns counters that every write and request changes, or None if the controller is busy."""
        return await self._counters(stubs) if await self._is_idle() else None

    async def _counters(self, stubs: Sequence[StubBroker]) -> tuple[int, ...]:
        await self.cluster.admin.submit(Exists(CONTROLLER))
        return (self.cluster.admin.last_zxid, *(len(stub.requests) for stub in stubs))

    async def _wait_for_activity(self, stubs: Sequence[StubBroker], since: object, period_s: float) -> None:
        for _ in range(max(1, round(period_s / POLL_S / 2))):
            await asyncio.sleep(2 * POLL_S)
            if await self._counters(stubs) != since:
                return

    async def _is_idle(self) -> bool:
        if self.cluster.has(REPORTS):
            reports = self.cluster.capability(REPORTS)
            statuses = [await reports.caught_up(node) for node in self.cluster.running]
            return not any(status.pending for status in statuses if status)
        try:
            znode = await self.cluster.admin.submit(GetData(CONTROLLER))
            assert isinstance(znode, Node)
            controller = decode_controller(znode.data)
        except NoNodeError, CorruptZnodeError:
            return False
        return controller in self.cluster.running and await self._has_handled_its_events(controller)

    async def _has_handled_its_events(self, controller: int) -> bool:
        """Sends a request that Kafka answers from the controller's event queue, and so after all earlier events."""
        client = RequestClient(*self.address_of(controller))
        try:
            response = await client.request(ListPartitionReassignmentsRequest())
        except ConnectionClosedError, MalformedMessageError:  # it lacks this request; only the period tells
            return True
        finally:
            client.close()
        return response.error_code != ErrorCode.NOT_CONTROLLER

    async def end_session(self, node: int) -> None:
        session = self.cluster.sessions(node)[-1]
        server = self.cluster.zookeeper.addresses[0]
        await close_session(server, session.session_id, session.password, timeout_s=scaled(SETTLE_S))

    async def txns(self) -> Sequence[Txn]:
        """The log is complete, because ZooKeeper logs a transaction before it responds."""
        return read_all(self.cluster.zookeeper.txn_log_directories[0])


async def run_real[T](action: Callable[[Testbed], Awaitable[T]], directory: Path, settings: ClusterSettings) -> T:
    """Starts a cluster and returns the result of `action`. Its nodes are built-in unless `settings` has a release."""
    kind: Any = None if settings.kafka_release is None else kafka.KafkaNodes
    cluster = await ZooKeeperCluster.start(settings, directory, kind=kind)

    async def act() -> T:
        return await action(RealTestbed(cluster))

    try:
        return await cluster.unless_failed(act())
    finally:
        await cluster.stop()
