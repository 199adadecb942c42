"""ListOffsets: the earliest offset, the latest offset, or the first one at or after a timestamp.

Source: kafka.cluster.Partition.fetchOffsetForTimestamp (3.9).
"""

from __future__ import annotations

from pytest_kcontroller.broker.log import LogError
from pytest_kcontroller.broker.replication.manager import CONSUMER_ID, DEBUGGING_ID, PartitionError, ReplicaManager
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)

LATEST, EARLIEST = -1, -2
FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE = 5


async def handle(manager: ReplicaManager, request: ListOffsetsRequest) -> ListOffsetsResponse:
    topics = [
        ListOffsetsTopicResponse(
            name=topic.name, partitions=[_respond(manager, request, topic.name, entry) for entry in topic.partitions]
        )
        for topic in request.topics
    ]
    return ListOffsetsResponse(topics=topics)


def _respond(
    manager: ReplicaManager, request: ListOffsetsRequest, topic: str, entry: ListOffsetsPartition
) -> ListOffsetsPartitionResponse:
    number = entry.partition_index
    # Some clients send the replica id 0. No built-in follower sends this request.
    replica_id = DEBUGGING_ID if request.replica_id == DEBUGGING_ID else CONSUMER_ID
    try:
        timestamp, offset, epoch = _look_up(manager, TopicPartition(topic, number), entry, replica_id)
    except (PartitionError, LogError) as error:
        code = error.code
        if code == ErrorCode.OFFSET_NOT_AVAILABLE and request.version < FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE:
            code = ErrorCode.LEADER_NOT_AVAILABLE
        return ListOffsetsPartitionResponse(partition_index=number, error_code=code)
    return ListOffsetsPartitionResponse(
        partition_index=number, error_code=ErrorCode.NONE, timestamp=timestamp, offset=offset, leader_epoch=epoch
    )


def _look_up(
    manager: ReplicaManager, tp: TopicPartition, entry: ListOffsetsPartition, replica_id: int
) -> tuple[int, int, int]:
    """Returns (timestamp, offset, leader epoch), with -1 for what does not exist. Raises PartitionError and LogError.

    For the debugging replica id, the latest offset has the epoch of the last record, which ranks the replicas' logs.
    """
    log, until, leader_epoch = manager.readable(tp, entry.current_leader_epoch, replica_id)
    if entry.timestamp == EARLIEST:
        return -1, 0, -1 if log is None else log.epoch_at(0)
    if entry.timestamp == LATEST and replica_id == DEBUGGING_ID:
        return -1, until, -1 if log is None or until == 0 else log.epoch_at(until - 1)
    if entry.timestamp >= 0 and log is not None and (found := log.offset_for_timestamp(entry.timestamp, until)):
        return found
    if replica_id == CONSUMER_ID and manager.is_high_watermark_stale(tp):
        raise PartitionError(ErrorCode.OFFSET_NOT_AVAILABLE)
    return (-1, until, leader_epoch) if entry.timestamp == LATEST else (-1, -1, -1)
