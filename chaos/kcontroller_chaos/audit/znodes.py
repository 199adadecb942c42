"""The znodes that responses depend on, derived from ZooKeeper's transactions."""

import json
from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.utils.text import int_or_none
from pytest_kcontroller.wire.topic_ids import topic_uuid
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    CONTROLLER_EPOCH,
    CorruptZnodeError,
    decode_state,
    delete_topic_path,
    state_path,
    topic_path,
)

_TOPICS = topic_path("t").removesuffix("/t")
_MARKERS = delete_topic_path("t").removesuffix("/t")


class Written(NamedTuple):
    state: LeaderAndIsr
    t_us: int


@dataclass(slots=True)
class Znodes:
    controller_epoch: int | None = None
    latest_broker_epochs: dict[int, int] = field(default_factory=dict)
    _sessions: dict[int, str] = field(default_factory=dict)
    """The sessions of the brokers whose latest registration is intact."""
    _states: defaultdict[str, dict[int, tuple[str, int]]] = field(default_factory=lambda: defaultdict(dict))
    """The data and time of each version of a state znode."""
    _topic_names: dict[bytes, str] = field(default_factory=dict)
    _replicas: dict[TopicPartition, tuple[int, ...] | None] = field(default_factory=dict)
    _unsettled: dict[str, None] = field(default_factory=dict)
    """The topics that were ever marked for deletion, deleted or unreadable."""

    def apply(self, txn: Event) -> None:
        if txn["type"] == "close-session":
            self._sessions = {node: session for node, session in self._sessions.items() if session != txn["session"]}
        ops = txn.get("ops", ())
        if all(op["type"] != "error" for op in ops):
            for op in ops:
                if op["type"] != "check":
                    self._write(op, txn)

    def _write(self, op: Event, txn: Event) -> None:
        parent, _, name = op["path"].rpartition("/")
        data = op["data"]
        is_created = op["type"].startswith("create")
        if name == "state" and parent.startswith(_TOPICS) and parent != _TOPICS:
            if is_created or op["type"] == "delete":
                self._states[op["path"]] = {}
            if op["type"] != "delete":
                self._states[op["path"]][0 if is_created else op["version"]] = str(data), txn["t_us"]
        elif parent == BROKER_IDS and (node := int_or_none(name)) is not None:
            if is_created:
                self.latest_broker_epochs[node] = txn["zxid"]
                self._sessions[node] = txn["session"]
            elif self.latest_broker_epochs.get(node) != txn["zxid"]:
                self._sessions.pop(node, None)
        elif parent == _TOPICS:
            self._write_topic(name, data)
        elif parent == _MARKERS:
            self._unsettled[name] = None
        elif op["path"] == CONTROLLER_EPOCH:
            self.controller_epoch = int_or_none(str(data))

    def _write_topic(self, name: str, data: str) -> None:
        try:
            topic = json.loads(data)
            if topic.get("topic_id"):
                self._topic_names[topic_uuid(topic["topic_id"])] = name
            for number, replicas in topic["partitions"].items():
                tp = TopicPartition(name, int(number))
                if self._replicas.setdefault(tp, tuple(replicas)) != tuple(replicas):
                    self._replicas[tp] = None
        except AttributeError, KeyError, TypeError, ValueError:
            self._unsettled[name] = None

    def broker_epoch(self, node: int) -> int | None:
        """Returns the epoch of a registered broker, or None."""
        return self.latest_broker_epochs[node] if node in self._sessions else None

    def topic_name(self, topic_id: bytes) -> str | None:
        return self._topic_names.get(topic_id)

    def is_settled(self, topic: str) -> bool:
        """Whether the name has always meant the same topic, and that topic was never to be deleted."""
        return topic not in self._unsettled

    def partitions(self) -> list[TopicPartition]:
        """Returns every partition that has ever had an assignment."""
        return list(self._replicas)

    def fixed_replicas_of(self, tp: TopicPartition) -> tuple[int, ...]:
        """Returns the replicas of a settled partition that was never reassigned, and none for any other."""
        return (self._replicas.get(tp) or ()) if self.is_settled(tp.topic) else ()

    def state(self, tp: TopicPartition, version: int | None = None) -> Written | None:
        """Returns a version of a partition's state, by default the latest. None if it is missing or unreadable."""
        versions = self._states.get(state_path(tp), {})
        version = next(reversed(versions), -1) if version is None else version
        if version not in versions:
            return None
        data, t_us = versions[version]
        try:
            return Written(decode_state(tp, data.encode(), version), t_us)
        except CorruptZnodeError:
            return None
