"""ListOffsets: the earliest offset, the latest offset, the first one at or after a timestamp, or the newest record's.

Source: kafka.cluster.Partition.fetchOffsetForTimestamp (3.9).
"""

from collections import Counter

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

LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3
FIRST_VERSIONS = {LATEST: 1, EARLIEST: 1, MAX_TIMESTAMP: 7}
"""The first version that has each negative timestamp."""
FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE = 5


async def handle(manager: ReplicaManager, request: ListOffsetsRequest) -> ListOffsetsResponse:
    counts = Counter((topic.name, entry.partition_index) for topic in request.topics for entry in topic.partitions)
    topics = [
        ListOffsetsTopicResponse(
            name=topic.name,
            partitions=[
                _respond(manager, request, TopicPartition(topic.name, entry.partition_index), entry)
                if counts[topic.name, entry.partition_index] == 1
                else _failure(entry, ErrorCode.INVALID_REQUEST)
                for entry in topic.partitions
            ],
        )
        for topic in request.topics
    ]
    return ListOffsetsResponse(topics=topics)


def _respond(
    manager: ReplicaManager, request: ListOffsetsRequest, tp: TopicPartition, entry: ListOffsetsPartition
) -> ListOffsetsPartitionResponse:
    if entry.timestamp < 0 and request.version < FIRST_VERSIONS.get(entry.timestamp, request.version + 1):
        if entry.timestamp not in FIRST_VERSIONS:
            manager.refusals.add_unsupported(f"ListOffsets does not support the timestamp {entry.timestamp}")
        return _failure(entry, ErrorCode.UNSUPPORTED_VERSION)
    try:
        timestamp, offset, epoch = _look_up(manager, tp, entry, request.replica_id)
    except PartitionError as error:
        is_new = error.code == ErrorCode.OFFSET_NOT_AVAILABLE
        is_unknown = is_new and request.version < FIRST_VERSION_WITH_OFFSET_NOT_AVAILABLE
        return _failure(entry, ErrorCode.LEADER_NOT_AVAILABLE if is_unknown else error.code)
    except LogError as error:
        if error.code != ErrorCode.KAFKA_STORAGE_ERROR:
            manager.refusals.add(f"cannot look up an offset by timestamp in {tp}: {error}")
        return _failure(entry, error.code)
    return ListOffsetsPartitionResponse(
        partition_index=tp.partition, error_code=ErrorCode.NONE, timestamp=timestamp, offset=offset, leader_epoch=epoch
    )


def _failure(entry: ListOffsetsPartition, code: ErrorCode) -> ListOffsetsPartitionResponse:
    return ListOffsetsPartitionResponse(partition_index=entry.partition_index, error_code=code)


def _look_up(
    manager: ReplicaManager, tp: TopicPartition, entry: ListOffsetsPartition, replica_id: int
) -> tuple[int, int, int]:
    """Returns (timestamp, offset, leader epoch), with -1 for what does not exist. Raises PartitionError and LogError.

    Only the consumer's replica id stops at the high watermark. For the debugging id, the latest offset has the epoch of
    the last record, which ranks the replicas' logs.
    """
    is_debugging = replica_id == DEBUGGING_ID
    readable = manager.readable(tp, entry.current_leader_epoch, DEBUGGING_ID if is_debugging else CONSUMER_ID)
    log = readable.log
    leader_epoch = readable.leader_epoch
    until = readable.until if replica_id == CONSUMER_ID else readable.end_offset
    if entry.timestamp == EARLIEST:
        return -1, 0, leader_epoch if log is None else log.epoch_at(0)
    if entry.timestamp == LATEST and is_debugging:
        return -1, until, -1 if log is None or until == 0 else log.epoch_at(until - 1)
    if log is not None:
        timestamp = log.max_timestamp if entry.timestamp == MAX_TIMESTAMP else entry.timestamp
        if timestamp >= 0 and (found := log.offset_for_timestamp(timestamp, until)):
            return found
    if replica_id == CONSUMER_ID and manager.is_high_watermark_stale(tp):
        raise PartitionError(ErrorCode.OFFSET_NOT_AVAILABLE)
    return (-1, until, leader_epoch) if entry.timestamp == LATEST else (-1, -1, -1)
