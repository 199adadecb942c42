"""Replays ZooKeeper's log into the periods during which a partition, a request or a config stayed unchanged."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import NamedTuple, TypeVar

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import WRITES, Write, is_request_znode, is_topic, writes
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.zookeeper.config_znodes import (
    CONFIG,
    CONFIG_CHANGES,
    config_path,
    decode_config,
    decode_config_change,
    parse_bool,
)
from pytest_kcontroller.zookeeper.znodes import (
    CONTROLLER_EPOCH,
    DELETE_TOPICS,
    REASSIGN_PARTITIONS,
    CorruptZnodeError,
    decode_reassignments,
    decode_state,
    decode_topic,
    parse_state_path,
)

T = TypeVar("T")


@dataclass(slots=True, kw_only=True)
class PartitionPeriod:
    """A partition between two changes. `assignment` is None if only /admin/reassign_partitions names the partition."""

    tp: TopicPartition
    start_us: int
    end_us: int = FOREVER
    assignment: Assignment | None
    state: LeaderAndIsr | None
    requested: tuple[int, ...] | None
    """The partition's entry in /admin/reassign_partitions."""
    exempt: bool
    """Whether nothing is due: the topic is being deleted, or its znodes do not show what the controller knows."""


@dataclass(slots=True, kw_only=True)
class RequestPeriod:
    """A request or notification znode, from the write `opened` to its next write or deletion, `closed`."""

    opened: Write
    start_us: int
    end_us: int = FOREVER
    closed: Write | None = None


class UncleanSetting(NamedTuple):
    """The unclean.leader.election.enable of a config znode when it was written, or when its change was notified."""

    t_us: int
    path: str
    value: bool | None
    """None if it is not set. An unreadable config counts as false."""
    notified: bool


@dataclass(slots=True)
class Periods:
    """All periods of a run, each list in the order of time."""

    partitions: dict[TopicPartition, list[PartitionPeriod]] = field(default_factory=dict)
    requests: list[RequestPeriod] = field(default_factory=list)
    unclean: list[UncleanSetting] = field(default_factory=list)
    new_ids: list[str] = field(default_factory=list)
    """The topics whose id was replaced. Brokers reject such a topic from then on, as in Kafka (KAFKA-14190)."""
    orphans: dict[tuple[int, TopicPartition], int] = field(default_factory=dict)
    """(broker, partition) -> when the topic was deleted, for each replica that a reassignment had removed before.

    Such a replica may have survived. As in Kafka, its broker then rejects a new topic of the same name.
    """

    def each_partition(self) -> Iterator[PartitionPeriod]:
        return (period for periods in self.partitions.values() for period in periods)


@lru_cache(maxsize=1)
def periods(history: History) -> Periods:
    """Returns the periods of a history. Do not modify them, because they are cached."""
    replay, times = _Replay(), {txn["zxid"]: txn["t_us"] for txn in history.txns}
    for write in writes(history):
        replay.apply(write, times[write.zxid])
    return replay.periods


def decoded(write: Write, decode: Callable[[bytes], T]) -> T | None:
    """Decodes the data of a write as the controller does. Returns None for a deletion or unreadable data."""
    if write.type not in WRITES:
        return None
    try:
        return decode(str(write.data or "").encode())
    except CorruptZnodeError:
        return None


class _Replay:
    def __init__(self) -> None:
        self.periods = Periods()
        self._assignments: dict[str, dict[int, Assignment]] = {}
        self._ids: dict[str, str] = {}
        self._states: dict[TopicPartition, LeaderAndIsr | None] = {}
        """None for a state that is unreadable, or that another client has changed: no controller watches states."""
        self._requested: dict[TopicPartition, tuple[int, ...]] = {}
        self._requests: dict[str, RequestPeriod] = {}
        self._unclean: dict[str, bool | None] = {}
        self._deleting: set[str] = set()
        self._edited: set[str] = set()
        """The topics in which a tool made a change that the controller ignores until the next failover."""

    def apply(self, write: Write, t_us: int) -> None:
        path, name = write.path, write.path.rpartition("/")[2]
        if (tp := parse_state_path(path)) is not None:
            self._write_state(write, tp)
            self._update(tp, t_us)
        elif is_topic(path):
            known = list(self._assignments.get(name, ()))
            self._write_topic(write, name, t_us)
            for number in dict.fromkeys((*known, *self._assignments.get(name, ()))):
                self._update(TopicPartition(name, number), t_us)
        elif is_request_znode(path):
            self._write_request(write, name, t_us)
        elif path == CONTROLLER_EPOCH:
            edited, self._edited = sorted(self._edited), set()
            for topic in edited:
                self._update_topic(topic, t_us)
        elif path.startswith(f"{CONFIG_CHANGES}/"):
            if entity := decoded(write, lambda data: decode_config_change(data, path)):
                changed = config_path(*entity)
                self.periods.unclean.append(UncleanSetting(t_us, changed, self._unclean.get(changed), notified=True))
        elif path.startswith(f"{CONFIG}/"):
            self._unclean[path] = _unclean(write)
            self.periods.unclean.append(UncleanSetting(t_us, path, self._unclean[path], notified=False))

    def _write_state(self, write: Write, tp: TopicPartition) -> None:
        if write.own is None:
            self._states[tp] = None
        elif write.type in WRITES:
            self._states[tp] = decoded(write, lambda data: decode_state(tp, data, write.version or 0))
        else:
            self._states.pop(tp, None)

    def _write_topic(self, write: Write, name: str, t_us: int) -> None:
        before, topic = self._assignments.pop(name, {}), decoded(write, lambda data: decode_topic(name, data))
        if write.type not in WRITES:
            self._ids.pop(name, None)
            for number, last in before.items():
                tp = TopicPartition(name, number)
                for period in self.periods.partitions[tp]:
                    for node in period.assignment.replicas if period.assignment else ():
                        if node not in last.replicas:
                            self.periods.orphans.setdefault((node, tp), t_us)
        if topic is None:
            return
        self._assignments[name] = after = dict(topic.partitions)
        if write.own is None and any(after.get(number) != assignment for number, assignment in before.items()):
            self._edited.add(name)
        if topic.topic_id is not None and self._ids.setdefault(name, topic.topic_id) != topic.topic_id:
            self.periods.new_ids.append(name)

    def _write_request(self, write: Write, name: str, t_us: int) -> None:
        if (earlier := self._requests.pop(write.path, None)) is not None:
            earlier.end_us, earlier.closed = t_us, write
        if write.type in WRITES:
            self._requests[write.path] = period = RequestPeriod(opened=write, start_us=t_us)
            self.periods.requests.append(period)
        if write.path == REASSIGN_PARTITIONS:
            before, self._requested = self._requested, decoded(write, decode_reassignments) or {}
            for tp in before | self._requested:
                self._update(tp, t_us)
        elif write.path.startswith(DELETE_TOPICS):
            (self._deleting.add if write.type in WRITES else self._deleting.discard)(name)
            if write.type not in WRITES and write.own is None:  # the controller may have queued the deletion already
                self._edited.add(name)
            self._update_topic(name, t_us)

    def _update_topic(self, topic: str, t_us: int) -> None:
        for number in self._assignments.get(topic, ()):
            self._update(TopicPartition(topic, number), t_us)

    def _update(self, tp: TopicPartition, t_us: int) -> None:
        """Starts a new period if the partition has changed."""
        topic, state = tp.topic, self._states.get(tp)
        unknown = state is None and tp in self._states
        now = PartitionPeriod(
            tp=tp,
            start_us=t_us,
            assignment=self._assignments.get(topic, {}).get(tp.partition),
            state=state,
            requested=self._requested.get(tp),
            exempt=unknown or topic in self._deleting or topic in self._edited or topic in self.periods.new_ids,
        )
        earlier = self.periods.partitions.setdefault(tp, [])
        if earlier:
            if earlier[-1].state is state and replace(earlier[-1], start_us=t_us) == now:
                return
            earlier[-1].end_us = t_us
        earlier.append(now)


def _unclean(write: Write) -> bool | None:
    if write.type not in WRITES:
        return None
    if (values := decoded(write, lambda data: decode_config(data, write.path))) is None:
        return False
    text = values.get(UNCLEAN_LEADER_ELECTION.name)
    return None if text is None else bool(parse_bool(text))
