"""Fetch: reads records for a consumer or a follower, with long polling and without fetch sessions.

Sources: kafka.server.ReplicaManager (fetchMessages, readFromLog) and DelayedFetch (3.9), KIP-74, KIP-227.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from functools import partial

from pytest_kcontroller.broker.log import LogError
from pytest_kcontroller.broker.replication.manager import PartitionError, Readable, ReplicaManager
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    FetchableTopicResponse,
    FetchedPartition,
    FetchPartition,
    FetchRequest,
    FetchResponse,
)

MAX_BYTES = 55 * 1024 * 1024
"""Kafka's fetch.max.bytes."""

_Wanted = Sequence[tuple[TopicPartition, FetchPartition]]


async def handle(manager: ReplicaManager, request: FetchRequest) -> FetchResponse:
    """The response's session id is 0, which tells a client that its next request must be a full one too."""
    if request.session_epoch > 0:
        return FetchResponse(error_code=ErrorCode.FETCH_SESSION_ID_NOT_FOUND, responses=[])
    wanted = [(TopicPartition(topic.topic, p.partition), p) for topic in request.topics for p in topic.partitions]
    if request.replica_id >= 0:
        for tp, entry in wanted:
            with contextlib.suppress(PartitionError):  # reading reports the same error
                manager.on_follower_fetch(tp, entry.current_leader_epoch, request.replica_id, entry.fetch_offset)
    is_ready = partial(_is_ready, manager, request, wanted)
    await manager.purgatory.wait_until(is_ready, [tp for tp, _ in wanted], request.max_wait_ms)
    return _read_all(manager, request)


def _readable(manager: ReplicaManager, tp: TopicPartition, entry: FetchPartition, replica_id: int) -> Readable:
    """Raises PartitionError. An offset between the high watermark and the log end is valid, and has no records yet."""
    readable = manager.readable(tp, entry.current_leader_epoch, replica_id)
    if not 0 <= entry.fetch_offset <= (0 if readable.log is None else readable.log.end_offset):
        raise PartitionError(ErrorCode.OFFSET_OUT_OF_RANGE)
    return readable


def _is_ready(manager: ReplicaManager, request: FetchRequest, wanted: _Wanted) -> bool:
    """Whether there are enough bytes, or an error to report. Reads no file."""
    available = 0
    for tp, entry in wanted:
        try:
            log, until, _ = _readable(manager, tp, entry, request.replica_id)
        except PartitionError:
            return True
        if log is not None and entry.fetch_offset < until:
            available += min(log.bytes_between(entry.fetch_offset, until), max(1, entry.partition_max_bytes))
    return available >= request.min_bytes or not wanted


def _read_all(manager: ReplicaManager, request: FetchRequest) -> FetchResponse:
    """The response's first batch may exceed both size limits, so that a large batch cannot block a reader."""
    limit, size = min(request.max_bytes, MAX_BYTES), 0
    responses: list[FetchableTopicResponse] = []
    for topic in request.topics:
        partitions: list[FetchedPartition] = []
        for entry in topic.partitions:
            tp, max_bytes = TopicPartition(topic.topic, entry.partition), min(entry.partition_max_bytes, limit - size)
            try:
                result = _read(_readable(manager, tp, entry, request.replica_id), entry, max_bytes, min_one=size == 0)
            except (PartitionError, LogError) as error:
                result = FetchedPartition(
                    partition_index=entry.partition, error_code=error.code, high_watermark=-1, records=b""
                )
            size += len(result.records or b"")
            partitions.append(result)
        responses.append(FetchableTopicResponse(topic=topic.topic, partitions=partitions))
    return FetchResponse(responses=responses)


def _read(readable: Readable, entry: FetchPartition, max_bytes: int, *, min_one: bool) -> FetchedPartition:
    log, until, _ = readable
    records, high_watermark = b"", 0 if log is None else log.high_watermark
    if log is not None and entry.fetch_offset < until:
        records = log.read(entry.fetch_offset, max(0, max_bytes), until, min_one=min_one)
    return FetchedPartition(
        partition_index=entry.partition,
        error_code=ErrorCode.NONE,
        high_watermark=high_watermark,
        last_stable_offset=high_watermark,
        log_start_offset=0,
        records=records,
    )
