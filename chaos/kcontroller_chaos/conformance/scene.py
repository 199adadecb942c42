"""The steps of a scenario, on a cluster of two nodes without partitions and several stub brokers.

A step returns once its action is done. Call `settle` to wait until the cluster has reacted.
"""

import contextlib
import json
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any

from kcontroller_chaos.conformance.validation import FIRST_STUB
from pytest_kcontroller.cluster.admin.reassignments import request_of
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import Address, TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError, Transport
from pytest_kcontroller.stubs.broker import StubBroker
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.messages import (
    AlterPartitionPartition,
    AlterPartitionRequest,
    AlterPartitionTopic,
    ApiVersionsRequest,
    ControlledShutdownRequest,
)
from pytest_kcontroller.zookeeper.session import (
    Create,
    Delete,
    GetChildren,
    GetData,
    Multi,
    Node,
    NodeExistsError,
    NoNodeError,
    Request,
    SetData,
)
from pytest_kcontroller.zookeeper.txn import Txn
from pytest_kcontroller.zookeeper.znodes import (
    CONTROLLER,
    DELETE_TOPICS,
    TOPICS,
    broker_path,
    decode_controller,
    encode_controller,
    state_path,
    topic_path,
)

SESSION_MS = 30_000
"""The session timeout of nodes and stubs. It is long, because only a step may end a session."""
QUIET_S = 0.4
"""The controller has settled when it has written and sent nothing for this long."""
SETTLE_S = 20.0
"""A controller that is still busy after this time never settles."""
CHILDREN = (DELETE_TOPICS, TOPICS, "/admin")
PLACEHOLDER_ID = 999
SETTINGS = ClusterSettings(nodes=2, session_timeout_ms=SESSION_MS, config={"auto.leader.rebalance.enable": False})


class Testbed(ABC):
    """A simulated or real cluster of two nodes, to which stub brokers can be added."""

    __test__ = False

    @property
    @abstractmethod
    def cluster(self) -> Cluster: ...

    @abstractmethod
    def stub(self, number: int, rack: str | None) -> StubBroker: ...

    @abstractmethod
    def address_of(self, node: int) -> tuple[Transport, Address]:
        """Returns the transport and address for requests to a node."""

    @abstractmethod
    async def settle(self, stubs: Sequence[StubBroker], quiet_s: float) -> bool:
        """Waits until the cluster is idle. Returns False after SETTLE_S."""

    @abstractmethod
    async def end_session(self, node: int) -> None:
        """Ends a killed node's ZooKeeper session without waiting for the session timeout."""

    @abstractmethod
    async def txns(self) -> Sequence[Txn]:
        """ZooKeeper's transaction log."""


class Scene:
    def __init__(
        self, testbed: Testbed, stubs: int, racks: Mapping[str, str] | None = None, quiet_s: float = QUIET_S
    ) -> None:
        self.testbed = testbed
        self._quiet_s = quiet_s
        numbers = range(FIRST_STUB, FIRST_STUB + stubs)
        self.stubs = {number: testbed.stub(number, (racks or {}).get(str(number))) for number in numbers}

    async def start(self) -> None:
        for stub in self.stubs.values():
            await stub.start()
        await self.settle()

    async def stop(self) -> None:
        for stub in self.stubs.values():
            await stub.stop()

    async def settle(self, quiet_s: float | None = None) -> bool:
        return await self.testbed.settle(list(self.stubs.values()), quiet_s or self._quiet_s)

    # --- ZooKeeper

    async def zk(self, request: Request) -> Any:
        await self.testbed.cluster.admin.submit(request)

    async def node(self, path: str) -> Node:
        node = await self.testbed.cluster.admin.submit(GetData(path))
        assert isinstance(node, Node)
        return node

    async def json(self, path: str) -> dict[str, Any]:
        value: dict[str, Any] = json.loads((await self.node(path)).data)
        return value

    async def names(self, path: str) -> list[str]:
        return list(getattr(await self.testbed.cluster.admin.submit(GetChildren(path)), "names", ()))

    async def children(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for path in CHILDREN:
            try:
                found[path] = await self.names(path)
            except NoNodeError:
                continue
        return found

    # --- steps

    async def delete(self, topic: str) -> None:
        await self.zk(Create(f"{DELETE_TOPICS}/{topic}"))

    async def start_stub(self, stub: int) -> None:
        await self.stubs[stub].start()

    async def stop_stub(self, stub: int) -> None:
        await self.stubs[stub].stop()

    async def create(self, topic: str, replicas: Sequence[Sequence[int]]) -> None:
        value = {"version": 1, "partitions": {str(number): ids for number, ids in enumerate(replicas)}}
        await self.zk(Create(topic_path(topic), json.dumps(value).encode()))

    async def extend(self, topic: str, more: Sequence[Sequence[int]]) -> None:
        value = await self.json(topic_path(topic))
        count = len(value["partitions"])
        value["partitions"] |= {str(count + number): ids for number, ids in enumerate(more)}
        await self.zk(SetData(topic_path(topic), json.dumps(value).encode()))

    async def bounce(self, stub: int, rack: str | None = None) -> None:
        """Lets the controller see the stop before the start, as in the recordings."""
        await self.stubs[stub].stop()
        await self.settle()
        self.stubs[stub].rack = rack or self.stubs[stub].rack
        await self.stubs[stub].start()

    async def depose(self) -> None:
        await self.zk(Delete(CONTROLLER))
        await self.testbed.cluster.wait_for_controller(timeout_s=scaled(SETTLE_S))

    @asynccontextmanager
    async def without_controller(self) -> AsyncIterator[None]:
        """Holds /controller with an inactive placeholder during the block. A real node is elected afterwards."""
        placeholder = Create(CONTROLLER, encode_controller(PLACEHOLDER_ID, 0), ephemeral=True)
        await self.zk(Multi((Delete(CONTROLLER), placeholder)))
        await self.settle()
        yield
        await self.depose()

    async def kill(self) -> None:
        """Kills the controller, ends its session, and restarts it once its registration is removed."""
        cluster = self.testbed.cluster
        node = decode_controller((await self.node(CONTROLLER)).data)
        await cluster.kill(node)
        await self.zk(Delete(CONTROLLER))
        await cluster.wait_for_controller(timeout_s=scaled(SETTLE_S))
        await self.testbed.end_session(node)

        async def registered() -> str | None:
            return "it is still registered" if await cluster.broker_owner(node) else None

        await cluster.wait_until(f"node {node} is not registered any more", registered, timeout_s=scaled(SETTLE_S))
        await self.settle()
        await cluster.restart(node)

    async def elect(self, partitions: Sequence[tuple[str, int]]) -> None:
        value = {"version": 1, "partitions": [{"topic": t, "partition": p} for t, p in partitions]}
        await self.zk(Create("/admin/preferred_replica_election", json.dumps(value).encode()))

    async def reassign(self, moves: Sequence[tuple[str, int, Sequence[int]]]) -> None:
        value = {"version": 1, "partitions": [{"topic": t, "partition": p, "replicas": r} for t, p, r in moves]}
        await self.zk(Create("/admin/reassign_partitions", json.dumps(value).encode()))

    async def move(self, moves: Sequence[Sequence[Any]]) -> list[Any]:
        """Starts the reassignment of each `[topic, partition, replicas]`, and cancels that of each `[topic, partition]`."""
        targets = {TopicPartition(t, p): tuple(replicas[0]) if replicas else None for t, p, *replicas in moves}
        response = await self.request(request_of(targets), version=0)
        results = [[t.name, p.partition_index, p.error_code] for t in response.responses for p in t.partitions]
        return ["move", response.error_code, sorted(results)]

    async def unclean(self, topic: str, allowed: str) -> None:
        path = f"/config/topics/{topic}"
        config = {"version": 1, "config": {"unclean.leader.election.enable": allowed}}
        with contextlib.suppress(NodeExistsError):
            await self.zk(Create(path))
        await self.zk(SetData(path, json.dumps(config).encode()))
        change = {"version": 2, "entity_path": f"topics/{topic}"}
        await self.zk(Create("/config/changes/config_change_", json.dumps(change).encode(), sequence=True))

    async def isr(self, topic: str, partition: int, isr: Sequence[int]) -> None:
        """Changes the ISR as a leader did before Kafka 2.7: writes the state, then a notification."""
        path = state_path(TopicPartition(topic, partition))
        state = await self.json(path) | {"isr": list(isr)}
        await self.zk(SetData(path, json.dumps(state).encode()))
        change = {"version": 1, "partitions": [{"topic": topic, "partition": partition}]}
        await self.zk(Create("/isr_change_notification/isr_change_", json.dumps(change).encode(), sequence=True))

    async def alter(self, topic: str, partition: int, isr: Sequence[int]) -> list[Any]:
        node = await self.node(state_path(TopicPartition(topic, partition)))
        state = json.loads(node.data)
        leader = (await self.node(broker_path(state["leader"]))).stat
        item = AlterPartitionPartition(
            partition_index=partition,
            leader_epoch=state["leader_epoch"],
            new_isr=tuple(isr),
            partition_epoch=node.stat.version,
        )
        topic_data = AlterPartitionTopic(topic_name=topic, partitions=[item])
        request = AlterPartitionRequest(broker_id=state["leader"], broker_epoch=leader.czxid, topics=[topic_data])
        try:
            response = await self.request(request, version=1)
        except ConnectionClosedError:  # Kafka 2.7 to 3.1 has only version 0
            apis = (await self.request(ApiVersionsRequest(), version=0)).api_keys
            if not any(api.api_key == request.API_KEY and api.max_version == 0 for api in apis):
                raise
            response = await self.request(request, version=0)
        partitions = [
            [
                p.partition_index,
                p.error_code,
                p.leader_id,
                p.leader_epoch,
                list(p.isr),
                p.leader_recovery_state,
                p.partition_epoch,
            ]
            for topic in response.topics
            for p in topic.partitions
        ]
        return ["alter", response.error_code, [[topic.topic_name, partitions] for topic in response.topics]]

    async def logdir(self, broker: int) -> None:
        value = {"version": 1, "broker": broker, "event": 1}
        path = "/log_dir_event_notification/log_dir_event_"
        await self.zk(Create(path, json.dumps(value).encode(), sequence=True))

    async def shutdown(self, broker: int) -> list[Any]:
        epoch = (await self.node(broker_path(broker))).stat.czxid
        response = await self.request(ControlledShutdownRequest(broker_id=broker, broker_epoch=epoch))
        remaining = sorted([p.topic_name, p.partition_index] for p in response.remaining_partitions)
        return ["shutdown", response.error_code, remaining]

    async def request(self, request: Any, version: int = 3) -> Any:
        """Sends one request to the controller and returns the response."""
        controller = decode_controller((await self.node(CONTROLLER)).data)
        client = RequestClient(*self.testbed.address_of(controller))
        try:
            return await client.request(request, version=version, timeout_us=round(scaled(SETTLE_S) * 1e6))
        finally:
            client.close()
