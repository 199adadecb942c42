"""Groups the records of a tracked topic into messages, and decides which of them are due.

Records with the same identity are one message. Without an identity, each send is a message of its own.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from types import SimpleNamespace
from typing import NamedTuple, cast

from kcontroller_chaos.analysis.clients.matching import UNKNOWN, Mention, match
from kcontroller_chaos.analysis.clients.ownership import Ownership
from kcontroller_chaos.analysis.clients.topic import Sent, Topic
from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.text import safe_repr


@dataclass(slots=True, eq=False)
class Message:
    """`copies` are its committed records, and `sends` the producers' reports on it."""

    identity: Hashable = None
    copies: list[ConsumedRecord] = field(default_factory=list)
    sends: list[Sent] = field(default_factory=list)
    expected: bool = False

    @property
    def must_arrive(self) -> bool:
        return self.expected or any(one.acknowledged for one in self.sends)

    @property
    def first(self) -> Mention | ConsumedRecord:
        """Its first record, or else what is known of it."""
        if self.copies or self.sends:
            return self.copies[0] if self.copies else self.sends[0]
        value = self.identity if isinstance(self.identity, bytes) else None
        return Mention(partition=None, offset=None, key=None, value=value)


class Processing(NamedTuple):
    """A consumer's report, with its message and its record if they are known."""

    t_us: int
    message: Message | None
    record: ConsumedRecord | None


def as_identity(value: object) -> Hashable:
    """A string stands for its bytes, at any depth. Raises TypeError if the value is not hashable."""
    if isinstance(value, str):
        return value.encode(errors="surrogatepass")
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    if isinstance(value, tuple):
        return tuple(map(as_identity, value))
    if isinstance(value, frozenset):
        return frozenset(map(as_identity, value))
    hash(value)
    return value


class Messages:
    """The messages of one topic. Without its logs, they rest on the reports alone.

    The keywords come from the history: when each partition's leader epochs began, when the topic was deleted, and
    whether a leader change can have replaced a record. Raises UsageError if the identity fails on a record of the log.
    """

    def __init__(
        self,
        topic: Topic,
        *,
        epochs_us: Mapping[tuple[int, int], int] | None = None,
        deleted_us: int = -FOREVER,
        may_be_replaced: Callable[[Sent], bool] = lambda _: False,
    ) -> None:
        self._topic = topic
        self._epochs_us = epochs_us or {}
        self._stored = [record for log in topic.logs.values() for record in log.records]
        self._records = self.mentions(self._stored)
        ownership = Ownership(topic, self._optional_identity, self.mentions)
        self._foreign = ownership.foreign(self._stored)
        aborted = [record for log in topic.logs.values() for record in log.aborted]
        foreign_aborted = ownership.foreign(aborted)
        self.aborted = [record for index, record in enumerate(aborted) if index not in foreign_aborted]
        """The aborted records, except for those of earlier tests."""
        self._owners: dict[int, Sent] = {}
        """The report of each tracked record in the log, by its index."""
        self._absent = self._find_records(deleted_us, may_be_replaced)
        self._identified: dict[Hashable, Message] = {}
        for identity in topic.expected or ():
            self._named(identity).expected = True
        self._of_record, self._of_absent = self._group_records(), self._group_absent()
        self.all = list(dict.fromkeys((*self._identified.values(), *self._of_absent, *self._of_record.values())))

    def due(self, consumer: str) -> list[Message]:
        """Returns the messages that the consumer must process. One that has only aborted records is not among them."""
        if (own := self._topic.expected_by.get(consumer)) is not None:
            return [self._named(identity) for identity in own]
        return [one for one in self.all if one.must_arrive or (one.copies and one.identity is not None)]

    def missing(self, consumer: str) -> list[Message]:
        due = self.due(consumer)
        processed = {one.message for one in self.processed(consumer)}
        return [one for one in due if one not in processed]

    def processed(self, consumer: str) -> list[Processing]:
        """Reports without an offset go to the tracked records first, and to those of earlier tests last."""
        order = sorted(range(len(self._records)), key=lambda at: (at not in self._owners, at in self._foreign))
        # A consumer may receive a record before its producer reports it, so the times are left out.
        absent = [Mention(partition=a.partition, offset=a.offset, key=a.key, value=a.value) for a in self._absent]
        reports = self._topic.consumers[consumer]
        result = list[Processing]()
        for report, at in zip(reports, match(reports, [*(self._records[at] for at in order), *absent]), strict=True):
            if at is None or (at < len(order) and self._contradicts(report, self._stored[order[at]])):
                identity = self._reported_identity(report)
                result.append(Processing(report.t_us, None if identity is None else self._named(identity), None))
            elif at < len(order):
                result.append(Processing(report.t_us, self._of_record.get(order[at]), self._stored[order[at]]))
            else:
                result.append(Processing(report.t_us, self._of_absent[at - len(order)], None))
        return result

    def _contradicts(self, report: Mention, record: ConsumedRecord) -> bool:
        """Whether a report without an offset is of another message, which differs only in its headers."""
        if report.offset is not None or not report.headers:
            return False
        return self._reported_identity(report) not in (None, self._optional_identity(record))

    def unexpected(self) -> list[ConsumedRecord]:
        """Returns the first record of each message that is not expected. An empty topic has no record of any kind."""
        if not self._topic.expected:
            return [one for index, one in enumerate(self._stored) if index not in self._foreign]
        return [one.copies[0] for one in self.all if one.copies and one.identity is not None and not one.expected]

    @cached_property
    def earlier_identities(self) -> set[Hashable]:
        """The identities of the records of earlier tests."""
        return {self._optional_identity(record) for index, record in enumerate(self._stored) if index in self._foreign}

    @cached_property
    def last_records(self) -> dict[bytes, dict[int, ConsumedRecord]]:
        """The last record of each key in each partition, except for those of earlier tests."""
        last: dict[bytes, dict[int, ConsumedRecord]] = {}
        for index, record in enumerate(self._stored):
            if record.key is None:
                continue
            must_be_deleted = self._topic.final.get(record.key, UNKNOWN) is None  # even if an earlier test wrote it
            if index not in self._foreign or must_be_deleted:
                last.setdefault(record.key, {})[record.partition] = record
        return last

    def wrong_final_values(self) -> Iterator[tuple[bytes, ConsumedRecord | None]]:
        """Yields each key that does not end as `Topic.final` declares, with its last record if it has one."""
        for key, wanted in self._topic.final.items():
            if key not in self.last_records and wanted is not None:
                yield key, None
            for record in self.last_records.get(key, {}).values():
                if record.value == wanted:
                    continue
                if wanted is None or self.identity_of(record) != wanted:
                    yield key, record

    @property
    def awaited(self) -> bool:
        """Whether a running application can still write an expected message, or process one."""
        missing = (one for name in self._topic.consumers for one in self.missing(name))
        if any(self.wrong_final_values()):
            return True
        return any(one.expected and not one.copies for one in self.all) or any(
            one.copies or not one.must_arrive for one in missing
        )

    def mentions(self, records: Iterable[ConsumedRecord]) -> list[Mention]:
        return [
            Mention(
                partition=one.partition,
                offset=one.offset,
                key=one.key,
                value=one.value,
                t_us=self._epochs_us.get((one.partition, one.leader_epoch), -FOREVER),
            )
            for one in records
        ]

    def identity_of(self, record: ConsumedRecord) -> Hashable:
        try:
            return None if self._topic.identity is None else as_identity(self._topic.identity(record))
        except Exception as error:  # noqa: BLE001  # the test's own function
            where = f"{record.topic}-{record.partition} offset {record.offset}"
            hint = "return a string, a number or a tuple, or None for a record that is not such a message"
            raise UsageError(f"`identity` failed on the record at {where}: {safe_repr(error)}", hint=hint) from None

    def _optional_identity(self, record: ConsumedRecord) -> Hashable:
        with suppress(UsageError):
            return self.identity_of(record)
        return None

    def _reported_identity(self, report: Mention) -> Hashable:
        """If the report lacks a field that the identity reads, the records that fit it decide. They must agree."""
        if self._topic.identity is None:
            return None
        headers = UNKNOWN if report.headers is None else report.headers
        fields = {"key": report.key, "value": report.value, "headers": headers}
        known = {name: value for name, value in fields.items() if value is not UNKNOWN}
        partial = SimpleNamespace(
            topic=self._topic.name, partition=-1, offset=-1, leader_epoch=-1, timestamp_ms=-1, **known
        )
        with suppress(UsageError):
            return self.identity_of(cast("ConsumedRecord", partial))
        place = report.partition, report.offset
        candidates = self._candidates.get(place) or self._candidates.get(report.value, [])
        fitting = [record for record in candidates if report.key in (UNKNOWN, record.key)]
        identities = list(dict.fromkeys(map(self._optional_identity, fitting)))
        return identities[0] if len(identities) == 1 else None

    @cached_property
    def _candidates(self) -> dict[object, list[ConsumedRecord]]:
        """The records by value, and the aborted ones by partition and offset too."""
        candidates = defaultdict[object, list[ConsumedRecord]](list)
        for index, record in enumerate(self._stored):
            if index not in self._foreign:
                candidates[record.value].append(record)
        for record in self.aborted:
            candidates[record.value].append(record)
            candidates[record.partition, record.offset].append(record)
        return candidates

    def _named(self, identity: Hashable) -> Message:
        return self._identified.setdefault(identity, Message(identity))

    def _find_records(self, deleted_us: int, may_be_replaced: Callable[[Sent], bool]) -> list[Sent]:
        """Finds the record of each report. Returns the acknowledged ones that have none, unless they were aborted."""
        absent = [one for one in self._topic.sent if one.acknowledged and one.t_us < deleted_us]
        kept = [one for one in self._topic.sent if one.t_us >= deleted_us]
        acknowledged = [one for one in kept if one.acknowledged]
        found = match(acknowledged, self._records, self._foreign)
        latest_first = list(zip(acknowledged, found, strict=True))[::-1]
        for one, index in sorted(latest_first, key=lambda pair: pair[0].offset is None):
            is_shared = index is not None and self._owners.setdefault(index, one) is not one
            if index is None or (is_shared and (one.offset is None or may_be_replaced(one))):
                absent.append(one)
        unsure = [one for one in kept if not one.acknowledged]
        for one, index in zip(unsure, match(unsure, self._records, self._foreign | self._owners.keys()), strict=True):
            if index is not None:
                self._owners.setdefault(index, one)
        placed = [one for one in absent if one.offset is not None and one.t_us >= deleted_us]
        aborted = self.mentions(record for log in self._topic.logs.values() for record in log.aborted)
        gone = set(absent) - {one for one, at in zip(placed, match(placed, aborted), strict=True) if at is not None}
        return [one for one in self._topic.sent if one in gone]

    def _group_records(self) -> dict[int, Message]:
        """A record without an identity or a report is a copy of a reported one with the same key and value."""
        result = dict[int, Message]()
        reported = dict[object, Message]()
        for index in sorted(range(len(self._stored)), key=lambda at: at not in self._owners):
            record = self._stored[index]
            owner = self._owners.get(index)
            if owner is None and index in self._foreign:
                continue
            message: Message | None
            if (identity := self.identity_of(record)) is not None:
                message = self._named(identity)
            elif owner is not None:
                message = reported[record.key, record.value, owner.timestamp_ms] = Message()
            else:
                content = record.key, record.value
                message = reported.get((*content, record.timestamp_ms), reported.get((*content, None)))
            if message is not None:
                result[index] = message
                message.sends += () if owner is None else (owner,)
        for index in sorted(result):
            result[index].copies.append(self._stored[index])
        return result

    def _group_absent(self) -> list[Message]:
        """Returns the message of each absent record. Equal reports with the same offset are one message."""
        result = list[Message]()
        placed = defaultdict[object, Message](Message)
        for one in self._absent:
            if (identity := self._reported_identity(one)) is not None:
                result.append(self._named(identity))
            else:
                result.append(Message() if one.offset is None else placed[one.partition, one.offset, one.value])
            result[-1].sends.append(one)
        return result
