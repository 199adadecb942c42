"""A cluster of Kafka 4's brokers. It reads the controller's metadata log instead of znodes, and writes by request."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any

from pytest_kcontroller.cluster.admin import requests
from pytest_kcontroller.cluster.contract import DATA_PLANE, REQUEST_S, ZOOKEEPER, NodeSession
from pytest_kcontroller.cluster.kraft.host import KraftHost
from pytest_kcontroller.cluster.kraft.nodes import KraftNodes
from pytest_kcontroller.cluster.nodes.kafka.controlled import metadata_json
from pytest_kcontroller.cluster.nodes.kafka.nodes import PROBE_S
from pytest_kcontroller.cluster.real.cluster import RealCluster
from pytest_kcontroller.cluster.support import not_on_kraft
from pytest_kcontroller.cluster.tree import PartitionInfo, Tree, report_mismatch, unknown_leader
from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.kafka.metadata_image import TOPIC_RESOURCE, MetadataImage
from pytest_kcontroller.infra.kafka.metadata_log import CONTROLLER_ID
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import NO_LEADER, Address, TopicPartition, TopicState
from pytest_kcontroller.model.config_input import Config, config_input
from pytest_kcontroller.model.kafka_config import InvalidSetting
from pytest_kcontroller.model.process_states import RUNNING
from pytest_kcontroller.model.topic_config import TOPIC_KEYS, unknown_topic_config
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.real import SocketTransport
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import ApiVersionsRequest, MetadataRequest
from pytest_kcontroller.zookeeper.session import ZkSession

Replicas = Mapping[int, Sequence[int]]


class KraftCluster(RealCluster):
    host: KraftHost
    _kind: KraftNodes

    # --- the parts of the contract that need ZooKeeper

    @property
    def admin(self) -> ZkSession:
        raise not_on_kraft("an operation on znodes")

    async def expire_session_server(self, node: int, session_id: int | None = None) -> int:
        raise not_on_kraft("ending a session")

    async def _controller_znode(self) -> tuple[int | None, int]:
        raise not_on_kraft("a broker that is the controller")

    # --- the metadata log

    def _image(self) -> MetadataImage:
        self.monitor.check()
        return self.host.read_image()

    async def tree(self) -> Tree:
        image = self._image()
        partitions = {
            TopicPartition(topic.name, number): PartitionInfo(partition.assignment, partition.state)
            for topic in image.topics.values()
            for number, partition in topic.partitions.items()
        }
        return Tree(
            is_kraft=True,
            controller=CONTROLLER_ID,
            controller_owner=0,
            epoch=1,
            brokers=dict(image.brokers),
            partitions=dict(sorted(partitions.items())),
            created_zxids={topic.name: topic.offset for topic in image.topics.values()},
        )

    async def leader(self, partition: TopicPartition) -> int | None:
        info = (await self.tree()).partitions.get(partition)
        return None if info is None or info.state is None or info.state.leader == NO_LEADER else info.state.leader

    async def broker_owner(self, node: int) -> int:
        broker = self._image().brokers.get(node)
        return 0 if broker is None else broker.epoch

    def session(self, node: int) -> NodeSession | None:
        own = self.sessions(node)[self._kind.earlier_sessions.get(node, 0) :]
        return own[-1] if own and self.process(node).alive else None

    def sessions(self, node: int) -> tuple[NodeSession, ...]:
        image = self.host.read_image()
        current = image.brokers.get(node)
        return tuple(
            NodeSession(
                session_id=session,
                password=b"",
                timeout_ms=self.session_timeout_ms,
                connected=current is not None and current.epoch == session,
                connection=session,
            )
            for session in image.sessions[node]
        )

    async def not_ready_reason(self, node: int) -> str | None:
        session = self.session(node)
        if session is None or not session.connected:
            return "the controller has not unfenced it yet"
        return await self._kind.not_ready_reason(node)

    async def zookeeper_round_trip_us(self, node: int, *, limit_s: float) -> int | None:
        loop = asyncio.get_running_loop()
        start_s = loop.time()
        try:
            await _ask(self.links.to_zookeeper(node)[0], ApiVersionsRequest(), limit_s)
        except ConnectionClosedError:
            return None
        return round((loop.time() - start_s) * 1e6)

    # --- brokers, which learn of each change later than the log has it

    def _listener(self, node: int) -> Address:
        """No link fault affects this address."""
        return Address.parse(self.links.listen(node, DATA_PLANE))

    async def _informed(self) -> list[int]:
        """Returns the brokers that receive the controller's changes now."""
        informed = []
        for node in self._connected_sessions():
            link = await self.link_state(str(node), ZOOKEEPER, "zk")
            if self.process_state(node) == RUNNING and not any(toxic.is_cut for toxic in link.toxics):
                informed.append(node)
        return informed

    async def _metadata(self, node: int) -> Mapping[str, Any] | None:
        request = MetadataRequest(topics=None, allow_auto_topic_creation=False)
        try:
            response = await _ask(self._listener(node), request, scaled(PROBE_S))
        except ConnectionClosedError:
            return None
        return metadata_json(response) | {"controller": CONTROLLER_ID}  # a broker names any broker

    async def unannounced(self, tree: Tree, topic: str | None) -> str | None:
        for node in await self._informed():
            if reason := unknown_leader(tree, topic, node, await self._metadata(node)):
                return reason
        return None

    async def _stale_metadata(self) -> str | None:
        metadata = {node: await self._metadata(node) for node in await self._informed()}
        return report_mismatch(await self.tree(), {}, metadata)

    async def wait_until_known(self, *, timeout_s: float) -> None:
        await self.wait_until("every broker knows the others", self._stale_metadata, timeout_s=timeout_s)

    async def _check_converged(self, held: Collection[int] = ()) -> str | None:
        return await super()._check_converged(held) or await self._stale_metadata()

    # --- changes

    async def send_to_controller[R: Response](self, message: Request[R]) -> R:
        """A broker forwards the request."""
        if not (brokers := await self._informed()):
            raise UsageError("no broker is running and in touch with the controller")
        try:
            return await _ask(self._listener(brokers[0]), message, scaled(REQUEST_S))
        except ConnectionClosedError as error:
            raise EnvironmentFailure(f"node {brokers[0]} did not respond: {error}") from None

    async def find_invalid_topic_config(self, config: Mapping[str, object]) -> InvalidSetting | None:
        """Asks the controller. Its message need not name a config, so the one without which it differs is taken."""
        if (reason := await requests.config_rejection(self, config)) is None:
            return None
        for name in config:
            others = {other: value for other, value in config.items() if other != name}
            if await requests.config_rejection(self, others) != reason:
                break
        hint = "change or remove it, or choose a release that takes it"
        if name not in TOPIC_KEYS and reason.startswith("Unknown"):
            hint = unknown_topic_config(str(name)).hint
        return InvalidSetting(name, f"Kafka rejects {name} = {config[name]!r}: {reason}", hint)

    async def write_topic(
        self,
        name: str,
        assignment: Replicas,
        config: Mapping[str, object] | None,
        *,
        draw: Callable[[int], int],
        topic_id: bool = True,
        check_collision: bool = True,
    ) -> None:
        await requests.create_topic(self, name, assignment, config or {})

    async def _read_topic(self, name: str) -> tuple[TopicState, int]:
        tree = await self.tree()
        partitions = {tp.partition: info.assignment for tp, info in tree.partitions.items() if tp.topic == name}
        if not partitions:
            raise unknown_topic(name)
        return TopicState(name=name, topic_id=None, partitions=partitions), 0

    async def _read_topic_config(self, name: str) -> Config:
        return config_input(self._image().configs[TOPIC_RESOURCE, name])

    async def _extend_topic(self, topic: TopicState, version: int, assignment: Replicas) -> None:
        await requests.add_partitions(self, topic.name, len(topic.partitions) + len(assignment), assignment)


async def _ask[R: Response](address: Address, message: Request[R], timeout_s: float) -> R:
    client = RequestClient(SocketTransport(), address, client_id="admin")
    try:
        return await client.request(message, timeout_us=round(timeout_s * 1e6))
    finally:
        client.close()
