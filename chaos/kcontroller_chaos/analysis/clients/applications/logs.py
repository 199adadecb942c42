"""What a partition's log shows: its records, when they were appended, and whether a broker has removed any."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition


@dataclass(slots=True)
class Log:
    """A partition as its leader serves it. With `doubt`, which is the reason, it may have further records."""

    start: int = 0
    end: int = 0
    records: list[ConsumedRecord] = field(default_factory=list)
    aborted: list[ConsumedRecord] = field(default_factory=list)
    doubt: str = ""
    markers: list[int] = field(default_factory=list)
    """The offsets of the markers that end transactions."""
    created_zxid: int = 0
    """Tells the topic from an earlier one with the same name."""
    seen_us: list[int] = field(default_factory=list)
    """In a campaign, when the run first saw each of the `records`."""

    def first_gap(self, from_offset: int) -> int | None:
        """Returns the first offset from `from_offset` on that has neither a record nor a marker."""
        used = {record.offset for record in (*self.records, *self.aborted)}
        used.update(self.markers)
        end = max(used, default=0) if self.doubt else self.end
        return next((offset for offset in range(from_offset, end) if offset not in used), None)


@dataclass(slots=True, kw_only=True)
class LogEnd:
    """Where a log ended. `offset` is None if it had no leader, or if `doubt` says why the leader did not tell."""

    created_zxid: int
    leader_epoch: int
    offset: int | None = None
    doubt: str = ""


@dataclass(frozen=True, slots=True)
class Baseline:
    """The ends of a cluster's logs when a test began. The default is that of a new cluster."""

    t_us: int = -FOREVER
    ends: Mapping[TopicPartition, LogEnd] = field(default_factory=dict)

    def end_of(self, partition: TopicPartition, log: Log) -> LogEnd:
        """Returns where the partition's log ended at the baseline.

        A partition that was created or recreated since then starts at zero.
        """
        end = self.ends.get(partition)
        if end is None or end.created_zxid != log.created_zxid:
            return LogEnd(created_zxid=log.created_zxid, leader_epoch=-1, offset=0)
        return end

    def includes(self, record: ConsumedRecord, log: Log) -> bool:
        """Whether the record was already in the log. After a truncation, a later leader uses its offsets again."""
        end = self.end_of(TopicPartition(record.topic, record.partition), log)
        if record.leader_epoch > end.leader_epoch:
            return False
        return end.offset is None or record.offset < end.offset
