"""Collects and builds the controller's requests to brokers (kafka.controller.ControllerBrokerRequestBatch).

A LeaderAndIsr for a partition implies an UpdateMetadata for it to every broker. isNew is sticky. Negative broker ids
are dropped, and so are brokers that are not registered when the batch is built.

Each LeaderAndIsr partition entry and UpdateMetadata topic entry is encoded once, however many brokers receive it. The
number of partitions per request is limited, so that handling one request never blocks an event loop for long.

Kafka's brokers get whole requests. They rewrite their checkpoint of high watermarks after the first LeaderAndIsr
(ReplicaManager.startHighWatermarkCheckPointThread), and would show clients a part of a topic between UpdateMetadatas.

`Requests.send` is Kafka's sendRequestsToBrokers.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import chain, groupby, islice
from operator import itemgetter

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import (
    EPOCH_DURING_DELETE,
    SECURITY_PROTOCOLS,
    UNKNOWN_EPOCH,
    Address,
    Broker,
    Endpoint,
    LeaderAndIsr,
    TopicPartition,
)
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.turns import CHUNK_SIZE, MAX_REQUEST_PARTITIONS, Yielder
from pytest_kcontroller.utils.values import fast_constructor
from pytest_kcontroller.wire.codec import encode_once
from pytest_kcontroller.wire.messages import (
    LeaderAndIsrLiveLeader,
    LeaderAndIsrPartitionState,
    LeaderAndIsrRequest,
    LeaderAndIsrTopicState,
    StopReplicaPartitionState,
    StopReplicaRequest,
    StopReplicaTopicState,
    UpdateMetadataBroker,
    UpdateMetadataEndpoint,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
    UpdateMetadataTopicState,
)
from pytest_kcontroller.wire.topic_ids import topic_uuid

BrokerRequest = LeaderAndIsrRequest | UpdateMetadataRequest | StopReplicaRequest

_make_leader_and_isr = fast_constructor(LeaderAndIsrPartitionState)
_make_update_metadata = fast_constructor(UpdateMetadataPartitionState)
_make_stop_replica = fast_constructor(StopReplicaPartitionState)
_TOPIC = itemgetter(0)
"""Returns a TopicPartition's topic, at a third of the cost of attribute access."""


class UnsentRequestsError(Exception):
    """The previous batch was not sent, so brokers have missed changes in ZooKeeper (Kafka: IllegalStateException)."""


class Requests:
    """Creates and sends the active controller's request batches, one at a time."""

    def __init__(self, controller: int, context: Context, send: Callable[[int, BrokerRequest], None]) -> None:
        self._controller = controller
        self._context = context
        self._send = send
        self._open: Batch | None = None
        """The batch that has not been sent completely."""

    @property
    def unsent(self) -> bool:
        """Whether the open batch has unsent requests."""
        return self._open is not None and not self._open.is_empty

    def batch(self) -> Batch:
        """Opens a new batch. Raises UnsentRequestsError (ControllerBrokerRequestBatch.newBatch)."""
        if self.unsent:
            raise UnsentRequestsError("the previous request batch has not been sent")
        self._open = Batch(self._controller, self._context)
        return self._open

    async def send(self, batch: Batch) -> None:
        """Sends a batch. A large one yields to the event loop, so responses may arrive before it is fully sent."""
        yielder = Yielder(MAX_REQUEST_PARTITIONS)
        for broker, request in batch.build():
            self._send(broker, request)
            await yielder.after(sum(len(topic.partition_states) for topic in request.topic_states))
        self._open = None
        await batch.release()

    async def update_metadata(self, brokers: Iterable[int], tps: Iterable[TopicPartition] = ()) -> None:
        """Sends a batch that contains only an UpdateMetadata."""
        batch = self.batch()
        batch.update_metadata(brokers, tps)
        await self.send(batch)


class Batch:
    """One batch of controller requests. `controller` is the sender's broker id."""

    def __init__(self, controller: int, context: Context) -> None:
        self._controller = controller
        self._context = context
        self._limit = None if context.controllers else MAX_REQUEST_PARTITIONS
        self._leader_and_isr: dict[int, dict[TopicPartition, LeaderAndIsr]] = {}
        self._new: dict[int, dict[TopicPartition, None]] = {}
        """Broker -> the partitions in its LeaderAndIsr that are new to it."""
        self._entries: dict[TopicPartition, tuple[LeaderAndIsr, LeaderAndIsrPartitionState]] = {}
        """Each partition's most recently built entry, with the state that it was built from."""
        self._stop: dict[int, dict[TopicPartition, tuple[int, bool]]] = {}
        """Broker -> partition -> (leader epoch, whether to delete the replica)."""
        self._metadata: dict[str, dict[TopicPartition, None]] = {}
        """The partitions for UpdateMetadata, grouped by topic because sorting them all at once is slow."""
        self._metadata_to: dict[int, None] = {}
        self._metadata_to_all = False

    @property
    def is_empty(self) -> bool:
        return not (self._leader_and_isr or self._stop or self._metadata or self._metadata_to)

    def leader_and_isr(self, brokers: Iterable[int], tp: TopicPartition, state: LeaderAndIsr, *, is_new: bool) -> None:
        """Adds one partition to the LeaderAndIsr of several brokers."""
        for broker in brokers:
            if broker >= 0:
                self._leader_and_isr.setdefault(broker, {})[tp] = state
                if is_new:
                    self._new.setdefault(broker, {})[tp] = None
        self._add_metadata((tp,))
        self._metadata_to_all = True

    def leader_and_isr_of(self, broker: int, states: Mapping[TopicPartition, LeaderAndIsr]) -> None:
        """Adds existing partitions to the LeaderAndIsr of one broker, whose id must not be negative."""
        if states:
            self._leader_and_isr.setdefault(broker, {}).update(states)
            self._add_metadata(states)
            self._metadata_to_all = True

    def update_metadata(self, brokers: Iterable[int], tps: Iterable[TopicPartition] = ()) -> None:
        """Adds an UpdateMetadata. It always lists the live brokers, and omits partitions that have no state."""
        self._metadata_to.update(dict.fromkeys(broker for broker in brokers if broker >= 0))
        self._add_metadata(tps)

    def _add_metadata(self, tps: Iterable[TopicPartition]) -> None:
        topics = self._metadata
        for tp in tps:
            try:
                topics[tp[0]][tp] = None
            except KeyError:
                topics[tp[0]] = {tp: None}

    def stop_replicas(self, broker: int, tps: Iterable[TopicPartition], *, delete: bool) -> None:
        """Adds a StopReplica with the current leader epochs, which are lower than those of later writes in this batch."""
        if broker < 0:
            return
        for tp in tps:
            stopped = self._stop.setdefault(broker, {})
            _, deleted = stopped.get(tp, (UNKNOWN_EPOCH, False))
            stopped[tp] = self._leader_epoch(tp), delete or deleted

    def _leader_epoch(self, tp: TopicPartition) -> int:
        """Returns the leader epoch for a StopReplica. A partition being deleted gets one that always passes."""
        if self._context.to_be_deleted(tp):
            return EPOCH_DURING_DELETE
        known = self._context.leadership.get(tp)
        return UNKNOWN_EPOCH if known is None else known.leader_epoch

    def build(self) -> Iterator[tuple[int, BrokerRequest]]:
        """Yields (broker, request) in sending order: LeaderAndIsr, UpdateMetadata, StopReplica."""
        registered = self._context.brokers
        for broker in reachable(self._leader_and_isr, registered):
            if broker in self._context.controllers:
                continue
            for tps in _chunks(sorted(self._leader_and_isr[broker]), self._limit):
                yield broker, self._build_leader_and_isr(broker, tps)
        yield from self._build_update_metadata()
        for broker in reachable(self._stop, registered):
            for tps in _chunks(sorted(self._stop[broker]), self._limit):
                yield broker, self._build_stop(broker, tps)

    async def release(self) -> None:
        """Frees a sent batch in chunks, because freeing it at once would block the event loop."""
        yielder = Yielder()
        for by_broker in (self._leader_and_isr, self._new, self._stop):
            for entries in by_broker.values():
                await yielder.after(len(entries))
                entries.clear()
        while self._entries:
            for _ in range(min(CHUNK_SIZE, len(self._entries))):
                self._entries.popitem()
            await yielder.after(CHUNK_SIZE if self._entries else 0)

    def _build_leader_and_isr(self, broker: int, tps: Sequence[TopicPartition]) -> LeaderAndIsrRequest:
        states = self._leader_and_isr[broker]
        new = self._new.get(broker, {})
        brokers = self._context.brokers
        leaders = dict.fromkeys(states[tp].leader for tp in tps)
        return LeaderAndIsrRequest(
            controller_id=self._controller,
            controller_epoch=self._context.epoch,
            broker_epoch=brokers[broker].epoch,
            topic_states=[
                LeaderAndIsrTopicState(
                    topic_name=topic,
                    topic_id=self._topic_id(topic),
                    partition_states=[self._entry(tp, states[tp], tp in new) for tp in group],
                )
                for topic, group in groupby(tps, key=_TOPIC)
            ],
            live_leaders=[
                LeaderAndIsrLiveLeader(broker_id=leader.id, host_name=leader.address.host, port=leader.address.port)
                for leader in (brokers[b] for b in sorted(leaders) if b in brokers)
            ],
        )

    def _entry(self, tp: TopicPartition, state: LeaderAndIsr, is_new: bool) -> LeaderAndIsrPartitionState:
        cached = self._entries.get(tp)
        if cached is not None and cached[0] is state and cached[1].is_new == is_new:
            return cached[1]
        assignment = self._context.assignments[tp]
        entry = _make_leader_and_isr(
            partition_index=tp.partition,
            controller_epoch=state.controller_epoch,
            leader=state.leader,
            leader_epoch=state.leader_epoch,
            isr=state.isr,
            partition_epoch=state.partition_epoch,
            replicas=assignment.replicas,
            adding_replicas=assignment.adding,
            removing_replicas=assignment.removing,
            is_new=is_new,
            leader_recovery_state=int(state.recovering),
        )
        self._entries[tp] = state, encode_once(entry)
        return entry

    def _build_update_metadata(self) -> Iterator[tuple[int, UpdateMetadataRequest]]:
        """Yields the UpdateMetadata requests, which differ between brokers only in the broker epoch."""
        brokers = self._context.brokers
        leadership = self._context.leadership
        by_topic = self._metadata
        if not (recipients := sorted(brokers) if self._metadata_to_all else reachable(self._metadata_to, brokers)):
            return
        live = self._live_brokers()
        with_state = (tp for topic in sorted(by_topic) for tp in sorted(by_topic[topic]) if tp in leadership)
        chunks = _chunks(with_state, self._limit)
        for tps in chain([next(chunks, [])], chunks):
            topics = self._metadata_topics(tps)
            for broker in recipients:
                yield (
                    broker,
                    UpdateMetadataRequest(
                        controller_id=self._controller,
                        controller_epoch=self._context.epoch,
                        broker_epoch=brokers[broker].epoch,
                        topic_states=topics,
                        live_brokers=live,
                    ),
                )

    def _live_brokers(self) -> list[UpdateMetadataBroker]:
        """Includes controller-only nodes, because a Kafka broker finds its controller only among the live brokers.

        They get a broker's rack: Kafka cannot create a topic while only some of the live brokers have one.
        """
        controllers = self._context.controllers
        registered = [broker for _, broker in sorted(self._context.brokers.items())]
        rack = next((broker.rack for broker in registered if broker.id not in controllers), None)
        return [
            _live_broker(broker.id, broker.address, broker.endpoints, rack if broker.id in controllers else broker.rack)
            for broker in registered
        ]

    def _metadata_topics(self, tps: Sequence[TopicPartition]) -> list[UpdateMetadataTopicState]:
        leadership = self._context.leadership
        return [
            encode_once(
                UpdateMetadataTopicState(
                    topic_name=topic,
                    topic_id=self._topic_id(topic),
                    partition_states=[self._metadata_entry(tp, leadership[tp]) for tp in group],
                )
            )
            for topic, group in groupby(tps, key=_TOPIC)
        ]

    def _metadata_entry(self, tp: TopicPartition, state: LeaderAndIsr) -> UpdateMetadataPartitionState:
        replicas = self._context.assignments[tp].replicas
        if self._context.to_be_deleted(tp):
            state = state.during_delete()
        return _make_update_metadata(
            partition_index=tp.partition,
            controller_epoch=state.controller_epoch,
            leader=state.leader,
            leader_epoch=state.leader_epoch,
            isr=state.isr,
            zk_version=state.partition_epoch,
            replicas=replicas,
            offline_replicas=self._context.offline_of(tp),
        )

    def _build_stop(self, broker: int, tps: Sequence[TopicPartition]) -> StopReplicaRequest:
        stopped = self._stop[broker]
        return StopReplicaRequest(
            controller_id=self._controller,
            controller_epoch=self._context.epoch,
            broker_epoch=self._context.brokers[broker].epoch,
            topic_states=[
                StopReplicaTopicState(
                    topic_name=topic,
                    partition_states=[
                        _make_stop_replica(
                            partition_index=tp.partition,
                            leader_epoch=stopped[tp][0],
                            delete_partition=stopped[tp][1],
                        )
                        for tp in group
                    ],
                )
                for topic, group in groupby(tps, key=_TOPIC)
            ],
        )

    def _topic_id(self, topic: str) -> bytes:
        return topic_uuid(self._context.topic_id(topic))


@seam("controller.reachable-recipients")
def reachable(recipients: Iterable[int], registered: Mapping[int, Broker]) -> list[int]:
    """Returns the registered recipients, sorted. An unregistered one must not fail the batch (KAFKA-2300)."""
    return sorted(broker for broker in recipients if broker in registered)


def _chunks(tps: Iterable[TopicPartition], limit: int | None) -> Iterator[list[TopicPartition]]:
    """Splits sorted partitions into one chunk per request."""
    rest = iter(tps)
    while chunk := list(islice(rest, limit)):
        yield chunk


@lru_cache(maxsize=1024)
def _live_broker(
    broker: int, address: Address, endpoints: tuple[Endpoint, ...], rack: str | None
) -> UpdateMetadataBroker:
    """Returns the broker's UpdateMetadata entry, which is cached across batches."""
    entries = [
        UpdateMetadataEndpoint(
            port=endpoint.address.port,
            host=endpoint.address.host,
            listener=endpoint.listener,
            security_protocol=SECURITY_PROTOCOLS.index(endpoint.protocol),
        )
        for endpoint in endpoints or [Endpoint("PLAINTEXT", address)]
    ]
    return encode_once(UpdateMetadataBroker(id=broker, endpoints=entries, rack=rack))
