"""The active controller's cached cluster state. Each term starts with a new context (KAFKA-5310).

Only the methods here modify the state, which keeps the indices consistent; readers get read-only mappings. Returned
tuples and lists are sorted by partition. An index is sorted on demand, and only the requested part of it.

Source: kafka.controller.ControllerContext (3.9).
"""

from bisect import bisect_left, insort
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from pytest_kcontroller.controller.deletions import Deletions
from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, Broker, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.cluster_view import UNKNOWN_CONTROLLER
from pytest_kcontroller.model.election import BrokerTable, BrokerView
from pytest_kcontroller.model.selection import without_brokers

Replicas = Mapping[int, Sequence[TopicPartition]]
"""Broker -> the partitions that it hosts, both sorted."""

_Set = dict[TopicPartition, None]
"""An insertion-ordered set."""


@dataclass(slots=True)
class _Topic:
    id: str | None = None
    """The id in the topic znode, if it has one."""
    partitions: list[TopicPartition] = field(default_factory=list)
    """The topic's partitions, sorted."""


class _Placement(Mapping[int, tuple[int, ...]]):
    """A read-only view of one topic: partition number -> replicas. It copies nothing until it is pickled or copied."""

    __slots__ = ("_assignments", "_partitions", "_topic")

    def __init__(
        self, topic: str, partitions: Sequence[TopicPartition], assignments: Mapping[TopicPartition, Assignment]
    ) -> None:
        self._topic = topic
        self._partitions = partitions
        self._assignments = assignments

    def __getitem__(self, number: int) -> tuple[int, ...]:
        if (assignment := self._assignments.get(TopicPartition(self._topic, number))) is None:
            raise KeyError(number)
        return assignment.replicas

    def __iter__(self) -> Iterator[int]:
        return (tp.partition for tp in self._partitions)

    def __len__(self) -> int:
        return len(self._partitions)

    def __repr__(self) -> str:
        return repr(dict(self))

    def __reduce__(self) -> tuple[type, tuple[object, ...]]:
        return dict, (dict(self),)


class Context:
    """The active controller's cluster state. `epoch_version`, the version of /controller_epoch, fences every write."""

    def __init__(
        self, epoch: int, epoch_version: int, node: int = UNKNOWN_CONTROLLER, controllers: Collection[int] = ()
    ) -> None:
        self.node = node
        self.controllers = controllers
        """The controller-only nodes. They register and receive UpdateMetadata, but are never live for a replica."""
        self.epoch = epoch
        self.epoch_version = epoch_version
        self.failed_over = False
        """Whether the failover that began this term has finished."""
        self._brokers: dict[int, Broker] = {}
        self.racks: dict[int, str | None] = {}
        """Broker -> its last known rack. Entries stay when a broker unregisters."""
        self._shutting_down: dict[int, None] = {}
        self._offline: dict[tuple[int, ...], tuple[int, ...]] = {}
        """Cache: replica list -> its members that are not live. Many partitions share a replica list."""
        self._failed_disks: dict[int, _Set] = {}
        """Broker -> the partitions whose replica is in a failed log directory."""
        self._topics: dict[str, _Topic] = {}
        self._topic_names: list[str] = []
        self._names_by_id: dict[str, str] = {}
        self._assignments: dict[TopicPartition, Assignment] = {}
        self._leadership: dict[TopicPartition, LeaderAndIsr] = {}
        self.previous_leaders: dict[TopicPartition, int] = {}
        """The leader that each leaderless partition had last, if it lost that leader during this term."""
        self._partition_states: dict[TopicPartition, PartitionState] = {}
        self._replica_states: dict[int, dict[TopicPartition, ReplicaState]] = {}
        self._hosted: dict[int, _Set] = {}
        self._led: dict[int, _Set] = {}
        self._in_state: dict[PartitionState, _Set] = {state: {} for state in PartitionState}
        self._reassigning: _Set = {}
        self.requested: Mapping[TopicPartition, tuple[int, ...]] = {}
        """The entries of /admin/reassign_partitions when it was last read."""
        self.strays: dict[TopicPartition, tuple[int, ...]] = {}
        """The leaders and ISR members at failover that are not assigned replicas (decide.reassignment.stray_replicas).
        Each stays here until it is stopped, because losing leadership does not stop a replica.
        """
        self.deletions = Deletions()

    # --- brokers

    @property
    def brokers(self) -> Mapping[int, Broker]:
        """The registered brokers, including those in controlled shutdown, and controller-only nodes."""
        return self._brokers

    def register(self, broker: Broker) -> None:
        """Adds or replaces a broker's registration."""
        self._brokers[broker.id] = broker
        self.remember_rack(broker)
        self._offline.clear()

    def remember_rack(self, broker: Broker) -> None:
        if broker.id not in self.controllers:
            self.racks[broker.id] = broker.rack

    def unregister(self, broker: int) -> None:
        self._brokers.pop(broker, None)
        self._shutting_down.pop(broker, None)
        self._failed_disks.pop(broker, None)
        self._offline.clear()

    def begin_shutdown(self, broker: int) -> None:
        """Marks a broker as in controlled shutdown. It cannot be elected until it registers again."""
        self._shutting_down[broker] = None
        self._offline.clear()

    def live(self, broker: int) -> bool:
        """Whether the broker is registered and not shutting down (Kafka: online)."""
        return broker in self._brokers and broker not in self._shutting_down and broker not in self.controllers

    def failed_on(self, broker: int) -> Collection[TopicPartition]:
        """Returns the partitions whose replica on `broker` is in a failed log directory (KIP-112)."""
        return self._failed_disks.get(broker, {}).keys()

    def online(self, tp: TopicPartition, broker: int) -> bool:
        """Whether the broker is live and the replica's log directory has not failed (Kafka: isReplicaOnline)."""
        return self.live(broker) and tp not in self.failed_on(broker)

    def set_on_failed_disk(self, broker: int, tps: Iterable[TopicPartition], *, failed: bool) -> list[TopicPartition]:
        """Sets whether replicas are in a failed log directory. Returns those that changed. `unregister` resets it."""
        known = self._failed_disks.setdefault(broker, {})
        changed = [tp for tp in tps if (tp in known) is not failed]
        for tp in changed:
            if failed:
                known[tp] = None
            else:
                del known[tp]
        if not known:
            del self._failed_disks[broker]
        return changed

    def _brokers_with_failed(self, tp: TopicPartition) -> list[int]:
        return [broker for broker, tps in self._failed_disks.items() if tp in tps] if self._failed_disks else []

    def offline_of(self, tp: TopicPartition) -> tuple[int, ...]:
        """Returns the assigned replicas that are not online, in assignment order."""
        replicas = self._assignments[tp].replicas
        if self._brokers_with_failed(tp):
            return tuple(replica for replica in replicas if not self.online(tp, replica))
        if (offline := self._offline.get(replicas)) is None:
            offline = self._offline[replicas] = tuple(replica for replica in replicas if not self.live(replica))
        return offline

    def shutting_down(self, broker: int) -> bool:
        return broker in self._shutting_down

    def registered_ids(self) -> tuple[int, ...]:
        """Returns the sorted ids of the brokers that receive UpdateMetadata: live or shutting down."""
        return tuple(sorted(self._brokers))

    def table(self, counts: dict[int, int]) -> BrokerTable:
        """Returns the broker table for selectors. `counts` maps each broker to the number of partitions that it leads."""
        views = {
            broker.id: BrokerView(id=broker.id, shutting_down=broker.id in self._shutting_down, rack=broker.rack)
            for broker in self._brokers.values()
            if broker.id not in self.controllers
        }
        return BrokerTable(MappingProxyType(views), MappingProxyType(counts), MappingProxyType(self.racks))

    def table_of(self, tp: TopicPartition, table: BrokerTable) -> BrokerTable:
        """Returns `table` without the brokers whose replica of `tp` is in a failed log directory."""
        if not self._failed_disks or not (failed := self._brokers_with_failed(tp)):
            return table
        return without_brokers(table, failed)

    # --- topics and their assignments

    @property
    def assignments(self) -> Mapping[TopicPartition, Assignment]:
        return self._assignments

    def topics(self) -> Sequence[str]:
        """Returns the sorted topic names. The list is not a copy; it changes with the context."""
        return self._topic_names

    def has_topic(self, topic: str) -> bool:
        return topic in self._topics

    def topic_id(self, topic: str) -> str | None:
        """Returns the id in the topic znode, or None if the topic is unknown or has no id."""
        known = self._topics.get(topic)
        return None if known is None else known.id

    def topic_of_id(self, topic_id: str) -> str | None:
        return self._names_by_id.get(topic_id)

    def partitions_of(self, topic: str) -> tuple[TopicPartition, ...]:
        known = self._topics.get(topic)
        return () if known is None else tuple(known.partitions)

    def placement(self, topic: str) -> Mapping[int, tuple[int, ...]]:
        """Returns a read-only view of a known topic's replicas by partition number, in constant time."""
        return _Placement(topic, self._topics[topic].partitions, self._assignments)

    def partitions(self) -> Iterator[TopicPartition]:
        """Iterates over all partitions, sorted."""
        return (tp for name in self._topic_names for tp in self._topics[name].partitions)

    def hosted_by(self, broker: int) -> list[TopicPartition]:
        """Returns the partitions that have a replica assigned to `broker`."""
        return sorted(self._hosted.get(broker, ()))

    def hosts(self) -> list[int]:
        """Returns the sorted ids of the brokers, registered or not, that have assigned replicas."""
        return sorted(broker for broker, hosted in self._hosted.items() if hosted)

    def replicas_on(self, brokers: Iterable[int]) -> dict[int, list[TopicPartition]]:
        return {broker: hosted for broker in sorted(brokers) if (hosted := self.hosted_by(broker))}

    def replicas_of(self, topics: Iterable[str]) -> dict[int, list[TopicPartition]]:
        """Returns the replicas of these topics, by broker."""
        replicas: dict[int, list[TopicPartition]] = {}
        for topic in sorted(topics):
            for tp in self.partitions_of(topic):
                for broker in self._assignments[tp].replicas:
                    replicas.setdefault(broker, []).append(tp)
        return dict(sorted(replicas.items()))

    def add_topic(self, topic: str, topic_id: str | None) -> None:
        """Adds a topic, or updates its id."""
        if (known := self._topics.get(topic)) is None:
            known = self._topics[topic] = _Topic()
            insort(self._topic_names, topic)
        if known.id is not None:
            self._names_by_id.pop(known.id, None)
        known.id = topic_id
        if topic_id is not None:
            self._names_by_id[topic_id] = topic

    def assign(self, topic: str, partitions: Mapping[int, Assignment]) -> tuple[TopicPartition, ...]:
        """Sets the assignments of partitions of a known topic. Returns these partitions."""
        known = self._topics[topic].partitions
        assigned = tuple(TopicPartition(topic, number) for number in sorted(partitions))
        for tp in assigned:
            if tp not in self._assignments:
                if known and tp < known[-1]:
                    insort(known, tp)
                else:
                    known.append(tp)
            self.reassign(tp, partitions[tp.partition])
        return assigned

    def reassign(self, tp: TopicPartition, assignment: Assignment) -> None:
        """Replaces a partition's assignment."""
        if (before := self._assignments.get(tp)) is not None:
            for broker in before.replicas:
                self._hosted[broker].pop(tp, None)
        self._assignments[tp] = assignment
        for broker in assignment.replicas:
            self._hosted.setdefault(broker, {})[tp] = None

    def reassigning(self) -> list[TopicPartition]:
        """Returns the partitions with a reassignment in progress."""
        return sorted(self._reassigning)

    @property
    def any_reassigning(self) -> bool:
        return bool(self._reassigning)

    def is_reassigning(self, tp: TopicPartition) -> bool:
        return tp in self._reassigning

    def begin_reassignment(self, tp: TopicPartition) -> None:
        self._reassigning[tp] = None

    def end_reassignment(self, tp: TopicPartition) -> None:
        self._reassigning.pop(tp, None)

    def to_be_deleted(self, tp: TopicPartition) -> bool:
        """Whether the topic is queued for deletion. Its partitions then get no elections and no LeaderAndIsr."""
        return tp.topic in self.deletions.queued

    def excluding_deleted(self, tps: list[TopicPartition]) -> list[TopicPartition]:
        """Returns the partitions whose topics are not queued for deletion."""
        return [tp for tp in tps if tp.topic not in self.deletions.queued] if self.deletions.queued else tps

    def drop_topic(self, topic: str) -> None:
        self.deletions.forget(topic)
        if (known := self._topics.pop(topic, None)) is None:
            return
        del self._topic_names[bisect_left(self._topic_names, topic)]
        if known.id is not None and self._names_by_id.get(known.id) == topic:
            del self._names_by_id[known.id]
        for tp in known.partitions:
            for broker in self._brokers_with_failed(tp):
                self.set_on_failed_disk(broker, [tp], failed=False)
            self.end_reassignment(tp)
            self.strays.pop(tp, None)
            self.previous_leaders.pop(tp, None)
            for broker in self._assignments.pop(tp).replicas:
                self._hosted[broker].pop(tp, None)
            for states in self._replica_states.values():
                states.pop(tp, None)
            if (leadership := self._leadership.pop(tp, None)) is not None:
                del self._led[leadership.leader][tp]
            if (state := self._partition_states.pop(tp, None)) is not None:
                del self._in_state[state][tp]

    # --- leadership

    @property
    def leadership(self) -> Mapping[TopicPartition, LeaderAndIsr]:
        """The leader and ISR of each partition that has a state znode, with the znode's version."""
        return self._leadership

    def set_leadership(self, states: Mapping[TopicPartition, LeaderAndIsr]) -> None:
        """Caches partition states that are in ZooKeeper."""
        for tp, state in states.items():
            before = self._leadership.get(tp)
            self._leadership[tp] = state
            if before is not None:
                if before.leader == state.leader:
                    continue
                del self._led[before.leader][tp]
                if state.leader == NO_LEADER:
                    self.previous_leaders[tp] = before.leader
                elif before.leader == NO_LEADER:
                    self.previous_leaders.pop(tp, None)
            self._led.setdefault(state.leader, {})[tp] = None

    def has_leadership(self, topic: str) -> bool:
        """Whether any partition of the topic has a state znode, which implies that its `partitions` znode exists."""
        return any(tp in self._leadership for tp in self._topics[topic].partitions)

    def leader_counts(self) -> dict[int, int]:
        """Returns a new mapping from each broker to the number of partitions that it leads."""
        return {broker: len(led) for broker, led in sorted(self._led.items()) if led}

    def without_live_leader(self) -> list[TopicPartition]:
        """Returns the partitions whose state has no leader or an offline one, except those queued for deletion."""
        dead = [tp for leader in sorted(self._led) if not self.live(leader) for tp in self._led[leader]]
        failed = [
            tp
            for broker in sorted(self._failed_disks)
            if self.live(broker)
            for tp in self._failed_disks[broker]
            if tp in self._led.get(broker, ())
        ]
        return self.excluding_deleted(sorted(dead + failed))

    # --- state machine states

    @property
    def partition_states(self) -> Mapping[TopicPartition, PartitionState]:
        """The state of each partition that is not NonExistent."""
        return self._partition_states

    def partition_state(self, tp: TopicPartition) -> PartitionState:
        return self._partition_states.get(tp, PartitionState.NON_EXISTENT)

    def partitions_in(self, *states: PartitionState) -> list[TopicPartition]:
        """Returns the partitions in any of these states. NonExistent partitions are not tracked, so cannot be listed."""
        return sorted(tp for state in states for tp in self._in_state[state])

    @property
    def offline_partition_count(self) -> int:
        """Kafka's OfflinePartitionsCount, which excludes topics whose deletion has started."""
        offline = self._in_state[PartitionState.OFFLINE]
        started = self.deletions.started
        return sum(tp.topic not in started for tp in offline) if started else len(offline)

    def set_partition_state(self, tps: Iterable[TopicPartition], state: PartitionState) -> None:
        """Sets the state of partitions, which must have an assignment."""
        states = self._partition_states
        in_state = self._in_state
        for tp in tps:
            if (before := states.pop(tp, None)) is not None:
                del in_state[before][tp]
            if state is not PartitionState.NON_EXISTENT:
                states[tp] = state
                in_state[state][tp] = None

    def replica_states(self, broker: int) -> Mapping[TopicPartition, ReplicaState]:
        """Returns the state of each replica on `broker` that is not NonExistent."""
        return self._replica_states.get(broker, {})

    def replica_state(self, tp: TopicPartition, broker: int) -> ReplicaState:
        return self.replica_states(broker).get(tp, ReplicaState.NON_EXISTENT)

    def set_replica_state(self, broker: int, tps: Iterable[TopicPartition], state: ReplicaState) -> None:
        states = self._replica_states.setdefault(broker, {})
        if state is ReplicaState.NON_EXISTENT:
            for tp in tps:
                states.pop(tp, None)
        else:
            states.update(dict.fromkeys(tps, state))
