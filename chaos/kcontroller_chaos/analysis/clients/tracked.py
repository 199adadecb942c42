"""Compares the records that a test tracks with the logs of their topics: `check(nothing_lost=..., no_duplicates=...)`.

Each report of a producer stands for one record. docs/fixtures.md defines what counts as lost or duplicated.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.causes import Causes
from kcontroller_chaos.analysis.clients.ledger import ACKS_ALL, PartitionLedger, Produced
from kcontroller_chaos.analysis.clients.matching import UNKNOWN, Data, Mention, match
from kcontroller_chaos.analysis.clients.progress import Progress
from kcontroller_chaos.analysis.clients.terms import (
    ACKS_BELOW_ALL,
    DELAYED_ISR_REQUEST,
    LAST_REPLICA_LOST_DATA,
    RESTART_DURING_FAILOVER,
    UNCLEAN_ELECTION,
    UNEXPLAINED,
)
from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.analysis.tolerances import CLOCK_SLACK_US
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.model.cluster import TopicPartition

NOTHING_LOST, NO_DUPLICATES = "nothing-lost", "no-duplicates"
MAX_VALUE_CHARS = 40
_CAUSES = {
    ACKS_BELOW_ALL: "with acks=1, a new leader need not have the record",
    UNCLEAN_ELECTION: "a broker outside the ISR became the leader",
    LAST_REPLICA_LOST_DATA: "the last in-sync replica lost its data and led again",
    RESTART_DURING_FAILOVER: "a broker lost its data during a controller failover, stayed in the ISR and led",
    DELAYED_ISR_REQUEST: "a broker lost its data, joined the ISR through an older request and led",
    UNEXPLAINED: "no leader change or disk fault allows the loss; is the reported value the one that was sent?",
}


@dataclass(slots=True, kw_only=True, eq=False)
class Sent(Mention):
    """A record that was acknowledged, or else may have been written."""

    acknowledged: bool
    sent_us: int
    """A time before it was sent."""
    acks: int | None = None
    node: int | None = None
    leader_epoch: int = -1
    timestamp_ms: int | None = None


@dataclass(slots=True)
class Log:
    """A partition as its leader serves it. With `doubt`, which is the reason, it may have further records."""

    start: int = 0
    end: int = 0
    records: list[ConsumedRecord] = field(default_factory=list)
    aborted: list[ConsumedRecord] = field(default_factory=list)
    doubt: str = ""


@dataclass(slots=True, kw_only=True)
class Topic:
    """The reports on one topic, and its logs by partition."""

    name: str
    sent: Sequence[Sent]
    consumers: Mapping[str, Sequence[Mention]]
    earlier: Sequence[Sent] = ()
    """The reports of earlier tests, which only account for their records."""
    earlier_ms: range = range(0)
    """The timestamps of records that earlier tests wrote."""
    began_us: int = -FOREVER
    """When the test got a cluster that earlier tests had used."""
    logs: Mapping[int, Log] = field(default_factory=dict)


class Finding(NamedTuple):
    """A violation of `check`, or with `is_doubt` the reason why it cannot be verified. Equal `kind`s are counted."""

    check: str
    kind: str
    text: str
    is_doubt: bool = False


def format_data(value: Data) -> str:
    if value is UNKNOWN:
        return "a record"
    text = repr(value)
    return text if len(text) <= MAX_VALUE_CHARS else f"{text[:MAX_VALUE_CHARS]}..."


class TopicCheck:
    """Evaluates one topic."""

    def __init__(self, topic: Topic, history: History) -> None:
        self._topic, self._history = topic, history
        self._since_us = min([topic.began_us, *(one.t_us for one in topic.sent)])  # a wider fixture's records are older
        ledgers = {TopicPartition(topic.name, number): PartitionLedger() for number in sorted(topic.logs)}
        for number, one in enumerate(topic.sent):
            if (ledger := ledgers.get(TopicPartition(topic.name, one.partition or 0))) is not None:
                ledger.produced[str(number)] = _produced(one)
        self._causes = Causes(history, ledgers)
        self._deleted_us = self._causes.deleted_topics.get(topic.name, -FOREVER)
        self._stored = [record for log in topic.logs.values() for record in log.records]
        self._records = self._mentions(self._stored)
        self._at = {(record.partition, record.offset): record for record in self._stored}
        self._aborted = [record for log in topic.logs.values() for record in log.aborted]
        self._foreign = self._find_foreign()
        self._owners: dict[int, Sent] = {}
        """The report of each tracked record in the log, by its index."""
        self._absent: list[Sent] = []
        self._find_records()
        self._originals = self._find_copies()
        """The index of each duplicate -> that of the tracked record."""

    def _mentions(self, records: Sequence[ConsumedRecord]) -> list[Mention]:
        began_us = {
            (number, term.leader_epoch): term.t_us - CLOCK_SLACK_US
            for number in sorted(self._topic.logs)
            for term in reversed(self._causes.of(TopicPartition(self._topic.name, number)).terms)
        }
        return [
            Mention(
                partition=one.partition,
                offset=one.offset,
                key=one.key,
                value=one.value,
                t_us=began_us.get((one.partition, one.leader_epoch), -FOREVER),
            )
            for one in records
        ]

    def _find_foreign(self) -> set[int]:
        """Returns the indexes of the records of earlier tests.

        A producer may set an old timestamp, such as an event's time. So a timestamp counts only below the first offset
        that this test reported in the partition, and not if a reported record has it too.
        """
        topic, stored = self._topic, self._stored
        placed = [one for one in topic.sent if one.offset is not None]
        own = [stored[index] for index in match(placed, self._records) if index is not None]
        timestamps = {one.timestamp_ms for one in own}
        first = {one.partition: one.offset for one in sorted(own, key=lambda one: -one.offset)}
        return {index for index in match(topic.earlier, self._records) if index is not None} | {
            index
            for index, one in enumerate(stored)
            if one.timestamp_ms in topic.earlier_ms
            and one.timestamp_ms not in timestamps
            and one.offset <= first.get(one.partition, one.offset)
        }

    def _find_records(self) -> None:
        self._absent = [one for one in self._topic.sent if one.acknowledged and one.t_us < self._deleted_us]
        kept = [one for one in self._topic.sent if one.t_us >= self._deleted_us]
        acknowledged = [one for one in kept if one.acknowledged]
        found = match(acknowledged, self._records, self._foreign)
        latest_first = list(zip(acknowledged, found, strict=True))[::-1]
        for one, index in sorted(latest_first, key=lambda pair: pair[0].offset is None):
            if index is None or (self._owners.setdefault(index, one) is not one and not self._is_repeated_report(one)):
                self._absent.append(one)
        self._absent.sort(key=lambda one: (one.t_us, one.offset or 0))
        unsure = [one for one in kept if not one.acknowledged]
        for one, index in zip(unsure, match(unsure, self._records, self._foreign | self._owners.keys()), strict=True):
            if index is not None:
                self._owners.setdefault(index, one)
        placed = [one for one in self._absent if one.offset is not None and one.t_us >= self._deleted_us]
        aborted = zip(placed, match(placed, self._mentions(self._aborted)), strict=True)
        withdrawn = {one for one, index in aborted if index is not None}
        self._absent = [one for one in self._absent if one not in withdrawn]

    def _is_repeated_report(self, one: Sent) -> bool:
        """Of two reports with one offset, the earlier record was replaced, unless nothing could have replaced it."""
        return one.offset is not None and one.acks is None and self._cause(one) == UNEXPLAINED

    def _find_copies(self) -> dict[int, int]:
        stored, owners = self._stored, self._owners
        tracked = {(stored[at].key, stored[at].value, owners[at].timestamp_ms): at for at in sorted(owners)}
        originals: dict[int, int] = {}
        for index, one in enumerate(stored):
            if index not in owners and index not in self._foreign:
                original = tracked.get((one.key, one.value, one.timestamp_ms), tracked.get((one.key, one.value, None)))
                if original is not None:
                    originals[index] = original
        return originals

    def findings(self) -> Iterator[Finding]:
        name, due = self._topic.name, sorted(index for index, one in self._owners.items() if one.acknowledged)
        if not due and not self._absent:
            text = f"no record of {name!r} was acknowledged{' and committed' if self._aborted else ''}"
            yield from (Finding(check, "idle", text, is_doubt=True) for check in (NOTHING_LOST, NO_DUPLICATES))
            return
        yield from self._check_absent()
        yield from self._check_copies()
        for consumer, processed in self._topic.consumers.items():
            yield from self._check_consumer(consumer, processed, due)

    def _check_absent(self) -> Iterator[Finding]:
        delivered = set(range(len(self._absent))) if self._topic.consumers else set[int]()
        absent = [Mention(partition=a.partition, offset=a.offset, key=a.key, value=a.value) for a in self._absent]
        for processed in self._topic.consumers.values() if absent else ():
            found = set(match(processed, [*self._records, *absent]))
            delivered = {number for number in delivered if len(self._records) + number in found}
        aborted = {record.value for record in self._aborted}
        for number, one in enumerate(self._absent):
            what = f"{format_data(one.value)} was acknowledged {self._place(one)} by {seconds(one.t_us)}"
            if one.t_us < self._deleted_us:
                text = f"{what}, but the topic was deleted at {seconds(self._deleted_us)}"
                if number not in delivered:
                    yield Finding(NOTHING_LOST, "topic-deleted", text)
                yield Finding(NO_DUPLICATES, "topic-deleted", text, is_doubt=True)
            elif doubt := self._doubt(one):
                yield Finding(NOTHING_LOST, "unread", f"{what}, but {doubt}", is_doubt=True)
            elif one.offset is None and one.value in aborted:
                yield Finding(NOTHING_LOST, "transaction-aborted", f"{what}, but its transaction was aborted")
            elif removal := self._removal(one):
                for check in (NO_DUPLICATES,) if number in delivered else (NOTHING_LOST, NO_DUPLICATES):
                    yield Finding(check, "removed", f"{what}, but {removal}", is_doubt=True)
            else:
                found_there, cause = self._found_at(one), self._cause(one)
                has = "does not have it" if found_there is None else f"has {format_data(found_there.value)} there"
                has += ", which was written later" if found_there and found_there.value == one.value else ""
                text = f"{what}, but the log {has}; cause: {cause} ({_CAUSES[cause]})"
                yield Finding(NOTHING_LOST, cause, text + self._faults(one, cause))

    def _check_copies(self) -> Iterator[Finding]:
        for log in self._topic.logs.values():
            if log.doubt:
                yield Finding(NO_DUPLICATES, "unread", log.doubt, is_doubt=True)
        if not self._topic.logs:
            yield Finding(NO_DUPLICATES, "unread", f"the topic {self._topic.name!r} does not exist", is_doubt=True)
        for index, original in self._originals.items():
            one, record = self._owners[original], self._records[original]
            first, again = (self._place(self._records[at]) for at in sorted((original, index)))
            text = (
                f"{format_data(record.value)} is {first} and again {again}; "
                "cause: a producer sent it again, as one without idempotence does after a timeout"
            )
            yield Finding(NO_DUPLICATES, "resent", f"{text}, {self._during(one.sent_us, one.t_us)}")

    def _check_consumer(self, name: str, processed: Sequence[Mention], due: Sequence[int]) -> Iterator[Finding]:
        # Reports without an offset go to the tracked records first, and to those of earlier tests last.
        order = sorted(range(len(self._records)), key=lambda at: (at not in self._owners, at in self._foreign))
        absent = [Mention(partition=a.partition, offset=a.offset, key=a.key, value=a.value) for a in self._absent]
        found = match(processed, [*(self._records[index] for index in order), *absent])
        times, steps = defaultdict[int, list[int]](list), defaultdict[int, list[tuple[int, int]]](list)
        for report, at in zip(processed, found, strict=True):
            if at is not None and at < len(order):
                index, record = order[at], self._stored[order[at]]
                times[self._originals.get(index, index)].append(report.t_us)
                steps[record.partition].append((report.t_us, record.offset))
        progress = {number: Progress(steps[number]) for number in sorted(self._topic.logs)}
        copies = Counter(self._originals.values())
        for index in due:
            if index not in times:
                record = self._stored[index]
                what = f"the log has {format_data(record.value)} {self._place(self._records[index])}"
                what += f", but consumer {name!r} never processed it"
                if (skip := progress[record.partition].skip_of(record.offset)) is not None:
                    how = skip.describe(self._history, self._since_us)
                    yield Finding(NOTHING_LOST, f"skipped by {name!r}", f"{what}: {how}")
                else:
                    faults = self._during(self._owners[index].sent_us, FOREVER)
                    why = f"it has not got that far, {faults}; if it is only behind, wait until it is `caught_up`"
                    yield Finding(NOTHING_LOST, f"not reached by {name!r}", f"{what}: {why}")
        if due and not times:
            yield Finding(NO_DUPLICATES, "idle", f"consumer {name!r} processed no tracked record", is_doubt=True)
        repeated = [(index, at_us) for index, at_us in times.items() if len(at_us) > 1 and index in self._owners]
        for index, (first_us, again_us, *more) in repeated:
            what = f"{format_data(self._stored[index].value)} {self._place(self._records[index])}"
            when = f"{len(more) + 2} times, first at {seconds(first_us)} and again at {seconds(again_us)}"
            why = "because the log has a duplicate" if copies[index] else ""
            why = why or self._during(first_us, again_us)
            yield Finding(NO_DUPLICATES, f"repeated by {name!r}", f"consumer {name!r} processed {what} {when}, {why}")
        yield from self._check_aborted_reads(name, processed, [index for index in times if index in self._owners])
        gone = Counter(at - len(order) for at in found if at is not None and at >= len(order))
        for one, count in ((absent[at], count) for at, count in gone.items() if count > 1):
            text = f"consumer {name!r} processed {format_data(one.value)} {self._place(one)} {count} times"
            yield Finding(NO_DUPLICATES, f"repeated by {name!r}", text)

    def _check_aborted_reads(self, name: str, processed: Sequence[Mention], read: Sequence[int]) -> Iterator[Finding]:
        """`read` has the indexes of the committed records that the consumer processed."""
        if not self._aborted:
            return
        committed = {(one.key, one.value): one for one in (self._records[index] for index in read)}
        aborted = self._mentions([one for one in self._aborted if one.timestamp_ms not in self._topic.earlier_ms])
        placed = [one for one in processed if one.offset is not None]
        for one in (aborted[at] for at in sorted({at for at in match(placed, aborted) if at is not None})):
            if (again := committed.get((one.key, one.value))) is not None:
                text = (
                    f"consumer {name!r} processed {format_data(one.value)} {self._place(one)}, in an aborted transaction, "
                    f"and also {self._place(again)}; cause: its isolation level is not read_committed"
                )
                yield Finding(NO_DUPLICATES, f"aborted, read by {name!r}", text)

    def _logs_of(self, one: Sent) -> dict[TopicPartition, Log]:
        """Returns the partitions that may have the record."""
        logs = self._topic.logs.items()
        return {TopicPartition(self._topic.name, at): log for at, log in logs if one.partition in (None, at)}

    def _found_at(self, one: Sent) -> ConsumedRecord | None:
        return None if one.partition is None or one.offset is None else self._at.get((one.partition, one.offset))

    def _doubt(self, one: Sent) -> str:
        if not (logs := self._logs_of(one)):
            return "the cluster has no such partition" if self._topic.logs else "the cluster has no such topic"
        return "" if self._found_at(one) else next((log.doubt for log in logs.values() if log.doubt), "")

    def _removal(self, one: Sent) -> str:
        """Describes how a broker may have removed the record on purpose."""
        for tp, log in self._logs_of(one).items():
            if log.start > (one.offset or 0):
                return f"retention or DeleteRecords removed the records of {tp} before offset {log.start}"
            is_gap = one.offset is not None and one.offset < log.end and self._found_at(one) is None
            may_be_gap = one.offset is None and len(log.records) + len(log.aborted) < log.end
            if (is_gap or may_be_gap) and self._causes.settings.may_compact(tp.topic):
                return f"compaction has removed records of {tp}"
        return ""

    def _cause(self, one: Sent) -> str:
        """If the test does not report `acks`, a loss that only acks=1 explains suggests that setting."""
        found, produced = self._found_at(one), _produced(one)
        leaderships = [self._causes.of(tp) for tp in self._logs_of(one)]
        for acks in (ACKS_ALL, 1) if one.acks is None else (one.acks,):
            produced.acks = acks
            for leaders in leaderships:
                seen = produced.acknowledgement if one.node is not None else leaders.locate(produced.acknowledgement)
                if (cause := leaders.explain(seen, None if found is None else found.leader_epoch)) != UNEXPLAINED:
                    return cause
        return UNEXPLAINED

    def _faults(self, one: Sent, cause: str) -> str:
        """Names the first leader change that fits the cause, and the faults up to it."""
        terms = (term for tp in self._logs_of(one) for term in self._causes.of(tp).terms if term.t_us >= one.sent_us)
        fitting = [term for term in terms if term.cause == cause or (cause == ACKS_BELOW_ALL and term.leader_epoch)]
        term = min(fitting, key=lambda term: (term.t_us < one.t_us, abs(term.t_us - one.t_us)), default=None)
        if term is None:
            return f"; {self._during(one.t_us, FOREVER)}"
        faults = self._during(min(one.t_us, term.t_us), term.t_us)
        return f"; broker {term.leader} became the leader at {seconds(term.t_us)}, {faults}"

    def _during(self, from_us: int, to_us: int) -> str:
        return describe_faults(self._history, from_us, to_us, self._since_us)

    def _place(self, one: Mention) -> str:
        if one.partition is None:
            return f"in {self._topic.name!r}"
        tp = TopicPartition(self._topic.name, one.partition)
        return f"in {tp}" if one.offset is None else f"at {tp} offset {one.offset}"


def _produced(one: Sent) -> Produced:
    return Produced(
        sent_us=one.sent_us,
        acks=ACKS_ALL if one.acks is None else one.acks,
        idempotent=False,
        outcome=OK if one.acknowledged and one.partition is not None else "info",
        t_us=one.t_us,
        offset=-1 if one.offset is None else one.offset,
        node=one.node,
        leader_epoch=one.leader_epoch,
    )
