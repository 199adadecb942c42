"""Replays ZooKeeper's log to track which brokers are live, and how many leaders and replicas each has.

Any client may have written the znodes, so data that the controller could not read is ignored.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from kcontroller_chaos.checking import WRITES, accepted, is_topic
from kcontroller_chaos.history.read import Event
from pytest_kcontroller.model.text import json_or_none
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    DELETE_TOPICS,
    CorruptZnodeError,
    broker_of,
    decode_state,
    decode_topic,
    parse_state_path,
)

_NO_LEADER = -1


@dataclass(slots=True)
class _Partition:
    replicas: tuple[int, ...]
    leader: int = _NO_LEADER
    last_leader: int = _NO_LEADER
    """The latest leader other than -1."""


class Placement:
    """The cluster after the transactions applied so far. The counts leave out topics that are marked for deletion."""

    def __init__(self) -> None:
        self.live: dict[int, str | None] = {}
        """The rack of each broker that is registered and whose process has not exited since it registered."""
        self.partitions = 0
        self.leaders = Counter[int]()
        """Broker -> the number of state znodes that name it as the leader, whether or not it is live."""
        self.replicas = Counter[int]()
        self.leader_moves = 0
        self.replicas_moved = 0
        self._topics: dict[str, dict[int, _Partition]] = {}
        self._deleting: set[str] = set()
        self._sessions: dict[int, str] = {}
        """Broker -> the session that created its latest registration."""

    def exited(self, broker: int) -> None:
        self.live.pop(broker, None)

    def apply(self, txn: Event) -> None:
        if txn["type"] == "close-session":
            self.live = {broker: rack for broker, rack in self.live.items() if self._sessions[broker] != txn["session"]}
        for op in accepted(txn):
            path, written = op["path"], op["type"] in WRITES
            parent, _, name = path.rpartition("/")
            if parent == BROKER_IDS:
                self._registration(name, op, txn["session"])
            elif parent == DELETE_TOPICS:
                self._mark(name, deleting=written)
            elif is_topic(path):
                self._assign(name, str(op["data"]).encode() if written else None)
            elif name == "state":
                self._elect(path, str(op["data"]).encode() if written else None)

    def _registration(self, name: str, op: Event, session: str) -> None:
        if (broker := broker_of(name)) is None:
            return
        if op["type"] not in WRITES:
            self.live.pop(broker, None)
            return
        if op["type"] != "set":
            self.live[broker], self._sessions[broker] = None, session
        value = json_or_none(op["data"])  # Kafka creates the znode without data, then sets it
        if broker in self.live and isinstance(value, dict) and isinstance(value.get("rack"), str):
            self.live[broker] = value["rack"]

    def _mark(self, topic: str, *, deleting: bool) -> None:
        self._count(topic, -1)
        (self._deleting.add if deleting else self._deleting.discard)(topic)
        self._count(topic, 1)

    def _assign(self, topic: str, data: bytes | None) -> None:
        """Applies a write of a topic's znode, or its deletion if `data` is None."""
        try:
            assignments = {} if data is None else decode_topic(topic, data).partitions
        except CorruptZnodeError:
            return
        self._count(topic, -1)
        before, after = self._topics.get(topic, {}), dict[int, _Partition]()
        for number, assignment in assignments.items():
            partition = after[number] = before.get(number) or _Partition(assignment.replicas)
            if partition.replicas != assignment.replicas:
                self.replicas_moved += len(set(assignment.replicas) - set(partition.replicas))
                partition.replicas = assignment.replicas
        self._topics[topic] = after
        self._count(topic, 1)

    def _elect(self, path: str, data: bytes | None) -> None:
        """Applies a write of a partition's state znode, or its deletion if `data` is None."""
        tp = parse_state_path(path)
        if tp is None or (partition := self._topics.get(tp.topic, {}).get(tp.partition)) is None:
            return
        try:
            leader = _NO_LEADER if data is None else decode_state(tp, data, 0).leader
        except CorruptZnodeError:
            return
        if leader == partition.leader:
            return
        if tp.topic not in self._deleting:
            self.leaders[partition.leader] -= 1
            self.leaders[leader] += 1
            self.leader_moves += leader >= 0 and partition.last_leader not in (_NO_LEADER, leader)
        partition.leader = leader
        if leader >= 0:
            partition.last_leader = leader

    def _count(self, topic: str, sign: int) -> None:
        """Adds a topic to the counts, or subtracts it."""
        if topic in self._deleting:
            return
        for partition in self._topics.get(topic, {}).values():
            self.partitions += sign
            self.leaders[partition.leader] += sign
            for broker in partition.replicas:
                self.replicas[broker] += sign
