"""Random Fetch, ListOffsets and OffsetForLeaderEpoch requests, with values on both sides of each limit.

None has a follower's replica id, because a leader would take it for that follower's position.
"""

from collections.abc import Sequence
from random import Random  # noqa: TID251 - the type only; streams come from the runtime

from kcontroller_chaos.workloads.probe.view import Known, View, by_topic
from pytest_kcontroller.cluster.records.client import NO_EPOCH
from pytest_kcontroller.cluster.records.fetching import CONSUMER_ID, DEBUGGING_ID, EARLIEST, LATEST, MAX_BYTES
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.wire.messages import (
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

MAX_TIMESTAMP = -3
"""The timestamp that requests the newest record (KIP-734)."""
SIZES = (0, 1, 80, 150, 160, 400, 1000, MAX_BYTES, MAX_BYTES, MAX_BYTES)
"""Size limits in bytes. A batch with one record has about 80."""
_READERS = (*[CONSUMER_ID] * 7, DEBUGGING_ID)


def fetch(view: View, tps: Sequence[TopicPartition], draw: Random, max_wait_ms: int) -> FetchRequest:
    def entry(tp: TopicPartition) -> FetchPartition:
        known = view.partitions[tp]
        near_end = known.end + draw.choice((-5, -3, -2, -1, -1, 0, 0, 0, 0, 1, 2, 20))
        return FetchPartition(
            partition=tp.partition,
            current_leader_epoch=_current_epoch(known, draw),
            fetch_offset=draw.choice((*[max(0, near_end)] * 12, 0, draw.randint(0, known.end), -1)),
            last_fetched_epoch=draw.choice((NO_EPOCH, NO_EPOCH, _any_epoch(known, draw))),
            partition_max_bytes=draw.choice(SIZES),
        )

    return FetchRequest(
        replica_id=draw.choice(_READERS),
        max_wait_ms=draw.choice((0, max_wait_ms // 10, max_wait_ms)),
        min_bytes=draw.choice((0, 1, 1, 1, 80, 150, 400)),
        max_bytes=draw.choice(SIZES),
        isolation_level=draw.randrange(2),
        session_epoch=draw.choice((*[-1] * 20, 0, 0, 1)),
        topics=[
            FetchTopic(topic=name, partitions=partitions)
            for name, partitions in by_topic((tp, entry(tp)) for tp in tps)
        ],
    )


def watch(view: View, tps: Sequence[TopicPartition], max_wait_ms: int) -> FetchRequest:
    """Returns a long poll that no records satisfy, so that it returns early only for a new leader epoch or an error."""
    entries = (
        (
            tp,
            FetchPartition(
                partition=tp.partition,
                current_leader_epoch=view.partitions[tp].leader_epoch,
                fetch_offset=0,
                partition_max_bytes=1,
            ),
        )
        for tp in tps
    )
    topics = [FetchTopic(topic=name, partitions=partitions) for name, partitions in by_topic(entries)]
    return FetchRequest(max_wait_ms=max_wait_ms, min_bytes=MAX_BYTES, max_bytes=1, topics=topics)


def list_offsets(view: View, tps: Sequence[TopicPartition], draw: Random) -> ListOffsetsRequest:
    def entry(tp: TopicPartition) -> ListOffsetsPartition:
        known = view.partitions[tp]
        near = max(0, draw.choice(known.timestamps) + draw.choice((-1, 0, 0, 1)))
        return ListOffsetsPartition(
            partition_index=tp.partition,
            current_leader_epoch=_current_epoch(known, draw),
            timestamp=draw.choice((LATEST, LATEST, LATEST, EARLIEST, MAX_TIMESTAMP, near, near, near)),
        )

    repeated = tps[:1] if draw.random() < 0.03 else ()
    entries = by_topic((tp, entry(tp)) for tp in (*tps, *repeated))
    return ListOffsetsRequest(
        replica_id=draw.choice(_READERS),
        isolation_level=draw.randrange(2),
        topics=[ListOffsetsTopic(name=name, partitions=partitions) for name, partitions in entries],
    )


def latest_offsets(tps: Sequence[TopicPartition]) -> ListOffsetsRequest:
    entries = by_topic((tp, ListOffsetsPartition(partition_index=tp.partition, timestamp=LATEST)) for tp in tps)
    topics = [ListOffsetsTopic(name=name, partitions=partitions) for name, partitions in entries]
    return ListOffsetsRequest(replica_id=CONSUMER_ID, topics=topics)


def epoch_ends(view: View, tps: Sequence[TopicPartition], draw: Random) -> OffsetForLeaderEpochRequest:
    def entry(tp: TopicPartition) -> OffsetForLeaderPartition:
        known = view.partitions[tp]
        return OffsetForLeaderPartition(
            partition=tp.partition,
            current_leader_epoch=_current_epoch(known, draw),
            leader_epoch=_any_epoch(known, draw),
        )

    topics = [
        OffsetForLeaderTopic(topic=name, partitions=partitions)
        for name, partitions in by_topic((tp, entry(tp)) for tp in tps)
    ]
    return OffsetForLeaderEpochRequest(replica_id=CONSUMER_ID, topics=topics)


def _current_epoch(known: Known, draw: Random) -> int:
    epoch = known.leader_epoch
    return max(NO_EPOCH, draw.choice((*[NO_EPOCH] * 6, *[epoch] * 6, epoch - 1, epoch + 1)))


def _any_epoch(known: Known, draw: Random) -> int:
    epoch = max(0, known.leader_epoch)
    return draw.choice((epoch, epoch - 1, draw.randint(0, epoch), draw.randint(-1, epoch + 1)))
