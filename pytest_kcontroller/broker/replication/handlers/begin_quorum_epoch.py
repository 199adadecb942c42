"""BeginQuorumEpoch: the leader of an active partition tells this follower to fetch."""

from pytest_kcontroller.broker.replication.manager import PartitionError, ReplicaManager
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    BeginQuorumEpochPartition,
    BeginQuorumEpochPartitionResult,
    BeginQuorumEpochRequest,
    BeginQuorumEpochResponse,
    BeginQuorumEpochTopicResult,
)


async def handle(manager: ReplicaManager, request: BeginQuorumEpochRequest) -> BeginQuorumEpochResponse:
    topics = [
        BeginQuorumEpochTopicResult(
            topic_name=topic.topic_name,
            partitions=[_begin(manager, topic.topic_name, entry) for entry in topic.partitions],
        )
        for topic in request.topics
    ]
    return BeginQuorumEpochResponse(error_code=ErrorCode.NONE, topics=topics)


def _begin(manager: ReplicaManager, topic: str, entry: BeginQuorumEpochPartition) -> BeginQuorumEpochPartitionResult:
    number = entry.partition_index
    leader = entry.leader_id
    epoch = entry.leader_epoch
    code = ErrorCode.NONE
    try:
        manager.start_fetching(TopicPartition(topic, number), leader, epoch)
    except PartitionError as error:
        leader = -1
        epoch = -1
        code = error.code
    return BeginQuorumEpochPartitionResult(
        partition_index=number, error_code=code, leader_id=leader, leader_epoch=epoch
    )
