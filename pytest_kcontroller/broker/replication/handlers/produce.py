"""Produce: appends one batch per partition, and with acks=all waits until the ISR has it.

Sources: kafka.server.KafkaApis.handleProduceRequest, DelayedProduce and kafka.cluster.Partition
(appendRecordsToLeader, checkEnoughReplicasReachOffset), all 3.9.
"""

from __future__ import annotations

import contextlib
from typing import NamedTuple

from pytest_kcontroller.broker.log import LogError
from pytest_kcontroller.broker.replication.leader import Leader
from pytest_kcontroller.broker.replication.manager import PartitionError, ReplicaManager
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceResponse,
)
from pytest_kcontroller.wire.records import InvalidBatchError, validate_produced

ACKS_NONE, ACKS_LEADER, ACKS_ALL = 0, 1, -1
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
                _produce(manager, TopicPartition(topic.name, entry.index), entry.records, request.acks, written)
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
    manager: ReplicaManager, tp: TopicPartition, records: bytes | None, acks: int, written: list[_Written]
) -> PartitionProduceResponse:
    """Appends one partition's batch and adds it to `written`, or returns an error."""
    try:
        leader = _admit(manager, tp, records, acks)
        appended = manager.append(leader, records or b"")
    except PartitionError as error:
        return _failure(tp, error.code, error.message)
    except InvalidBatchError as error:
        return _failure(tp, error.error, str(error))
    except LogError as error:
        return _failure(tp, error.code, str(error))
    response = PartitionProduceResponse(
        index=tp.partition, error_code=ErrorCode.NONE, base_offset=appended.base_offset, log_start_offset=0
    )
    written.append(_Written(leader, appended.end_offset, response))
    return response


def _admit(manager: ReplicaManager, tp: TopicPartition, records: bytes | None, acks: int) -> Leader:
    """Returns the leader that may append the batch. Raises PartitionError and InvalidBatchError."""
    if acks not in (ACKS_NONE, ACKS_LEADER, ACKS_ALL):
        raise PartitionError(ErrorCode.INVALID_REQUIRED_ACKS, f"acks is {acks}: use 0, 1 or -1 (all)")
    replica = manager.led(tp)
    if (config := manager.configs.cached(tp.topic)) is None:
        raise PartitionError(ErrorCode.REQUEST_TIMED_OUT, "the broker cannot read the topic's config from ZooKeeper")
    if (size := len(records or b"")) > config.max_message_bytes:
        message = f"the batch has {size} bytes, but max.message.bytes is {config.max_message_bytes}"
        raise PartitionError(ErrorCode.MESSAGE_TOO_LARGE, message)
    validate_produced(records)
    leader = manager.leader_of(replica)
    if acks == ACKS_ALL and leader.is_under_min_isr:
        message = f"the ISR is {list(replica.isr)}, but min.insync.replicas is {config.min_insync_replicas}"
        raise PartitionError(ErrorCode.NOT_ENOUGH_REPLICAS, message)
    return leader


def _failure(tp: TopicPartition, code: ErrorCode, message: str | None) -> PartitionProduceResponse:
    return PartitionProduceResponse(index=tp.partition, error_code=code, base_offset=-1, error_message=message)


async def _wait_for_replication(manager: ReplicaManager, written: list[_Written], timeout_ms: int) -> None:
    """Sets the error code of each batch's response. The first outcome of a batch is final."""
    waiting = list(written)

    def settle() -> bool:
        for each in waiting:
            outcome = each.outcome()
            each.response.error_code = ErrorCode.REQUEST_TIMED_OUT if outcome is None else outcome
        waiting[:] = [each for each in waiting if each.response.error_code == ErrorCode.REQUEST_TIMED_OUT]
        return not waiting

    await manager.purgatory.wait_until(settle, [each.leader.replica.tp for each in written], timeout_ms)
    settle()
