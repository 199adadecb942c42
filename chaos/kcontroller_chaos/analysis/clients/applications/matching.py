"""Finds the record that each report of a test's client refers to. Values need not be unique, and fields may be missing."""

from collections import defaultdict, deque
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import Literal

from kcontroller_chaos.analysis.intervals import FOREVER


class Unknown(Enum):
    UNKNOWN = "unknown"


UNKNOWN = Unknown.UNKNOWN
"""A key or value that was not reported. None is Kafka's null."""
Data = bytes | Literal[Unknown.UNKNOWN] | None


@dataclass(slots=True, kw_only=True, eq=False)
class Mention:
    """What a client or a log shows of one record of a topic."""

    partition: int | None
    offset: int | None
    """None unless the partition is known too."""
    key: Data
    value: Data
    t_us: int = -FOREVER
    """For a report, its time. For a record that reports refer to, a time before which it did not exist."""
    headers: tuple[tuple[str, bytes | None], ...] | None = None
    """None if they were not reported."""

    def can_mean(self, record: Mention) -> bool:
        """Whether this report can refer to the record at its offset."""
        return record.t_us <= self.t_us and _may_equal(self.key, record.key) and _may_equal(self.value, record.value)


def _may_equal(reported: Data, stored: Data) -> bool:
    return reported == stored or reported is UNKNOWN or stored is UNKNOWN


def match(reports: Sequence[Mention], records: Sequence[Mention], reserved: Collection[int] = ()) -> list[int | None]:
    """Returns the index of each report's record. Reports share a record only if no equal record is left.

    Without an offset, a report takes the first equal record whose index is not `reserved`.
    """
    by_place = defaultdict[tuple[int | None, int], list[int]](list)
    for index, record in enumerate(records):
        if record.offset is not None:
            by_place[record.partition, record.offset].append(index)

    # First by offset.
    result: list[int | None] = [None] * len(reports)
    taken: set[int] = set()
    unmatched: list[int] = []
    for number, report in enumerate(reports):
        there = () if report.offset is None else by_place.get((report.partition, report.offset), ())
        fitting = [index for index in there if report.can_mean(records[index])]
        if fitting:
            chosen = next((index for index in fitting if index not in taken), fitting[0])
            result[number] = chosen
            taken.add(chosen)
        elif report.value is not UNKNOWN:
            unmatched.append(number)
    if not unmatched:
        return result

    # Then by value, beginning with the most specific reports.
    equal = _EqualRecords(records, reserved)
    unmatched.sort(key=lambda number: (reports[number].partition is None, reports[number].key is UNKNOWN))
    for number in unmatched:
        result[number] = equal.take(reports[number], taken)
    return result


class _EqualRecords:
    """The records by value, and by those other fields that both sides have."""

    def __init__(self, records: Sequence[Mention], reserved: Collection[int]) -> None:
        self._records = [(index, record) for index, record in enumerate(records) if index not in reserved]
        self._have_partitions = all(record.partition is not None for record in records)
        self._have_keys = all(record.key is not UNKNOWN for record in records)
        self._indexes: dict[tuple[bool, bool, bool], dict[object, deque[int]]] = {}

    def take(self, report: Mention, taken: set[int]) -> int | None:
        by_partition = self._have_partitions and report.partition is not None
        by_key = self._have_keys and report.key is not UNKNOWN
        has_offset = report.offset is not None

        def identity(mention: Mention) -> object:
            partition = mention.partition if by_partition else None
            key = mention.key if by_key else None
            return mention.value, partition, key

        shape = (by_partition, by_key, has_offset)
        if shape not in self._indexes:
            self._indexes[shape] = {}
            for index, record in self._records:
                if not has_offset or record.offset is None:  # two different offsets are two records
                    self._indexes[shape].setdefault(identity(record), deque()).append(index)

        queue = self._indexes[shape].get(identity(report))
        if queue is None:
            return None
        while len(queue) > 1 and queue[0] in taken:
            queue.popleft()
        taken.add(queue[0])
        return queue[0]
