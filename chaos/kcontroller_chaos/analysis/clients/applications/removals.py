"""Decides whether retention, DeleteRecords or compaction can explain why a log lacks a record."""

from functools import cached_property

from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from kcontroller_chaos.analysis.clients.records.settings import Settings

ANYWHERE = Mention(partition=None, offset=None, key=UNKNOWN, value=UNKNOWN)


class Removals:
    """The gaps in the logs of one topic."""

    def __init__(self, topic: Topic, settings: Settings) -> None:
        self._topic = topic
        self._settings = settings
        self._records = [record for log in topic.logs.values() for record in log.records]

    def describe(self, report: Mention) -> str:
        """Describes how a broker may have removed the record on purpose."""
        for tp, log in self._topic.logs_of(report).items():
            offset = self.first_gaps[tp.partition] if report.offset is None else report.offset
            if offset is None:
                continue
            if offset < log.start:
                return f"retention or DeleteRecords removed the records of {tp} before offset {log.start}"
            is_gap = offset < log.end and (tp.partition, offset) not in self._used_offsets
            if is_gap and self._may_be_compacted(report, tp.partition, offset):
                return f"compaction has removed records of {tp}"
        return ""

    def _may_be_compacted(self, report: Mention, partition: int, offset: int) -> bool:
        """Whether compaction may have removed the record.

        Compaction needs a later record with the same key, unless that was a tombstone that has expired too.
        """
        settings = self._settings
        if not settings.may_compact(self._topic.name):
            return False
        if not isinstance(report.key, bytes) or report.value is None or settings.limits_tombstones(self._topic.name):
            return True
        return self._last_offsets.get((partition, report.key), -1) > offset

    @cached_property
    def _last_offsets(self) -> dict[tuple[int, bytes | None], int]:
        return {(record.partition, record.key): record.offset for record in self._records}

    @cached_property
    def _used_offsets(self) -> set[tuple[int, int]]:
        used = {(record.partition, record.offset) for record in self._records}
        for partition, log in self._topic.logs.items():
            used.update((partition, record.offset) for record in log.aborted)
            used.update((partition, offset) for offset in log.markers)
        return used

    @cached_property
    def first_gaps(self) -> dict[int, int | None]:
        """The first removed offset of each partition. The removal of an earlier test's record explains nothing."""
        gaps = {}
        for tp, log in self._topic.logs_of(ANYWHERE).items():
            end = self._topic.past.baseline.end_of(tp, log)
            gaps[tp.partition] = log.first_gap(end.offset or 0)
        return gaps
