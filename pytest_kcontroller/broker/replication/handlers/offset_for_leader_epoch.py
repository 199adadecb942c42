"""OffsetForLeaderEpoch: where an epoch ends in this log, so that a follower or consumer can find a truncation.

Source: kafka.cluster.Partition.lastOffsetForLeaderEpoch (3.9).
"""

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


async def handle(manager: ReplicaManager, request: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse:
    is_follower = request.replica_id >= 0 and request.replica_id != manager.broker
    replica_id = request.replica_id if is_follower else CONSUMER_ID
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
        readable = manager.readable(TopicPartition(topic, entry.partition), entry.current_leader_epoch, replica_id)
    except PartitionError as error:
        return EpochEndOffset(error_code=error.code, partition=entry.partition)
    epoch, end_offset = readable.end_of_epoch(entry.leader_epoch)
    return EpochEndOffset(
        error_code=ErrorCode.NONE, partition=entry.partition, leader_epoch=epoch, end_offset=end_offset
    )
