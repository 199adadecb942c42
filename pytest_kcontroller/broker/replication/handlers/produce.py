"""Produce: appends one batch per partition, and with acks=all waits until the ISR has it.

Sources: kafka.server.KafkaApis.handleProduceRequest, DelayedProduce and kafka.cluster.Partition
(appendRecordsToLeader, checkEnoughReplicasReachOffset), all 3.9.
"""

import contextlib
from typing import NamedTuple

from pytest_kcontroller.broker.log import LogError
from pytest_kcontroller.broker.log.validator import InvalidRecordsError, validate_records
from pytest_kcontroller.broker.refusals import USE_KAFKA
from pytest_kcontroller.broker.replication.leader import Leader
from pytest_kcontroller.broker.replication.manager import PartitionError, ReplicaManager
from pytest_kcontroller.broker.topic_configs import LogConfig
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    BatchIndexAndErrorMessage,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pytest_kcontroller.wire.records import InvalidBatchError, validate_produced

ACKS_NONE = 0
ACKS_LEADER = 1
ACKS_ALL = -1
FIRST_VERSION_WITH_STORAGE_ERROR = 4
FIRST_VERSION_WITH_ZSTD = 7
MIN_CONFIG_WAIT_MS = 1000
"""The shortest wait for a topic's config. A producer that needs no replication may send the timeout 0."""


class _Written(NamedTuple):
    """A batch in the leader's log, which ends before `end_offset`."""

    leader: Leader
    end_offset: int
    response: PartitionProduceResponse

    def outcome(self) -> ErrorCode | None:
        """Returns the result for acks=all, or None while the batch is being replicated."""
        if self.leader.resigned:
            return ErrorCode.NOT_LEADER_OR_FOLLOWER
        if self.leader.is_under_min_isr:
            return ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND
        return ErrorCode.NONE if self.leader.log.high_watermark >= self.end_offset else None


async def handle(manager: ReplicaManager, request: ProduceRequest) -> ProduceResponse | None:
    """With acks=0 there is no response, so an error closes the connection; the client then refreshes its metadata."""
    await _load_configs(manager, request)
    written: list[_Written] = []
    topics = [
        TopicProduceResponse(
            name=topic.name,
            partition_responses=[
                _produce(manager, request, TopicPartition(topic.name, entry.index), entry.records or b"", written)
                for entry in topic.partition_data
            ],
        )
        for topic in request.topic_data
    ]
    if request.acks == ACKS_NONE:
        if len(written) < sum(len(topic.partition_responses) for topic in topics):
            raise ConnectionClosedError("a Produce request with acks=0 failed")
        return None
    if request.acks == ACKS_ALL:
        await _wait_for_replication(manager, written, request.timeout_ms)
    return ProduceResponse(responses=topics)


async def _load_configs(manager: ReplicaManager, request: ProduceRequest) -> None:
    """Waits for the configs of topics that get their first record here. Unknown names start no watch."""
    missing = [
        topic.name
        for topic in request.topic_data
        if any(_leads(manager, TopicPartition(topic.name, entry.index)) for entry in topic.partition_data)
        and manager.configs.cached(topic.name) is None
    ]
    if missing:
        with contextlib.suppress(TimeoutError):
            async with within(max(request.timeout_ms, MIN_CONFIG_WAIT_MS) / 1000):
                for name in missing:
                    await manager.configs.get(name)


def _leads(manager: ReplicaManager, tp: TopicPartition) -> bool:
    try:
        manager.led(tp)
    except PartitionError:
        return False
    return True


def _produce(
    manager: ReplicaManager, request: ProduceRequest, tp: TopicPartition, records: bytes, written: list[_Written]
) -> PartitionProduceResponse:
    """Appends one partition's batch and adds it to `written`, or returns an error."""
    try:
        leader, batch = _admit(manager, request, tp, records)
        appended = manager.append(leader, batch)
    except (PartitionError, LogError) as error:
        code = error.code
        if code == ErrorCode.KAFKA_STORAGE_ERROR and request.version < FIRST_VERSION_WITH_STORAGE_ERROR:
            code = ErrorCode.NOT_LEADER_OR_FOLLOWER
        return _failure(tp, code, error.message if isinstance(error, PartitionError) else str(error))
    except InvalidRecordsError as error:
        response = _failure(tp, error.error, str(error))
        response.record_errors = [
            BatchIndexAndErrorMessage(batch_index=index, batch_index_error_message=problem)
            for index, problem in error.problems.items()
        ]
        return response
    except InvalidBatchError as error:
        if not error.unsupported:
            return _failure(tp, error.error, str(error))
        why = f"cannot append to the topic {tp.topic!r} ({error}): {USE_KAFKA}"
        manager.refusals.add(why, needs_kafka=True)
        return _failure(tp, error.error, why)
    response = PartitionProduceResponse(
        index=tp.partition,
        error_code=ErrorCode.NONE,
        base_offset=appended.base_offset,
        log_append_time_ms=appended.log_append_time_ms,
        log_start_offset=0,
    )
    written.append(_Written(leader, appended.end_offset, response))
    return response


def _admit(
    manager: ReplicaManager, request: ProduceRequest, tp: TopicPartition, records: bytes
) -> tuple[Leader, bytes]:
    """Returns the leader and the batch that it may append. Raises PartitionError and InvalidBatchError."""
    if (acks := request.acks) not in (ACKS_NONE, ACKS_LEADER, ACKS_ALL):
        raise PartitionError(ErrorCode.INVALID_REQUIRED_ACKS, f"acks is {acks}: use 0, 1 or -1 (all)")
    replica = manager.led(tp)
    if (config := manager.configs.cached(tp.topic)) is None:
        raise PartitionError(ErrorCode.REQUEST_TIMED_OUT, "the broker cannot read the topic's config from ZooKeeper")
    # A small ISR is reported before an invalid batch, which must not activate an idle partition.
    lacks_replicas = acks == ACKS_ALL and len(replica.isr) < min(config.min_insync_replicas, len(replica.replicas))
    batch = records if lacks_replicas else _validate(records, config, request.version, manager.wall_ms())
    leader = manager.leader_of(replica)
    if lacks_replicas or (acks == ACKS_ALL and leader.is_under_min_isr):
        message = f"the ISR is {list(replica.isr)}, but min.insync.replicas is {config.min_insync_replicas}"
        raise PartitionError(ErrorCode.NOT_ENOUGH_REPLICAS, message)
    return leader, batch


def _validate(records: bytes, config: LogConfig, version: int, now_ms: int) -> bytes:
    """Returns the batch with its final timestamp. Raises InvalidBatchError."""
    if len(records) > config.max_message_bytes:
        message = f"the batch has {len(records)} bytes, but max.message.bytes is {config.max_message_bytes}"
        raise InvalidBatchError(message, ErrorCode.MESSAGE_TOO_LARGE)
    header = validate_produced(records)
    if header.compression == "zstd" and version < FIRST_VERSION_WITH_ZSTD:
        message = f"zstd needs Produce version {FIRST_VERSION_WITH_ZSTD}"
        raise InvalidBatchError(message, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    return validate_records(records, header, config.records, now_ms)


def _failure(tp: TopicPartition, code: ErrorCode, message: str | None) -> PartitionProduceResponse:
    return PartitionProduceResponse(index=tp.partition, error_code=code, base_offset=-1, error_message=message)


async def _wait_for_replication(manager: ReplicaManager, written: list[_Written], timeout_ms: int) -> None:
    """Sets the error code of each batch's response. The first outcome of a batch is final."""
    waiting = list(written)

    def settle() -> bool:
        for write in waiting:
            outcome = write.outcome()
            write.response.error_code = ErrorCode.REQUEST_TIMED_OUT if outcome is None else outcome
        waiting[:] = [write for write in waiting if write.response.error_code == ErrorCode.REQUEST_TIMED_OUT]
        return not waiting

    await manager.purgatory.wait_until(settle, [write.leader.replica.tp for write in written], timeout_ms)
    settle()
