"""Reads the log ends of an Apache Kafka broker, which has no request for the epoch of a replica's last record.

ListOffsets returns the partition's current epoch, only leaders serve OffsetForLeaderEpoch, and Fetch returns no records
above the high watermark. But any replica answers a Fetch beyond its log with the offset at which a given epoch ends
(KIP-595). So a binary search finds the first epoch that reaches the log's end.

Sources: kafka.cluster.Partition.readRecords, LeaderEpochFileCache.endOffsetFor (3.9).
"""

import asyncio
import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import LogEnd
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    FetchedPartition,
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)

TIMEOUT_S = 5.0
"""Longer than for a built-in broker, because the search takes several requests and may wait for a LeaderAndIsr."""
RETRY_S = 0.05
ANY_REPLICA = -2
LATEST = -1
_BEYOND_ANY_LOG = 2**62
_NOT_LOADED = (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.NOT_LEADER_OR_FOLLOWER)
"""A restarted broker's errors until it has handled its first LeaderAndIsr."""


@dataclass(slots=True)
class EpochSearch:
    """The search in one log, among the epochs from `lowest` to `highest`."""

    end_offset: int
    highest: int
    lowest: int = 0
    found: LogEnd | None = None

    @property
    def is_done(self) -> bool:
        return self.end_offset == 0 or self.lowest > self.highest

    @property
    def guess(self) -> int:
        return (self.lowest + self.highest) // 2

    @property
    def result(self) -> LogEnd:
        return self.found or LogEnd(-1, self.end_offset)

    def narrow(self, response: FetchedPartition) -> bool:
        """Applies the response for `guess`. Returns False if it is an error."""
        if response.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:  # the log has only earlier epochs
            self.highest = self.guess - 1
            return True
        end = response.diverging_epoch
        if response.error_code != ErrorCode.NONE or end is None:
            return False
        if response.log_start_offset >= self.end_offset:  # every record is deleted, and only the latest epoch is known
            self.found = LogEnd(end.epoch, self.end_offset)
            self.lowest = self.guess + 1
        elif end.end_offset >= self.end_offset:
            self.found = LogEnd(end.epoch, self.end_offset)
            self.highest = end.epoch - 1
        else:
            if self.found is None or self.found.end_offset < end.end_offset:  # final if the log has been truncated
                self.found = LogEnd(end.epoch if end.end_offset else -1, end.end_offset)
            self.lowest = self.guess + 1
        return True


async def read_kafka_log_ends(
    client: RequestClient, leader_epochs: Mapping[TopicPartition, int]
) -> dict[TopicPartition, LogEnd]:
    """Returns the log ends that were found in time. `leader_epochs` has each partition's epoch in ZooKeeper."""
    ends: dict[TopicPartition, LogEnd] = {}
    unread = list(leader_epochs)
    with contextlib.suppress(TimeoutError, ConnectionClosedError):
        async with within(TIMEOUT_S):
            while unread:
                offsets, unread = await _read_offsets(client, unread)
                searches = {tp: EpochSearch(offset, leader_epochs[tp]) for tp, offset in offsets.items()}
                ends |= await _search(client, searches)
                if unread:
                    await asyncio.tasks.sleep(RETRY_S)
    return ends


def with_inferred_epochs(ends: Mapping[int, LogEnd]) -> dict[int, LogEnd]:
    """Takes one partition's log ends by broker. A follower that began anew at its leader's start offset has no epochs.

    It lacks nothing that a shorter log could supply, so it gets the highest epoch among those.
    """
    inferred = dict(ends)
    for broker, end in ends.items():
        if end.last_epoch < 0:
            epoch = max(other.last_epoch for other in ends.values() if other.end_offset <= end.end_offset)
            inferred[broker] = LogEnd(epoch, end.end_offset)
    return inferred


async def _read_offsets(
    client: RequestClient, tps: Iterable[TopicPartition]
) -> tuple[dict[TopicPartition, int], list[TopicPartition]]:
    """Returns the end offsets, and the partitions that the broker has not loaded yet."""
    topics: dict[str, ListOffsetsTopic] = {}
    for name, number in tps:
        topic = topics.setdefault(name, ListOffsetsTopic(name=name, partitions=[]))
        topic.partitions.append(ListOffsetsPartition(partition_index=number, timestamp=LATEST))
    response = await client.request(ListOffsetsRequest(replica_id=ANY_REPLICA, topics=list(topics.values())))
    offsets: dict[TopicPartition, int] = {}
    not_loaded: list[TopicPartition] = []
    for result in response.topics:
        for entry in result.partitions:
            tp = TopicPartition(result.name, entry.partition_index)
            if entry.error_code == ErrorCode.NONE:
                offsets[tp] = entry.offset
            elif entry.error_code in _NOT_LOADED:
                not_loaded.append(tp)
    return offsets, not_loaded


async def _search(client: RequestClient, searches: dict[TopicPartition, EpochSearch]) -> dict[TopicPartition, LogEnd]:
    """Advances all searches with one Fetch per step, and drops those that fail."""
    while guesses := {tp: search.guess for tp, search in searches.items() if not search.is_done}:
        responses = await _fetch_epoch_ends(client, guesses)
        for tp in guesses:
            if tp not in responses or not searches[tp].narrow(responses[tp]):
                del searches[tp]
    return {tp: search.result for tp, search in searches.items()}


async def _fetch_epoch_ends(
    client: RequestClient, epochs: Mapping[TopicPartition, int]
) -> dict[TopicPartition, FetchedPartition]:
    topics: dict[str, FetchTopic] = {}
    for (name, number), epoch in epochs.items():
        entry = FetchPartition(
            partition=number, fetch_offset=_BEYOND_ANY_LOG, last_fetched_epoch=epoch, partition_max_bytes=0
        )
        topics.setdefault(name, FetchTopic(topic=name, partitions=[])).partitions.append(entry)
    request = FetchRequest(replica_id=ANY_REPLICA, max_wait_ms=0, min_bytes=0, topics=list(topics.values()))
    response = await client.request(request)
    return {
        TopicPartition(topic.topic, result.partition_index): result
        for topic in response.responses
        for result in topic.partitions
    }
