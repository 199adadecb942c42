"""Requests that a stub broker has received, split by partition in the same way for all versions.

Early versions have a flat list of partitions, and later ones a list per topic (KIP-380). StopReplica has one delete
flag for the whole request up to version 2, and one per partition from version 3 (KIP-570).
"""

from dataclasses import dataclass
from typing import Any

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.message import Request, Response
from pytest_kcontroller.wire.messages import (
    ApiKey,
    LeaderAndIsrPartitionState,
    LeaderAndIsrRequest,
    StopReplicaPartitionState,
    StopReplicaRequest,
    UpdateMetadataPartitionState,
    UpdateMetadataRequest,
)

State = LeaderAndIsrPartitionState | UpdateMetadataPartitionState | StopReplicaPartitionState
"""A request's entry for one partition."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceivedRequest:
    """One controller request. `at_us` is the run time of its arrival in microseconds; `message` is the decoded request."""

    api: ApiKey
    version: int
    at_us: int
    message: Request[Response]

    @property
    def states(self) -> list[tuple[TopicPartition, Any]]:
        """The per-partition entries in request order, in the form of the newest version. Their class depends on `api`."""
        return states_of(self.message)

    @property
    def topic_ids(self) -> dict[str, bytes]:
        """The id of each topic that has partitions in the request. Versions without ids give 16 zero bytes."""
        topics: list[Any] = getattr(self.message, "topic_states", [])
        return {topic.topic_name: getattr(topic, "topic_id", bytes(16)) for topic in topics}

    @property
    def controller(self) -> int:
        return int(getattr(self.message, "controller_id", -1))

    @property
    def controller_epoch(self) -> int:
        return int(getattr(self.message, "controller_epoch", -1))

    @property
    def broker_epoch(self) -> int:
        """The broker epoch that the request is meant for, or -1 in versions without that field."""
        return int(getattr(self.message, "broker_epoch", -1))

    def __str__(self) -> str:
        names = ", ".join(str(tp) for tp, _ in self.states[:3]) + (", ..." if len(self.states) > 3 else "")
        return (
            f"{self.api.name} v{self.version} from controller {self.controller}, epoch {self.controller_epoch}: {names}"
        )


def states_of(message: Request[Any]) -> list[tuple[TopicPartition, State]]:
    """Returns the per-partition entries of a request; see `ReceivedRequest.states`."""
    if isinstance(message, StopReplicaRequest):
        return [*_old_stops(message), *_grouped(message.topic_states)]
    if isinstance(message, LeaderAndIsrRequest | UpdateMetadataRequest):
        single = [(TopicPartition(e.topic_name, e.partition_index), e) for e in message.ungrouped_partition_states]
        return [*single, *_grouped(message.topic_states)]
    return []


def _grouped(topics: list[Any]) -> list[tuple[TopicPartition, Any]]:
    return [
        (TopicPartition(t.topic_name, entry.partition_index), entry) for t in topics for entry in t.partition_states
    ]


def _old_stops(message: StopReplicaRequest) -> list[tuple[TopicPartition, State]]:
    stopped = [TopicPartition(p.topic_name, p.partition_index) for p in message.ungrouped_partitions]
    stopped += [TopicPartition(topic.name, number) for topic in message.topics for number in topic.partition_indexes]
    delete = message.delete_partitions
    return [(tp, StopReplicaPartitionState(partition_index=tp.partition, delete_partition=delete)) for tp in stopped]
