"""The broker's metadata cache: live brokers and partition states from UpdateMetadata. No I/O.

Source: kafka.server.metadata.ZkMetadataCache (3.9).
"""

from collections.abc import Collection, Mapping
from functools import lru_cache

from pytest_kcontroller.model.cluster import (
    LEADER_DURING_DELETE,
    UNKNOWN_EPOCH,
    Address,
    Broker,
    Endpoint,
    TopicPartition,
)
from pytest_kcontroller.utils.turns import MAX_REQUEST_PARTITIONS
from pytest_kcontroller.wire.messages import (
    MetadataResponseTopic,
    UpdateMetadataBroker,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
    UpdateMetadataTopicState,
)
from pytest_kcontroller.wire.topic_ids import ZERO_TOPIC_ID

NO_CONTROLLER = -1
PLAINTEXT = 0
_BROKER_CACHE_SIZE = 1024
"""The number of cached Broker objects. Every request repeats the same brokers."""
_MAX_SHARED = 32
_shared: dict[int, tuple[list[UpdateMetadataBroker], dict[int, Broker]]] = {}
"""Recent requests' brokers and their conversion, by `id`. Simulated brokers receive the same list; see wire.codec."""


class MetadataCache:
    """Applies UpdateMetadata requests. Each replaces the live brokers and merges its partitions; the latest wins.

    The first update in a new controller epoch or broker epoch has all partitions, so it replaces the cache. Otherwise a
    broker that missed a topic deletion would keep the topic forever, as in Kafka. That update may span several
    requests, all full except the last. Old topics stay until the last one, so that clients do not miss topics
    meanwhile.
    """

    def __init__(self) -> None:
        self._epochs = (0, UNKNOWN_EPOCH)
        """The (controller epoch, broker epoch) in which the cached partitions were received."""
        self.controller = NO_CONTROLLER
        self.controller_epoch = 0
        self.brokers: dict[int, Broker] = {}
        self.seen_brokers: dict[int, Broker] = {}
        """The latest entry of every broker that was ever live in an update."""
        self._topics: dict[str, dict[int, UpdateMetadataPartitionState]] = {}
        self._ids: dict[str, bytes] = {}
        self._names: dict[bytes, str] = {}
        """Topic names by wire id, the inverse of `_ids`. A topic without an id is in neither."""
        self._with_offline: dict[TopicPartition, None] = {}
        self._stale_topics: dict[str, None] = {}
        """The topics from earlier epochs that the current full update has not included yet."""
        self.described: dict[tuple[str, int], MetadataResponseTopic] = {}
        """The responses for each topic and version since the last update. Each client of a partition asks for them."""

    @property
    def topics(self) -> Mapping[str, Mapping[int, UpdateMetadataPartitionState]]:
        """Topic -> partition number -> latest state, unordered."""
        return self._topics

    def topic_id(self, topic: str) -> bytes:
        """Returns the topic's wire id, which is zero if the topic is unknown or has no id."""
        return self._ids.get(topic, ZERO_TOPIC_ID)

    def topic_of_id(self, topic_id: bytes) -> str | None:
        return self._names.get(topic_id)

    def leader(self, tp: TopicPartition) -> int | None:
        """Returns the partition's leader, or None if it is unknown or not live."""
        entry = self._topics.get(tp.topic, {}).get(tp.partition)
        return entry.leader if entry is not None and self.live(entry.leader) else None

    @property
    def with_offline(self) -> Collection[TopicPartition]:
        """The partitions that have offline replicas, unordered."""
        return self._with_offline.keys()

    def online(self, tp: TopicPartition, leader_epoch: int, broker: int) -> bool | None:
        """Whether the replica on `broker` is online. None if the cache has no state with at least `leader_epoch`."""
        entry = self._topics.get(tp.topic, {}).get(tp.partition)
        if entry is None or entry.leader_epoch < leader_epoch:
            return None
        return broker not in entry.offline_replicas

    def live(self, broker: int) -> bool:
        return broker in self.brokers

    def update(self, request: UpdateMetadataRequest) -> None:
        """Applies one request. The caller has checked its controller epoch."""
        self.described.clear()
        self.controller, self.controller_epoch = request.controller_id, request.controller_epoch
        self.brokers = _live_brokers(request.live_brokers)
        self.seen_brokers |= self.brokers
        if request.topic_states:
            self._begin(request.controller_epoch, request.broker_epoch)
        for topic in request.topic_states:
            if topic.topic_name in self._stale_topics:
                self._forget(topic.topic_name)
            self._update(topic)
        if (
            self._stale_topics
            and request.topic_states
            and sum(len(topic.partition_states) for topic in request.topic_states) != MAX_REQUEST_PARTITIONS
        ):
            for name in list(self._stale_topics):
                self._forget(name)

    def _begin(self, controller_epoch: int, broker_epoch: int) -> None:
        epochs = controller_epoch, max(broker_epoch, self._epochs[1])
        if epochs != self._epochs:
            self._epochs = epochs
            self._stale_topics = dict.fromkeys(self._topics)

    def _forget(self, name: str) -> None:
        self._stale_topics.pop(name, None)
        for number in self._topics.pop(name, ()):
            self._with_offline.pop(TopicPartition(name, number), None)
        self._names.pop(self._ids.pop(name, ZERO_TOPIC_ID), None)

    def _update(self, topic: UpdateMetadataTopicState) -> None:
        name = topic.topic_name
        topic_id = topic.topic_id
        if topic_id != self.topic_id(name):
            self._names.pop(self._ids.pop(name, ZERO_TOPIC_ID), None)
            if topic_id != ZERO_TOPIC_ID:
                self._ids[name] = topic_id
                self._names[topic_id] = name
        known = self._topics.setdefault(name, {})
        for entry in topic.partition_states:
            number = entry.partition_index
            if self._with_offline:
                self._with_offline.pop(TopicPartition(name, number), None)
            if entry.leader == LEADER_DURING_DELETE:
                known.pop(number, None)
                continue
            known[number] = entry
            if entry.offline_replicas:
                self._with_offline[TopicPartition(name, number)] = None
        if not known:
            self._forget(name)

    def to_json(self) -> dict[str, object]:
        """Returns the cache for comparisons. It is equal on two nodes exactly if they received the same metadata."""
        return {
            "controller": self.controller,
            "brokers": {str(id_): str(broker.address) for id_, broker in sorted(self.brokers.items())},
            "partitions": {
                f"{name}-{number}": {
                    "leader": p.leader,
                    "leader_epoch": p.leader_epoch,
                    "isr": list(p.isr),
                    "partition_epoch": p.zk_version,
                    "controller_epoch": p.controller_epoch,
                    "replicas": list(p.replicas),
                    "offline_replicas": list(p.offline_replicas),
                }
                for name, partitions in sorted(self._topics.items())
                for number, p in sorted(partitions.items())
            },
        }


def _live_brokers(entries: list[UpdateMetadataBroker]) -> dict[int, Broker]:
    if (found := _shared.get(id(entries))) is None:
        if len(_shared) >= _MAX_SHARED:
            _shared.clear()
        found = _shared[id(entries)] = (
            entries,
            {broker.id: broker for broker in map(_live_broker, entries) if broker is not None},
        )
    return found[1].copy()


def _live_broker(broker: UpdateMetadataBroker) -> Broker | None:
    """Keeps only the PLAINTEXT endpoints, since a node can connect to no other."""
    plain = tuple((e.listener, e.host, e.port) for e in broker.endpoints if e.security_protocol == PLAINTEXT)
    return _broker(broker.id, plain, broker.rack) if plain else None


@lru_cache(maxsize=_BROKER_CACHE_SIZE)
def _broker(number: int, listeners: tuple[tuple[str, str, int], ...], rack: str | None) -> Broker:
    endpoints = tuple(Endpoint(name, Address(host, port)) for name, host, port in listeners)
    return Broker(id=number, address=endpoints[0].address, rack=rack, endpoints=endpoints)
