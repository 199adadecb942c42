"""Replays ZooKeeper's log to find what each partition's assignment and state were, and when."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.liveness.health import health
from kcontroller_chaos.checking import WRITES, accepted, is_topic, nodes_of_sessions
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.kafka_config import DELETE_TOPIC
from pytest_kcontroller.zookeeper.znodes import (
    DELETE_TOPICS,
    CorruptZnodeError,
    decode_state,
    decode_topic,
    parse_state_path,
)


class Phase(NamedTuple):
    """A partition from `start_us` until its next phase. `state` is None before its first leader."""

    start_us: int
    assignment: Assignment
    state: LeaderAndIsr | None


@dataclass(slots=True)
class Life:
    """A partition from its creation until the controller no longer has to maintain it.

    That is when its topic is marked for deletion, or when another client changes its state or replicas. No controller
    watches for such a change.
    """

    tp: TopicPartition
    phases: list[Phase]
    end_us: int = FOREVER
    new_id_us: int = FOREVER
    """When the topic got a second id (KAFKA-14190). Brokers then reject its LeaderAndIsr requests."""
    leftovers: set[int] = field(default_factory=set)
    """The brokers that may still have a replica from an earlier topic of this name, and so reject this one."""

    def spans(self, holds: Callable[[Phase], bool]) -> Iterator[Span]:
        """Yields the longest spans in which every phase satisfies `holds`."""
        since_us = None
        for phase in self.phases:
            if holds(phase):
                since_us = phase.start_us if since_us is None else since_us
            elif since_us is not None:
                yield since_us, phase.start_us
                since_us = None
        if since_us is not None:
            yield since_us, self.end_us

    @property
    def brokers(self) -> list[int]:
        """Every broker that was ever assigned a replica."""
        return sorted({broker for phase in self.phases for broker in phase.assignment.replicas})

    @property
    def witness(self) -> dict[str, Any]:
        return {"topic": self.tp.topic, "partition": self.tp.partition}


@dataclass(slots=True)
class _Topic:
    lives: dict[int, Life] = field(default_factory=dict)
    topic_id: str | None = None
    new_id_us: int = FOREVER
    ended: bool = False


class _Replay:
    def __init__(self, *, deletes: bool) -> None:
        self.lives: list[Life] = []
        self._deletes = deletes
        self._topics: dict[str, _Topic] = {}
        self._marked: set[str] = set()
        self._hosts: dict[TopicPartition, set[int]] = {}
        """The brokers that were assigned a replica, and that no topic deletion has reached since."""
        self._assigned: dict[str, dict[int, Assignment]] = {}

    def apply(self, op: Event, t_us: int, *, by_node: bool) -> None:
        path, data = op["path"], str(op["data"]).encode() if op["type"] in WRITES else None
        parent, _, name = path.rpartition("/")
        if name == "state" and (tp := parse_state_path(path)) is not None:
            self._state(tp, data if by_node else None, op.get("version") or 0, t_us)
        elif parent == DELETE_TOPICS and self._deletes:
            (self._marked.discard if data is None else self._marked.add)(name)
            if data is not None:
                self._end(name, t_us)
        elif is_topic(path) and data is not None:
            self._assign(name, data, t_us, by_node=by_node)
        elif is_topic(path):
            self._end(name, t_us)
            if by_node:  # otherwise the controller may take a new topic of this name for the same one
                self._topics.pop(name, None)
                for number, assignment in self._assigned.pop(name, {}).items():
                    self._hosts[TopicPartition(name, number)].difference_update(assignment.replicas)

    def _end(self, name: str, t_us: int) -> None:
        if (topic := self._topics.get(name)) is not None and not topic.ended:
            topic.ended = True
            for life in topic.lives.values():
                life.end_us = t_us

    def _state(self, tp: TopicPartition, data: bytes | None, version: int, t_us: int) -> None:
        topic = self._topics.get(tp.topic)
        if topic is None or topic.ended:
            return
        try:
            state = None if data is None else decode_state(tp, data, version)
        except CorruptZnodeError:
            state = None
        if state is None or (life := topic.lives.get(tp.partition)) is None:
            self._end(tp.topic, t_us)
        else:
            life.phases.append(Phase(t_us, life.phases[-1].assignment, state))

    def _assign(self, name: str, data: bytes, t_us: int, *, by_node: bool) -> None:
        topic = self._topics.setdefault(name, _Topic(ended=name in self._marked))
        try:
            znode = decode_topic(name, data)
        except CorruptZnodeError:
            self._end(name, t_us)
            return
        before, self._assigned[name] = self._assigned.get(name, {}), dict(znode.partitions)
        after = {number: assignment.replicas for number, assignment in znode.partitions.items()}
        if not after.keys() >= before.keys() or not (by_node or all(after[n] == before[n].replicas for n in before)):
            self._end(name, t_us)
        if topic.topic_id is not None and znode.topic_id not in (None, topic.topic_id):
            topic.new_id_us = min(topic.new_id_us, t_us)
        topic.topic_id = znode.topic_id or topic.topic_id
        for number, assignment in znode.partitions.items():
            hosts = self._hosts.setdefault(tp := TopicPartition(name, number), set())
            if not topic.ended:
                if (life := topic.lives.get(number)) is None:
                    life = topic.lives[number] = Life(tp, [Phase(t_us, assignment, None)], leftovers=set(hosts))
                    self.lives.append(life)
                elif assignment != life.phases[-1].assignment:
                    life.phases.append(Phase(t_us, assignment, life.phases[-1].state))
                life.new_id_us = topic.new_id_us
            hosts.update(assignment.replicas)


@lru_cache(maxsize=1)  # several invariants read the same history
def partition_lives(history: History) -> list[Life]:
    """Returns the life of every partition, in the order of creation. A recreated topic has new lives."""
    replay, nodes = _Replay(deletes=DELETE_TOPIC.of(health(history).config)), nodes_of_sessions(history)
    for txn in history.txns:
        for op in accepted(txn):
            replay.apply(op, txn["t_us"], by_node=txn["session"] in nodes)
    return replay.lives
