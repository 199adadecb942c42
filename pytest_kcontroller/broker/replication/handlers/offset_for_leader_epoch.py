"""OffsetForLeaderEpoch: where an epoch ends in this log, so that a follower or consumer can find a truncation.

Source: kafka.cluster.Partition.lastOffsetForLeaderEpoch (3.9).
"""

from __future__ import annotations

from pytest_kcontroller.broker.replication.manager import CONSUMER_ID, PartitionError, ReplicaManager
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    EpochEndOffset,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
)

FIRST_VERSION_WITH_REPLICA_ID = 3


async def handle(manager: ReplicaManager, request: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse:
    replica_id = request.replica_id if request.version >= FIRST_VERSION_WITH_REPLICA_ID else CONSUMER_ID
    topics = [
        OffsetForLeaderTopicResult(
            topic=topic.topic,
            partitions=[_end_offset(manager, topic.topic, entry, replica_id) for entry in topic.partitions],
        )
        for topic in request.topics
    ]
    return OffsetForLeaderEpochResponse(topics=topics)


def _end_offset(
    manager: ReplicaManager, topic: str, entry: OffsetForLeaderPartition, replica_id: int
) -> EpochEndOffset:
    try:
        log, _, current = manager.readable(
            TopicPartition(topic, entry.partition), entry.current_leader_epoch, replica_id
        )
    except PartitionError as error:
        return EpochEndOffset(error_code=error.code, partition=entry.partition)
    if log is not None:
        epoch, end_offset = log.end_offset_for_epoch(entry.leader_epoch)
    else:  # every epoch of an idle partition is empty
        epoch, end_offset = (entry.leader_epoch, 0) if 0 <= entry.leader_epoch <= current else (-1, -1)
    return EpochEndOffset(
        error_code=ErrorCode.NONE, partition=entry.partition, leader_epoch=epoch, end_offset=end_offset
    )
