"""The state that the records of a metadata log describe. Source: org.apache.kafka.image.MetadataDelta (4.4)."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr

Record = Mapping[str, Any]
TOPIC_RESOURCE = 2
BROKER_RESOURCE = 4
_OF_RECORD = ("type", "offset", "topic_id", "partition")
"""The fields of a partition's record that are not its state."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Partition:
    replicas: list[int]
    isr: list[int]
    removing: list[int]
    adding: list[int]
    leader: int
    leader_epoch: int
    partition_epoch: int
    elr: list[int] = field(default_factory=list)
    """The eligible leader replicas: they have left the ISR, but have every committed record (KIP-966)."""
    last_known_elr: list[int] = field(default_factory=list)
    """The last leader of a partition without one. It leads again once no eligible replica is left."""

    @property
    def assignment(self) -> Assignment:
        return Assignment(tuple(self.replicas), tuple(self.adding), tuple(self.removing))

    @property
    def state(self) -> LeaderAndIsr:
        return LeaderAndIsr(
            leader=self.leader,
            leader_epoch=self.leader_epoch,
            isr=tuple(self.isr),
            controller_epoch=1,
            partition_epoch=self.partition_epoch,
        )

    def changed(self, **fields: Any) -> Partition:
        leader_epoch = self.leader_epoch + ("leader" in fields)
        return replace(self, **fields, leader_epoch=leader_epoch, partition_epoch=self.partition_epoch + 1)


@dataclass(slots=True)
class Topic:
    name: str
    offset: int
    partitions: dict[int, Partition] = field(default_factory=dict)


class MetadataImage:
    """A *session* is a period in which a broker is not fenced. Its id is the offset of the record that begins it."""

    def __init__(self) -> None:
        self.topics: dict[str, Topic] = {}
        """By id."""
        self.configs = defaultdict[tuple[int, str], dict[str, str]](dict)
        """By the type and the name of the resource."""
        self.brokers: dict[int, Broker] = {}
        """Those that are not fenced. The `epoch` of each is its session."""
        self.sessions = defaultdict[int, list[int]](list)
        self.shutting_down = set[int]()
        self._registered: dict[int, Record] = {}

    def apply(self, record: Record) -> None:
        """Ignores a record of an unknown type. Raises KeyError if it names an unknown topic, partition or broker."""
        if "broker" in record:
            self._apply_to_broker(record["broker"], record)
        elif "partition" in record:
            partitions = self.topics[record["topic_id"]].partitions
            number = record["partition"]
            fields = {name: value for name, value in record.items() if name not in _OF_RECORD}
            is_new = record["type"] == "Partition"
            partitions[number] = Partition(**fields) if is_new else partitions[number].changed(**fields)
        elif record["type"] == "Topic":
            self.topics[record["topic_id"]] = Topic(record["name"], record["offset"])
        elif record["type"] == "RemoveTopic":
            self.configs.pop((TOPIC_RESOURCE, self.topics.pop(record["topic_id"]).name), None)
        elif record["type"] == "Config":
            config = self.configs[record["resource_type"], record["resource"]]
            config.pop(record["name"], None)
            if record["value"] is not None:
                config[record["name"]] = record["value"]
        elif record["type"] == "ClearElr":
            self._clear_elr(record["name"])

    def _apply_to_broker(self, node: int, record: Record) -> None:
        if record["type"] == "RegisterBroker":
            self._registered[node] = record
            self.shutting_down.discard(node)
        if record.get("shutting_down"):
            self.shutting_down.add(node)
        if record.get("fenced"):
            self.brokers.pop(node, None)
        elif "fenced" in record and node not in self.brokers:
            known = self._registered[node]
            address = Address(known["host"], known["port"])
            self.brokers[node] = Broker(id=node, address=address, epoch=record["offset"], rack=known["rack"])
            self.sessions[node].append(record["offset"])

    def _clear_elr(self, name: str | None) -> None:
        """Without a name, it applies to all topics."""
        for topic in self.topics.values():
            for number, partition in topic.partitions.items():
                if name in (None, "", topic.name) and (partition.elr or partition.last_known_elr):
                    topic.partitions[number] = partition.changed(elr=[], last_known_elr=[])
