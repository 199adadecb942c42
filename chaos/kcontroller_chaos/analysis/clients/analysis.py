"""Compares what clients wrote and read with the final logs, and attributes each difference to its cause."""

from __future__ import annotations

from collections import Counter
from functools import lru_cache
from itertools import zip_longest
from typing import TypedDict

from kcontroller_chaos.analysis.clients.causes import UNEXPLAINED, Causes, Leadership, Sighting
from kcontroller_chaos.analysis.clients.ledger import (
    RECORD_OPERATIONS,
    Ledger,
    PartitionLedger,
    Produced,
    Read,
    Record,
    Tally,
)
from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.operations import FAIL, OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition

ACKS_ALL = -1


class RecordCounts(TypedDict):
    """`records` in verdicts.json."""

    produced: int
    acknowledged: int
    failed: int
    unknown: int
    acknowledged_during_faults: int
    consumed: int
    lost: int | None
    lost_by_cause: dict[str, int]
    rewritten: int | None
    rewritten_by_cause: dict[str, int]
    duplicates: int
    isr_shrinks: int
    client_unavailable_s: float | None


def has_records(history: History) -> bool:
    """Whether the run had a data workload."""
    return any(step["f"] in RECORD_OPERATIONS for step in history.operations())


@lru_cache(maxsize=1)  # the invariants, the figures and the timeline all use the same history
def analyse(history: History) -> Analysis:
    return Analysis(history)


class Analysis:
    """A tally for each record invariant, the counts, and the clients' timeline. It keeps no records."""

    def __init__(self, history: History) -> None:
        ledger = Ledger(history.operations())
        causes = Causes(history, frozenset(tp.topic for tp in ledger.partitions))
        self._idle = not ledger.partitions
        self.order, self.high_watermark = ledger.order, ledger.high_watermark
        self.survival, self.duplicates, self.values, self.origin, self.replicas = (Tally() for _ in range(5))
        self._lost, self._rewritten, self._duplicated = Counter[str](), Counter[str](), 0
        kept = {tp: ledger.partitions[tp] for tp in sorted(ledger.partitions) if tp.topic not in causes.deleted_topics}
        written = {tp.topic for tp, partition in kept.items() if partition.produced}
        replicas = _live_replicas(history)
        for tp, partition in kept.items():
            self._check(tp, partition, causes.of(tp), replicas.get(tp, []))
            if tp.topic in written:  # otherwise the records come from a client that we do not record
                self._check_origin(tp, partition)
        produced = [one for partition in kept.values() for one in partition.produced.values()]
        outcomes, faults = (
            Counter(one.outcome for one in produced),
            [(one.applied_us, one.end_us) for one in applied_faults(history)],
        )
        measured = outcomes[OK] > 0 and not self.survival.undecided
        self.clients = ledger.availability.spans()
        self.counts = RecordCounts(
            produced=len(produced),
            acknowledged=outcomes[OK],
            failed=outcomes[FAIL],
            unknown=len(produced) - outcomes[OK] - outcomes[FAIL],
            acknowledged_during_faults=sum(
                one.outcome == OK and any(start <= one.t_us < end for start, end in faults) for one in produced
            ),
            consumed=ledger.consumed,
            lost=self._lost.total() if measured else None,
            lost_by_cause=dict(sorted(self._lost.items())),
            rewritten=self._rewritten.total() if measured else None,
            rewritten_by_cause=dict(sorted(self._rewritten.items())),
            duplicates=self._duplicated,
            isr_shrinks=causes.isr_shrinks,
            client_unavailable_s=ledger.availability.unavailable_s(),
        )

    def verdict(self, tally: Tally, idle: str = "") -> Verdict:
        """Returns the verdict for one of the tallies. Without an acknowledgement, only a violation is conclusive."""
        if self._idle:
            return Verdict.of(0, "the run has no data workload")
        if tally.first is None and not self.counts["acknowledged"]:
            return Verdict.unknown("no record was acknowledged")
        return tally.verdict(idle)

    def _check(self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership, replicas: list[int]) -> None:
        log = _final_log(partition)
        self._check_reads(tp, partition, leaders, log)
        self._check_resets(tp, partition, leaders)
        if log is None:
            for tally in (self.survival, self.duplicates, self.values, self.origin, self.replicas):
                tally.undecided = tally.undecided or f"the final read of {tp} is missing or incomplete"
            return
        self._check_acknowledged(tp, partition, leaders, log)
        self._check_duplicates(tp, partition, log)
        if not leaders.diverged:
            self._check_replicas(tp, partition, log, replicas)

    def _check_acknowledged(
        self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership, log: list[Record]
    ) -> None:
        offsets = {record.value: record.offset for record in log}
        for value, produced in partition.produced.items():
            if produced.outcome != OK:
                continue
            self.survival.checks += 1
            self.values.checks += 1
            offset, found = produced.offset, _at(log, produced.offset)
            if value in offsets and (offset < 0 or (found is not None and found.value == value)):
                continue
            seen = _acknowledgement(produced)
            cause = leaders.explain(seen, None if found is None else found.leader_epoch)
            if value not in offsets:
                self._lost[cause] += 1
            if cause != UNEXPLAINED:
                continue
            acks = "all" if produced.acks == ACKS_ALL else produced.acks
            what = f"broker {seen.node} acknowledged {value!r} at offset {offset} with acks={acks}, but the final log"
            witness = {"value": value, "t_us": seen.t_us, "node": seen.node, "leader_epoch": seen.leader_epoch}
            if value in offsets:
                self.values.violate(tp, offset, f"{what} has it at offset {offsets[value]}", **witness)
            else:
                self.survival.violate(tp, offset, f"{what} {_describe(found)}", acks=produced.acks, **witness)

    def _check_reads(
        self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership, log: list[Record] | None
    ) -> None:
        """Compares each read with the final log or, without one, with the read from the latest leader."""
        latest: dict[int, Record] = {}
        if log is None:
            reads = sorted(partition.reads.values(), key=lambda read: leaders.epoch_at(_sighting(read, partition)))
            latest = {read.record.offset: read.record for read in reads}
        for read in partition.reads.values():
            self.values.checks += 1
            offset, _, value = read.record
            found = latest[offset] if log is None else _at(log, offset)
            if found is not None and found.value == value:
                continue
            cause = leaders.explain(_sighting(read, partition), None if found is None else found.leader_epoch)
            self._rewritten[cause] += 1
            if cause == UNEXPLAINED:
                other = "another read" if log is None else "the final log"
                seen = f"broker {read.node} returned {value!r} at offset {offset}, but {other} {_describe(found)}"
                self.values.violate(tp, offset, seen, value=value, found=found and found.value, **_where(read))

    def _check_resets(self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership) -> None:
        for last, step in partition.resets:
            self.order.checks += 1
            offset, reset_to = last.record.offset, step["reset_to"]
            first = partition.reads[offset, last.record.value]
            if reset_to <= offset and leaders.explain(_sighting(first, partition)) == UNEXPLAINED:
                seen = f"a consumer had read offset {offset}, and then found the log truncated to {reset_to}"
                witness = {"t_us": step["t_us"], "node": step.get("node"), "operation": step["id"]}
                self.order.violate(tp, offset, seen, reset_to=reset_to, **witness)

    def _check_duplicates(self, tp: TopicPartition, partition: PartitionLedger, log: list[Record]) -> None:
        """Uses the final log alone: after a truncation, a retry may rightly give a record a second offset."""
        offsets: dict[str, int] = {}
        for offset, _, value in log:
            if value is None or (produced := partition.produced.get(value)) is None:
                continue
            self.duplicates.checks += produced.idempotent
            if (first := offsets.setdefault(value, offset)) == offset:
                continue
            self._duplicated += 1
            if produced.idempotent:
                seen = f"{value!r} from an idempotent producer is at the offsets {first} and {offset}"
                self.duplicates.violate(tp, offset, seen, value=value, first_offset=first, t_us=produced.t_us)

    def _check_origin(self, tp: TopicPartition, partition: PartitionLedger) -> None:
        final = partition.final
        reads = {(one.offset, one.value): Read(one, final.t_us, final.node) for one in final.records} | partition.reads
        for (offset, value), read in reads.items():
            self.origin.checks += 1
            produced = None if value is None else partition.produced.get(value)
            if produced is None or produced.outcome == FAIL:
                why = "was never produced to this partition" if produced is None else "was reported as not written"
                seen = f"offset {offset} has {value!r}, which {why}"
                self.origin.violate(tp, offset, seen, value=value, **_where(read))

    def _check_replicas(
        self, tp: TopicPartition, partition: PartitionLedger, log: list[Record], replicas: list[int]
    ) -> None:
        for node in replicas:
            replica = partition.replicas.get(node)
            if replica is None or not replica.complete:
                self.replicas.undecided = f"the read of {tp} from broker {node} is missing or incomplete"
                continue
            self.replicas.checks += 1
            for offset, (expected, found) in enumerate(zip_longest(log, replica.records)):
                if expected != found:
                    seen = f"at offset {offset}, broker {node} {_describe(found)}, but the leader {_describe(expected)}"
                    self.replicas.violate(tp, offset, seen, node=node, leader=partition.final.node, t_us=replica.t_us)
                    break


def _final_log(partition: PartitionLedger) -> list[Record] | None:
    """Returns the leader's log after healing, or None if it was not read to its end.

    A consumer's read stops at the high watermark. Records above it are not lost, so the leader's replica supplies them.
    """
    final = partition.final
    if not final.complete:
        return None
    log, replica = final.records, partition.replicas.get(-1 if final.node is None else final.node)
    if replica is not None and replica.complete and replica.records[: len(log)] == log:
        log = replica.records
    return log if len(log) >= final.log_end else None


def _live_replicas(history: History) -> dict[TopicPartition, list[int]]:
    """Returns each partition's assigned replicas whose brokers are registered at the end."""
    if (tree := history.tree) is None:
        return {}
    return {
        TopicPartition(one["topic"], one["partition"]): [node for node in one["replicas"] if node in tree["brokers"]]
        for one in tree["partitions"]
    }


def _acknowledgement(produced: Produced) -> Sighting:
    return Sighting(
        t_us=produced.t_us,
        node=produced.node,
        leader_epoch=produced.leader_epoch,
        sent_us=produced.sent_us,
        committed=produced.acks == ACKS_ALL,
    )


def _sighting(read: Read, partition: PartitionLedger) -> Sighting:
    produced = partition.produced.get(read.record.value or "")
    sent_us = 0 if produced is None else produced.sent_us
    return Sighting(t_us=read.t_us, node=read.node, leader_epoch=read.record.leader_epoch, sent_us=sent_us)


def _at(log: list[Record], offset: int) -> Record | None:
    return log[offset] if 0 <= offset < len(log) else None


def _where(read: Read) -> dict[str, int | None]:
    return {"t_us": read.t_us, "node": read.node, "leader_epoch": read.record.leader_epoch}


def _describe(record: Record | None) -> str:
    return "has no record there" if record is None else f"has {record.value!r} of leader epoch {record.leader_epoch}"
