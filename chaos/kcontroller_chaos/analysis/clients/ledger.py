"""Collects what clients wrote to and read from each partition, in one pass over the operations.

It keeps one entry per record, however many consumers and replicas returned that record.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.clients.applications import Application
from kcontroller_chaos.analysis.clients.availability import Availability
from kcontroller_chaos.checking import Outcome, Verdict
from kcontroller_chaos.history.operations import (
    CATCH_UP,
    CLIENT_PRODUCE,
    CONSUME,
    FAIL,
    FINAL_READ,
    INFO,
    INVOKE,
    OK,
    PROBE,
    PRODUCE,
    READ_REPLICA,
    STOPPED,
    TOPIC_READ,
    Operation,
)
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.wording import abridge

_OF_PARTITIONS = (PRODUCE, CONSUME, FINAL_READ, READ_REPLICA)
RECORD_OPERATIONS = (*_OF_PARTITIONS, CLIENT_PRODUCE, CATCH_UP, TOPIC_READ)
ACKS_ALL = -1
COMPACTION = "compaction"
"""A reason why a correct log may have offsets without a record: the broker removed them."""
TRANSACTIONS = "transactions"
"""The other reason: the markers of transactions have those offsets."""
MARKER_EPOCH = -2
"""The leader epoch of the entry that stands for such an offset, or for an aborted record."""
_RACING_COMMIT = "records that Kafka may have committed while it built their response"


class Record(NamedTuple):
    offset: int
    leader_epoch: int
    value: str | None


def describe_record(record: Record | None) -> str:
    if record is None:
        return "has no record there"
    if record.leader_epoch == MARKER_EPOCH:
        return "has a transaction marker or an aborted record there"
    return f"has {record.value!r} of leader epoch {record.leader_epoch}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Sighting:
    """A broker's statement that a record is in the log: an acknowledgement, or a response to a consumer."""

    t_us: int
    node: int | None
    offset: int
    leader_epoch: int
    """At most the epoch in which the broker made the statement; -1 if it is not known."""
    sent_us: int
    """When the record was produced."""
    committed: bool = True
    """False for an acknowledgement with acks=1, which promises nothing about the followers."""


class Read(NamedTuple):
    """When a consumer received a record, and from which broker."""

    record: Record
    t_us: int
    node: int | None


@dataclass(slots=True)
class Produced:
    """One produce operation. `outcome` is the type of its last step, and `t_us` the time of that step."""

    sent_us: int
    acks: int
    idempotent: bool
    outcome: str = INVOKE
    t_us: int = 0
    offset: int = -1
    node: int | None = None
    leader_epoch: int = -1
    invocations: int = 0
    resends: int | None = None
    """How often it was sent again after an attempt that may have appended it. None if the producer does not record it."""
    by_command: bool = False
    """Whether a user's client reported it, which names neither the broker nor the leader epoch."""
    anywhere: bool = False
    """Whether its partition is unknown. The first partition of the topic then has this entry."""
    failures: int = 0
    abandoned: bool = False
    """Whether a command's last send ended in an error, and none was acknowledged."""
    resent_us: int | None = None
    """When the send began that `acknowledgement` describes, if a command reported it."""
    oks: list[tuple[Sighting, int | None]] = field(default_factory=list)
    """Each acknowledgement that a command reported, with its partition."""

    def add_send(self, step: Operation, invoked_us: int) -> None:
        """Adds a step of a command. The latest `ok` becomes the `acknowledgement`."""
        if step["type"] == INVOKE:
            self.invocations += 1
        elif step["type"] == FAIL:
            self.failures += 1

        was_acknowledged = self.outcome == OK
        self.abandoned = not was_acknowledged and step["type"] in (FAIL, INFO) and step.get("error") != STOPPED
        if step["type"] == OK:
            self.outcome = OK
            self.acks = step.get("acks", ACKS_ALL if was_acknowledged else self.acks)
            self.t_us = step["t_us"]
            self.offset = step.get("offset", -1)
            self.resent_us = invoked_us
            self.oks.append((self.acknowledgement, step.get("partition")))
        elif not was_acknowledged:
            self.outcome = FAIL if self.failures >= self.invocations else INFO
            self.acks = step.get("acks", self.acks)
            self.t_us = step["t_us"]

    @property
    def first_acknowledged_us(self) -> int:
        """Meaningful only if the outcome is `ok`."""
        if not self.oks:
            return self.t_us
        ack, _ = self.oks[0]
        return ack.t_us

    @property
    def max_copies(self) -> int:
        """How many requests may have appended it, as far as that is recorded."""
        return max(self.invocations, 1) + (self.resends or 0)

    @property
    def acknowledgement(self) -> Sighting:
        return Sighting(
            t_us=self.t_us,
            node=self.node,
            offset=self.offset,
            leader_epoch=self.leader_epoch,
            sent_us=self.resent_us or self.sent_us,
            committed=self.acks == ACKS_ALL,
        )


@dataclass(slots=True)
class LogRead:
    """A whole log, read after healing. It is `complete` once chunks without a gap have reached the last one."""

    records: list[Record] = field(default_factory=list)
    complete: bool = False
    node: int | None = None
    log_end: int = 0
    t_us: int = 0
    error: str | None = None
    """Why the read failed."""


@dataclass(slots=True)
class Tally:
    """Counts the checks of one invariant, and keeps its first violation."""

    checks: int = 0
    violations: int = 0
    first: tuple[str, str, dict[str, Any]] | None = None
    undecided: str = ""
    """Why some of the checks could not be made."""
    skipped: dict[str, list[TopicPartition]] = field(default_factory=dict)
    """The partitions to which the invariant does not apply, by reason."""
    excused: list[str] = field(default_factory=list)
    """The observations that contradict the invariant, but that the protocol allows."""

    def doubt(self, why: str) -> None:
        """Notes that a check could not be made. The first reason is kept."""
        if not self.undecided:
            self.undecided = why

    def skip(self, tp: TopicPartition, why: str) -> None:
        self.skipped.setdefault(why, []).append(tp)

    def violate(self, tp: TopicPartition, offset: int, seen: str, **witness: Any) -> None:
        self.violations += 1
        if self.first is None:
            place = {"topic": tp.topic, "partition": tp.partition, "offset": offset}
            where = f"{tp}, offset {offset}" if offset >= 0 else str(tp)
            self.first = f"{tp}: {seen}", where, place | witness

    def verdict(self, idle: str) -> Verdict:
        """A violation stands even if other checks could not be made. `idle` is the reason for having no checks."""
        if self.first is None:
            return Verdict.unknown(self.undecided) if self.undecided else self._without_violation(idle)
        seen, where, witness = self.first
        if self.violations > 1:
            seen += f" (and {self.violations - 1} more)"
        return Verdict.violated(self.checks, seen=seen, where=where, witness=witness | {"count": self.violations})

    def _without_violation(self, idle: str) -> Verdict:
        """An allowed difference must neither fail a correct system nor count as held."""
        if self.excused:
            seen = f"an allowed loss of data prevents the check: {abridge(self.excused, '; ')}"
            return Verdict(verdict=Outcome.NEVER_EXERCISED, seen=seen)
        skipped = "; ".join(f"{abridge(partitions)} ({why})" for why, partitions in self.skipped.items())
        if not self.checks:
            return Verdict.of(0, skipped or idle)
        return replace(Verdict.of(self.checks), seen=f"not checked: {skipped}" if skipped else "")


@dataclass(slots=True)
class PartitionLedger:
    produced: dict[str, Produced] = field(default_factory=dict)
    reads: dict[tuple[int, str | None], Read] = field(default_factory=dict)
    """The first read of each offset and value."""
    positions: dict[tuple[str, int], Read] = field(default_factory=dict)
    """The last record that each consumer received since its last reset."""
    resets: list[tuple[Read, Operation]] = field(default_factory=list)
    """Each step in which a consumer found its position truncated, with the last record that it had received."""
    final: LogRead = field(default_factory=LogRead)
    replicas: dict[int, LogRead] = field(default_factory=dict)
    stray_values: set[str | None] = field(default_factory=set)
    """The values that a user's client produced to another partition, and that its retries also wrote to this one."""
    has_gaps: bool = False
    """Whether a read lacked offsets that a correct broker may have removed."""
    uncommitted: frozenset[int] = frozenset()
    """The offsets in the final log that a consumer with `read_committed` does not receive."""
    stable_offset: int | None = None
    """Where a transaction that is still open begins, if the log has markers."""

    def committed_log(self) -> list[Record] | None:
        """Like `final_log`, with markers for aborted records. None if an open transaction hides an acknowledged one."""
        log = self.final_log()
        if log is None or not self.uncommitted:
            return log

        stable_offset = self.stable_offset or 0
        visible = {record.value for record in log[:stable_offset] if record.offset not in self.uncommitted}
        for record in log[stable_offset:]:
            if record.value is None or record.value in visible:
                continue
            hidden = self.produced.get(record.value)
            if hidden is not None and hidden.outcome == OK:
                return None

        return [
            Record(record.offset, MARKER_EPOCH, None) if record.offset in self.uncommitted else record for record in log
        ]

    def committed_values(self) -> set[str | None]:
        """Returns the values of the final read that a consumer with `read_committed` receives."""
        return {record.value for record in self.final.records if record.offset not in self.uncommitted}

    def values_read(self) -> set[str | None]:
        """Returns every value that was read from the partition."""
        values = {value for _, value in self.reads}
        for log in (self.final, *self.replicas.values()):
            values |= {record.value for record in log.records if record.leader_epoch != MARKER_EPOCH}
        return values

    def acknowledgements(self) -> Iterator[Sighting]:
        return (produced.acknowledgement for produced in self.produced.values() if produced.outcome == OK)

    def sighting(self, read: Read) -> Sighting:
        offset, leader_epoch, value = read.record
        produced = self.produced.get(value or "")
        sent_us = 0 if produced is None else produced.sent_us
        return Sighting(t_us=read.t_us, node=read.node, offset=offset, leader_epoch=leader_epoch, sent_us=sent_us)

    def final_log(self) -> list[Record] | None:
        """Returns the leader's log after healing, or None if it was not read to its end.

        A consumer's read stops at the high watermark. The leader's replica supplies the records above it.
        """
        final = self.final
        if not final.complete or self.has_gaps:
            return None
        log = final.records
        replica = self.replicas.get(-1 if final.node is None else final.node)
        if replica is not None and replica.complete and replica.records[: len(log)] == log:
            log = replica.records
        return log if len(log) >= final.log_end else None


class Ledger:
    """The partitions' entries, and the results of the checks that need only one response."""

    def __init__(
        self,
        steps: Iterable[Operation],
        applications: Mapping[str, Application],
        gaps_by: Callable[[str], str | None],
        *,
        is_kafka: bool = False,
    ) -> None:
        self.applications = applications
        self._gaps_by = gaps_by
        self._is_kafka = is_kafka
        self._ahead: dict[tuple[TopicPartition, str, int], Operation] = {}
        """Each consumer's last response, if Kafka returned records beyond its high watermark in it."""
        self.misreported: set[str] = set()
        """The topics that have unknown values, but none of those that commands had acknowledged."""
        self._command_records = defaultdict[str, dict[str, tuple[Produced, int | None]]](dict)
        """The records of commands by topic and value, each with the partition in its acknowledgement."""
        self._invoked_us: dict[int, int] = {}
        """The start of each open `produce` of a command."""
        self.partitions = defaultdict[TopicPartition, PartitionLedger](PartitionLedger)
        self.availability = Availability()
        self.consumed = 0
        self.order = Tally()
        self.high_watermark = Tally()

        for step in steps:
            application = applications.get(step["workload"])
            if application is not None:
                application.add(step)
            if step["f"] == CLIENT_PRODUCE:
                self._report(step)
            if step["f"] not in _OF_PARTITIONS:
                continue
            tp = TopicPartition(step["topic"], step["partition"])
            partition = self.partitions[tp]
            if step["f"] == PRODUCE:
                self._produce(partition, step)
            elif step["type"] == OK:
                self._read(tp, partition, step)
            elif step["type"] == FAIL and step["f"] != CONSUME:
                _fail_read(partition, step)

        for topic in self._command_records:
            self._place(topic)

    def _report(self, step: Operation) -> None:
        """All sends of a value are one message, which has failed only if each send has. A tombstone is no message."""
        if step["type"] == INVOKE:
            invoked_us = step["t_us"]
            self._invoked_us[step["id"]] = invoked_us
        else:
            invoked_us = self._invoked_us.pop(step["id"], step["t_us"])

        value = step["value"]
        if value is not None:
            records = self._command_records[step["topic"]]
            new = Produced(step["t_us"], ACKS_ALL, idempotent=False, by_command=True)
            produced, _ = records.setdefault(value, (new, None))
            if produced.outcome != OK:
                invoked_us = produced.sent_us
            elif step.get("error") == STOPPED and invoked_us <= produced.t_us:
                return  # another send has delivered the message
            produced.add_send(step, invoked_us)
            if step["type"] == OK:
                records[value] = produced, step.get("partition")
        if not step.get("implied"):
            self.availability.add({**step, "partition": -1}, invoked_us)

    def _place(self, topic: str) -> None:
        """Gives each record of a command to the partition that acknowledged it, or else to one that has it."""
        partitions = {tp.partition: partition for tp, partition in sorted(self.partitions.items()) if tp.topic == topic}
        values = {number: partition.values_read() - {None} for number, partition in partitions.items()}
        committed = {number: partition.committed_values() for number, partition in partitions.items()}
        records = self._command_records[topic]
        acknowledged = {value for value, (produced, _) in records.items() if produced.outcome == OK}

        for value, (reported, reported_home) in records.items():
            produced, home = _with_built_in(value, reported, reported_home, partitions)
            found_in = [number for number in partitions if value in committed[number]]
            if found_in and home not in found_in and produced.invocations > 1:  # an earlier attempt has survived
                home = None
                produced.offset = -1
            found_in += [number for number in partitions if value in values[number] and number not in found_in]

            produced.anywhere = home is None and not found_in
            if home is None:
                home = found_in[0] if found_in else min(partitions, default=0)
            self.partitions[TopicPartition(topic, home)].produced[value] = produced
            for number in found_in:
                if number != home:
                    partitions[number].stray_values.add(value)

        has_unknown = any(
            values[number] - partition.produced.keys() - partition.stray_values
            for number, partition in partitions.items()
        )
        if has_unknown and acknowledged and all(acknowledged.isdisjoint(read) for read in values.values()):
            self.misreported.add(topic)

    def _produce(self, partition: PartitionLedger, step: Operation) -> None:
        produced = partition.produced.setdefault(
            step["value"], Produced(step["t_us"], step["acks"], step["idempotent"])
        )
        produced.outcome = step["type"]
        produced.t_us = step["t_us"]
        if step["type"] == INVOKE:
            produced.invocations += 1
        resends = step.get("resends")
        if type(resends) is int:
            produced.resends = (produced.resends or 0) + resends
        if step["type"] == OK:
            produced.offset = step["offset"]
            produced.node = step.get("node")
            produced.leader_epoch = -1 if step.get("leader_epoch") is None else step["leader_epoch"]
        if step["acks"] != 0 and not step.get(PROBE):
            self.availability.add(step, produced.sent_us)

    def _read(self, tp: TopicPartition, partition: PartitionLedger, step: Operation) -> None:
        records = [Record(*record) for record in step["records"]]
        if step["f"] != CONSUME and self._gaps_by(tp.topic) == TRANSACTIONS:
            records = _with_markers(records, step)
        if step["f"] == READ_REPLICA:
            _extend(partition.replicas.setdefault(step["node"], LogRead()), records, step, partition.final.records)
            return
        self._check_response(tp, records, step)
        if step["f"] == FINAL_READ:
            _extend(partition.final, records, step, [])
            partition.uncommitted = frozenset(step.get("uncommitted", ()))
            partition.stable_offset = step.get("stable_offset")
            return

        self.consumed += len(records)
        consumer = step["workload"], step["process"]
        if step.get("reset_to") is not None and consumer in partition.positions:
            last = partition.positions.pop(consumer)
            partition.resets.append((last, step))
        for record in records:
            read = Read(record, step["t_us"], step.get("node"))
            partition.positions[consumer] = read
            partition.reads.setdefault((record.offset, record.value), read)

    def _check_response(self, tp: TopicPartition, records: list[Record], step: Operation) -> None:
        """Without compaction and transactions, a log has no gaps."""
        node = step.get("node")
        high_watermark = step.get("high_watermark")
        witness = {"t_us": step["t_us"], "node": node, "operation": step["id"]}
        expected = step["offset"]
        for offset, _, _ in records:
            self.order.checks += 1
            if offset > expected and self._gaps_by(tp.topic):
                if self._gaps_by(tp.topic) == COMPACTION:
                    self.partitions[tp].has_gaps = True
            elif offset != expected:
                seen = f"broker {node} returned offset {offset} where the consumer expected {expected}"
                self.order.violate(tp, offset, seen, expected=expected, **witness)
            expected = offset + 1
        if high_watermark is not None:
            self._check_committed(tp, step, high_watermark)
        if step["f"] == FINAL_READ:  # a chunk may end with offsets that have no record, such as a commit marker
            ends_early = step.get("last") and expected < (high_watermark or 0)
            starts_late = step["offset"] > len(self.partitions[tp].final.records)
            if (ends_early or starts_late) and self._gaps_by(tp.topic):
                self.partitions[tp].has_gaps = True

    def _check_committed(self, tp: TopicPartition, step: Operation, high_watermark: int) -> None:
        """Kafka's high watermark can be older than the records, so there the next response must confirm it."""
        tally = self.high_watermark
        consumer = (tp, step["workload"], step["process"])
        earlier = self._ahead.pop(consumer, None)
        if earlier and earlier.get("node") == step.get("node") and earlier["high_watermark"] <= high_watermark:
            self._report_uncommitted(tp, earlier, high_watermark)
        committed = sum(offset < high_watermark for offset, _, _ in step["records"])
        tally.checks += committed
        if not self._is_kafka:
            self._report_uncommitted(tp, step, high_watermark)
        elif committed < len(step["records"]):
            self._ahead[consumer] = step
            if tp not in tally.skipped.get(_RACING_COMMIT, ()):
                tally.skip(tp, _RACING_COMMIT)

    def _report_uncommitted(self, tp: TopicPartition, step: Operation, from_offset: int) -> None:
        node = step.get("node")
        high_watermark = step["high_watermark"]
        for offset, _, _ in step["records"]:
            if offset >= from_offset:
                seen = f"broker {node} returned offset {offset} with the high watermark {high_watermark}"
                witness = {"t_us": step["t_us"], "node": node, "operation": step["id"]}
                self.high_watermark.checks += 1
                self.high_watermark.violate(tp, offset, seen, high_watermark=high_watermark, **witness)


def _with_built_in(
    value: str, produced: Produced, home: int | None, partitions: Mapping[int, PartitionLedger]
) -> tuple[Produced, int | None]:
    """Merges a command's record with that of a built-in producer, which the command has sent to its topic again."""
    for number, partition in partitions.items():
        original = partition.produced.pop(value, None)
        if original is not None:
            invocations = original.invocations + produced.invocations
            sent_us = min(original.sent_us, produced.sent_us)
            if original.outcome == OK or produced.outcome == FAIL:
                produced = original
                home = number
            return replace(produced, invocations=invocations, sent_us=sent_us, idempotent=False, resends=None), home
    return produced, home


def _with_markers(records: list[Record], step: Operation) -> list[Record]:
    """Fills the offsets of a chunk that have no record."""
    filled: list[Record] = []
    sentinel = Record(step.get("next_offset", 0), MARKER_EPOCH, None)  # for a gap at the end
    for record in (*records, sentinel):
        for offset in range(step["offset"] + len(filled), record.offset):
            filled.append(Record(offset, MARKER_EPOCH, None))
        filled.append(record)
    return filled[:-1]


def _fail_read(partition: PartitionLedger, step: Operation) -> None:
    log = partition.final if step["f"] == FINAL_READ else partition.replicas.setdefault(step["node"], LogRead())
    log.complete = False
    log.error = step.get("error")
    log.t_us = step["t_us"]


def _extend(log: LogRead, records: list[Record], step: Operation, known: list[Record]) -> None:
    """Adds a chunk. Records that equal those in `known` are shared with it."""
    if step["offset"] == 0:
        log.records = []
    end = len(log.records)
    if step["offset"] != end or any(record.offset != end + index for index, record in enumerate(records)):
        log.complete = False
        return
    shared = known[end : end + len(records)]
    log.records += shared if shared == records else records
    log.complete = bool(step.get("last"))
    log.node = step.get("node")
    log.t_us = step["t_us"]
    log.log_end = step.get("log_end") or 0
