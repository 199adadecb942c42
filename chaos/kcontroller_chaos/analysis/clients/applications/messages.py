"""Groups the records of a tracked topic into messages, and decides which of them are due.

Records with the same identity are one message. Without an identity, each send is a message of its own.
"""

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention, match
from kcontroller_chaos.analysis.clients.applications.ownership import Ownership
from kcontroller_chaos.analysis.clients.applications.reported_identities import ReportedIdentities, as_identity
from kcontroller_chaos.analysis.clients.applications.topic import Sent, Topic
from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import safe_repr


@dataclass(slots=True, eq=False)
class Message:
    """One message of a topic. `copies` are its committed records, and `sends` the producers' reports on it."""

    identity: Hashable = None
    copies: list[ConsumedRecord] = field(default_factory=list)
    sends: list[Sent] = field(default_factory=list)
    expected: bool = False

    @property
    def must_arrive(self) -> bool:
        return self.expected or any(sent.acknowledged for sent in self.sends)

    @property
    def first(self) -> Mention | ConsumedRecord:
        """The message's first record, or else what is known of it."""
        if self.copies:
            return self.copies[0]
        if self.sends:
            return self.sends[0]
        value = self.identity if isinstance(self.identity, bytes) else None
        return Mention(partition=None, offset=None, key=None, value=value)


class Processing(NamedTuple):
    """A consumer's report, with its message and its record if they are known."""

    t_us: int
    message: Message | None
    record: ConsumedRecord | None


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
        self.own_records = [record for index, record in enumerate(self._stored) if index not in self._foreign]
        """The committed records, except for those of earlier tests."""
        self._reported = ReportedIdentities(topic, self.own_records, self.aborted)
        self._owners: dict[int, Sent] = {}
        """The report of each tracked record in the log, by its index."""
        self._absent = self._find_records(deleted_us, may_be_replaced)
        self._identified: dict[Hashable, Message] = {}
        for identity in topic.expected or ():
            self._named(identity).expected = True
        self._of_record = self._group_records()
        self._known = self._known_identities()
        self._of_absent = self._group_absent()
        self.all = list(dict.fromkeys((*self._identified.values(), *self._of_absent, *self._of_record.values())))

    def due(self, consumer: str) -> list[Message]:
        """Returns the messages that the consumer must process. One that has only aborted records is not among them."""
        if (own := self._topic.expected_by.get(consumer)) is not None:
            return [self._named(identity) for identity in own]
        return [
            message for message in self.all if message.must_arrive or (message.copies and message.identity is not None)
        ]

    def missing(self, consumer: str) -> list[Message]:
        due = self.due(consumer)
        processed = {processing.message for processing in self.processed(consumer)}
        return [message for message in due if message not in processed]

    def processed(self, consumer: str) -> list[Processing]:
        """Returns the message and the record of each of the consumer's reports.

        Reports without an offset go to the tracked records first, and to those of earlier tests last.
        """
        order = sorted(range(len(self._records)), key=lambda index: (index not in self._owners, index in self._foreign))
        candidates = [self._records[index] for index in order]
        for sent in self._absent:
            # A consumer may receive a record before its producer reports it, so the time is left out.
            candidates.append(Mention(partition=sent.partition, offset=sent.offset, key=sent.key, value=sent.value))

        reports = self._topic.consumers[consumer]
        result: list[Processing] = []
        for report, position in zip(reports, match(reports, candidates), strict=True):
            if position is None:
                result.append(self._without_record(report))
            elif position >= len(order):
                result.append(Processing(report.t_us, self._of_absent[position - len(order)], None))
            else:
                index = order[position]
                record = self._stored[index]
                if self._reported.contradicts(report, record):
                    result.append(self._without_record(report))
                else:
                    result.append(Processing(report.t_us, self._of_record.get(index), record))
        return result

    def _without_record(self, report: Mention) -> Processing:
        identity = self._reported.find(report, self._known)
        message = None if identity is None else self._named(identity)
        return Processing(report.t_us, message, None)

    def identity_error(self, report: Mention) -> str | None:
        """Returns the exception of `identity`, if that left a report without a message. Call it after `processed`."""
        return self._reported.errors.get(report)

    def unexpected(self) -> list[ConsumedRecord]:
        """Returns the first record of each message that is not expected. An empty topic has no record of any kind."""
        if self._topic.must_stay_empty:
            return self.own_records
        return [
            message.copies[0]
            for message in self.all
            if message.copies and message.identity is not None and not message.expected
        ]

    def equal_records(self) -> list[list[ConsumedRecord]]:
        """Returns the groups of records that have the same key and value, but that no report shows to be one message.

        Tombstones and the records of `kcluster.produce`, which only it reports with `acks`, are left out.
        """
        groups = defaultdict[object, list[ConsumedRecord]](list)
        for index, record in enumerate(self._stored):
            if index in self._foreign or record.value is None:
                continue
            message = self._of_record.get(index)
            if message is None or (record is message.copies[0] and all(sent.acks is None for sent in message.sends)):
                groups[record.key, record.value].append(record)
        return [records for records in groups.values() if len(records) > 1]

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
        if any(self.wrong_final_values()):
            return True
        if any(message.expected and not message.copies for message in self.all):
            return True
        for consumer in self._topic.consumers:
            if any(message.copies or not message.must_arrive for message in self.missing(consumer)):
                return True
        return False

    def mentions(self, records: Iterable[ConsumedRecord]) -> list[Mention]:
        return [
            Mention(
                partition=record.partition,
                offset=record.offset,
                key=record.key,
                value=record.value,
                t_us=self._epochs_us.get((record.partition, record.leader_epoch), -FOREVER),
            )
            for record in records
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

    def _known_identities(self) -> set[Hashable]:
        """Returns the identities that the log or the test has, or that a send shares with a consumer's changed copy."""
        known = set(self._identified).union(*self._topic.expected_by.values())
        if self._absent and self._topic.identity is not None:
            values = {sent.value for sent in self._absent}
            reports = chain.from_iterable(self._topic.consumers.values())
            changed = {self._reported.assumed(report) for report in reports if report.value not in values}
            known |= changed.intersection(map(self._reported.assumed, self._absent))
        return known

    def _named(self, identity: Hashable) -> Message:
        return self._identified.setdefault(identity, Message(identity))

    def _find_records(self, deleted_us: int, may_be_replaced: Callable[[Sent], bool]) -> list[Sent]:
        """Finds the record of each report. Returns the acknowledged ones that have none, unless they were aborted."""
        absent = [sent for sent in self._topic.sent if sent.acknowledged and sent.t_us < deleted_us]
        kept = [sent for sent in self._topic.sent if sent.t_us >= deleted_us]
        absent += self._match_acknowledged([sent for sent in kept if sent.acknowledged], may_be_replaced)

        # A send without an acknowledgement may own one of the remaining records.
        unsure = [sent for sent in kept if not sent.acknowledged]
        reserved = self._foreign | self._owners.keys()
        for sent, index in zip(unsure, match(unsure, self._records, reserved), strict=True):
            if index is not None:
                self._owners.setdefault(index, sent)

        gone = set(absent)
        placed = [sent for sent in absent if sent.offset is not None and sent.t_us >= deleted_us]
        aborted = self.mentions(record for log in self._topic.logs.values() for record in log.aborted)
        for sent, index in zip(placed, match(placed, aborted), strict=True):
            if index is not None:
                gone.discard(sent)
        return [sent for sent in self._topic.sent if sent in gone]

    def _match_acknowledged(self, acknowledged: list[Sent], may_be_replaced: Callable[[Sent], bool]) -> list[Sent]:
        """Gives each record to its latest report, preferring those with an offset. Returns the reports that lack one."""
        indexes = match(acknowledged, self._records, self._foreign)
        latest_first = reversed(range(len(acknowledged)))
        absent = []
        for number in sorted(latest_first, key=lambda number: acknowledged[number].offset is None):
            sent = acknowledged[number]
            index = indexes[number]
            if index is None:
                absent.append(sent)
                continue
            owner = self._owners.setdefault(index, sent)
            if owner is not sent and (sent.offset is None or may_be_replaced(sent)):
                absent.append(sent)
        return absent

    def _group_records(self) -> dict[int, Message]:
        """Returns the message of each stored record, by the record's index.

        A record without an identity or a report is a copy of a reported one with the same key and value.
        """
        result: dict[int, Message] = {}
        reported: dict[object, Message] = {}
        reported_first = sorted(range(len(self._stored)), key=lambda index: index not in self._owners)
        for index in reported_first:
            record = self._stored[index]
            owner = self._owners.get(index)
            if owner is None and index in self._foreign:
                continue
            message: Message | None
            identity = self.identity_of(record)
            if identity is not None:
                message = self._named(identity)
            elif owner is not None:
                message = Message()
                reported[record.key, record.value, owner.timestamp_ms] = message
            else:
                content = record.key, record.value
                message = reported.get((*content, record.timestamp_ms), reported.get((*content, None)))
            if message is not None:
                result[index] = message
                if owner is not None:
                    message.sends.append(owner)

        for index in sorted(result):
            result[index].copies.append(self._stored[index])
        return result

    def _group_absent(self) -> list[Message]:
        """Returns the message of each absent record. Equal reports with the same offset are one message."""
        result: list[Message] = []
        placed = defaultdict[object, Message](Message)
        for sent in self._absent:
            identity = self._reported.find(sent, self._known)
            if identity is not None:
                message = self._named(identity)
            elif sent.offset is None:
                message = Message()
            else:
                message = placed[sent.partition, sent.offset, sent.value]
            message.sends.append(sent)
            result.append(message)
        return result
