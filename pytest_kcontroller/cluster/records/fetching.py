"""Single requests that read one partition on one node: Fetch, ListOffsets and OffsetForLeaderEpoch."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from pytest_kcontroller.cluster.records.client import NO_EPOCH
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.cluster.records.errors import ClientError
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    AbortedTransaction,
    EpochEndOffset,
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pytest_kcontroller.wire.records import BatchHeader, Headers, InvalidBatchError, decode_with_headers, split_batches

CONSUMER_ID = -1
"""The replica id of a consumer, which only a leader serves."""
DEBUGGING_ID = -2
"""The replica id that every replica serves."""
LATEST = -1
"""The timestamp that requests the end of a log."""
EARLIEST = -2
"""The timestamp that requests the start of a log."""
MAX_BYTES = 2**20


@dataclass(frozen=True, kw_only=True)
class ConsumedRecord:
    """A record that was read from a partition. `leader_epoch` is the epoch in which it was appended."""

    topic: str
    partition: int
    offset: int
    key: bytes | None
    value: bytes | None
    leader_epoch: int
    timestamp_ms: int
    headers: Headers = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Fetched:
    """The result of reading from `offset` on `node`. The next read starts at `next_offset`."""

    offset: int
    next_offset: int
    node: int
    leader_epoch: int
    """The epoch in which the client found `node` to be the leader, or -1."""
    records: tuple[ConsumedRecord, ...] = ()
    markers: tuple[int, ...] = ()
    """The offsets of the markers that end transactions. Only a `read_committed` fetch has them."""
    high_watermark: int = -1
    reset_to: int | None = None
    """The new position, if the log no longer had `offset`. There are then no records and no high watermark."""
    last: bool = False
    """True for the final chunk of a whole log."""


@dataclass(frozen=True, slots=True)
class Source:
    """One replica of a partition, as a reader addresses it. Every method raises ClientError."""

    connection: Connection
    partition: TopicPartition
    timeout_s: float
    leader_epoch: int = NO_EPOCH
    """The node rejects the requests if it has another leader epoch (KIP-320)."""
    replica_id: int = CONSUMER_ID
    read_committed: bool = False
    """Whether to skip aborted transactions, and stop before the first open one."""

    async def fetch(self, offset: int, *, max_wait_s: float, max_bytes: int = MAX_BYTES) -> Fetched:
        """Reads from `offset`, waiting up to `max_wait_s` for a record. Raises UsageError for a missing codec."""
        wanted = FetchPartition(
            partition=self.partition.partition,
            current_leader_epoch=self.leader_epoch,
            fetch_offset=offset,
            partition_max_bytes=max_bytes,
        )
        request = FetchRequest(
            replica_id=self.replica_id,
            max_wait_ms=round(max_wait_s * 1000),
            min_bytes=1,
            isolation_level=int(self.read_committed),
            max_bytes=max_bytes,
            topics=[FetchTopic(topic=self.partition.topic, partitions=[wanted])],
        )
        response = await self.connection.request(request, self.timeout_s + max_wait_s)
        self._check(response.error_code, f"offset {offset}")
        result = response.responses[0].partitions[0]
        self._check(result.error_code, f"offset {offset}")
        records, next_offset = self._decode(result.records or b"", offset, result.aborted_transactions or ())
        return Fetched(
            offset=offset,
            next_offset=next_offset,
            node=self.connection.node,
            leader_epoch=self.leader_epoch,
            records=records,
            markers=_marker_offsets(result.records or b"") if self.read_committed else (),
            high_watermark=result.high_watermark,
        )

    async def list_offset(self, timestamp: int) -> int:
        """Looks up EARLIEST or LATEST. LATEST is the high watermark for a consumer, and otherwise the log end offset."""
        wanted = ListOffsetsPartition(
            partition_index=self.partition.partition, current_leader_epoch=self.leader_epoch, timestamp=timestamp
        )
        request = ListOffsetsRequest(
            replica_id=self.replica_id,
            isolation_level=int(self.read_committed),
            topics=[ListOffsetsTopic(name=self.partition.topic, partitions=[wanted])],
        )
        result = (await self.connection.request(request, self.timeout_s)).topics[0].partitions[0]
        self._check(result.error_code, "the offsets")
        return result.offset

    async def end_of_epoch(self, epoch: int) -> EpochEndOffset:
        """Returns the leader's newest epoch that is at most `epoch`, with its end offset. Both are -1 if unknown."""
        wanted = OffsetForLeaderPartition(
            partition=self.partition.partition, current_leader_epoch=self.leader_epoch, leader_epoch=epoch
        )
        request = OffsetForLeaderEpochRequest(
            replica_id=self.replica_id, topics=[OffsetForLeaderTopic(topic=self.partition.topic, partitions=[wanted])]
        )
        result = (await self.connection.request(request, self.timeout_s)).topics[0].partitions[0]
        self._check(result.error_code, f"the end of epoch {epoch}")
        return result

    def _check(self, code: int, what: str) -> None:
        if code:
            raise ClientError(code, f"node {self.connection.node} did not return {what} of {self.partition}")

    def _decode(
        self, data: bytes, offset: int, aborted: Sequence[AbortedTransaction]
    ) -> tuple[tuple[ConsumedRecord, ...], int]:
        """Returns the records from `offset` on, and the offset after them. The first batch can start earlier."""
        records: list[ConsumedRecord] = []
        next_offset = offset
        try:
            for header, batch, is_aborted in _mark_aborted(data, aborted):
                records += (
                    ConsumedRecord(
                        topic=self.partition.topic,
                        partition=self.partition.partition,
                        offset=record.offset,
                        key=record.key,
                        value=record.value,
                        leader_epoch=record.leader_epoch,
                        timestamp_ms=record.timestamp_ms,
                        headers=headers,
                    )
                    for record, headers in (() if is_aborted else decode_with_headers(batch))
                    if record.offset >= offset
                )
                next_offset = max(next_offset, header.next_offset)
        except InvalidBatchError as error:
            where = f"{self.partition} at offset {next_offset} on node {self.connection.node}"
            if error.error in (ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT):
                raise UsageError(str(error), where=where) from None
            raise ClientError(error.error, f"{where}: {error}") from None
        return tuple(records), next_offset


def _marker_offsets(data: bytes) -> tuple[int, ...]:
    return tuple(header.base_offset for header, _ in split_batches(data) if header.is_control)


def _mark_aborted(data: bytes, aborted: Sequence[AbortedTransaction]) -> Iterator[tuple[BatchHeader, bytes, bool]]:
    """Yields each batch, and whether it is in an aborted transaction, which lasts until its producer's next marker."""
    ahead = sorted(aborted, key=lambda transaction: -transaction.first_offset)
    aborting: set[int] = set()
    for header, batch in split_batches(data):
        while ahead and ahead[-1].first_offset < header.next_offset:
            aborting.add(ahead.pop().producer_id)
        if header.is_control:
            aborting.discard(header.producer_id)
        yield header, batch, header.is_transactional and header.producer_id in aborting
