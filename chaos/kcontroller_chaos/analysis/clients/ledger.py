"""Collects what clients wrote to and read from each partition, in one pass over the operations.

It keeps one entry per record, however many consumers and replicas returned that record.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.clients.availability import Availability
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.operations import CONSUME, FINAL_READ, INVOKE, OK, PRODUCE, READ_REPLICA, Operation
from pytest_kcontroller.model.cluster import TopicPartition

RECORD_OPERATIONS = (PRODUCE, CONSUME, FINAL_READ, READ_REPLICA)


class Record(NamedTuple):
    offset: int
    leader_epoch: int
    value: str | None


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


@dataclass(slots=True)
class LogRead:
    """A whole log, read after healing. It is `complete` once chunks without a gap have reached the last one."""

    records: list[Record] = field(default_factory=list)
    complete: bool = False
    node: int | None = None
    log_end: int = 0
    t_us: int = 0


@dataclass(slots=True)
class Tally:
    """Counts the checks of one invariant, and keeps its first violation."""

    checks: int = 0
    violations: int = 0
    first: tuple[str, str, dict[str, Any]] | None = None
    undecided: str = ""
    """Why some of the checks could not be made."""

    def violate(self, tp: TopicPartition, offset: int, seen: str, **witness: Any) -> None:
        self.violations += 1
        if self.first is None:
            place = {"topic": tp.topic, "partition": tp.partition, "offset": offset}
            self.first = f"{tp}: {seen}", f"{tp}, offset {offset}", place | witness

    def verdict(self, idle: str) -> Verdict:
        """A violation stands even if other checks could not be made. `idle` is the reason for having no checks."""
        if self.first is None:
            return Verdict.unknown(self.undecided) if self.undecided else Verdict.of(self.checks, idle)
        seen, where, witness = self.first
        seen += f" (and {self.violations - 1} more)" if self.violations > 1 else ""
        return Verdict.violated(self.checks, seen=seen, where=where, witness=witness | {"count": self.violations})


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


class Ledger:
    """The partitions' entries, and the results of the checks that need only one response."""

    def __init__(self, steps: Iterable[Operation]) -> None:
        self.partitions = defaultdict[TopicPartition, PartitionLedger](PartitionLedger)
        self.availability = Availability()
        self.consumed = 0
        self.order = Tally()
        self.high_watermark = Tally()
        for step in steps:
            if step["f"] not in RECORD_OPERATIONS:
                continue
            tp = TopicPartition(step["topic"], step["partition"])
            partition = self.partitions[tp]
            if step["f"] == PRODUCE:
                self._produce(partition, step)
            elif step["type"] == OK:
                self._read(tp, partition, step)

    def _produce(self, partition: PartitionLedger, step: Operation) -> None:
        produced = partition.produced.setdefault(
            step["value"], Produced(step["t_us"], step["acks"], step["idempotent"])
        )
        produced.outcome, produced.t_us = step["type"], step["t_us"]
        if step["type"] == OK:
            produced.offset, produced.node = step["offset"], step.get("node")
            produced.leader_epoch = -1 if step.get("leader_epoch") is None else step["leader_epoch"]
        if step["acks"] != 0:
            self.availability.add(step, produced.sent_us)

    def _read(self, tp: TopicPartition, partition: PartitionLedger, step: Operation) -> None:
        records = [Record(*record) for record in step["records"]]
        if step["f"] == READ_REPLICA:
            _extend(partition.replicas.setdefault(step["node"], LogRead()), records, step, partition.final.records)
            return
        self._check_response(tp, records, step)
        if step["f"] == FINAL_READ:
            _extend(partition.final, records, step, [])
            return
        self.consumed += len(records)
        consumer = step["workload"], step["process"]
        if step.get("reset_to") is not None and (last := partition.positions.pop(consumer, None)) is not None:
            partition.resets.append((last, step))
        for record in records:
            read = partition.positions[consumer] = Read(record, step["t_us"], step.get("node"))
            partition.reads.setdefault((record.offset, record.value), read)

    def _check_response(self, tp: TopicPartition, records: list[Record], step: Operation) -> None:
        """Without compaction and transactions, a log has no gaps."""
        node, high_watermark = step.get("node"), step.get("high_watermark")
        witness = {"t_us": step["t_us"], "node": node, "operation": step["id"]}
        expected = step["offset"]
        for offset, _, _ in records:
            self.order.checks += 1
            if offset != expected:
                seen = f"broker {node} returned offset {offset} where the consumer expected {expected}"
                self.order.violate(tp, offset, seen, expected=expected, **witness)
            expected = offset + 1
            if high_watermark is not None:
                self.high_watermark.checks += 1
                if offset >= high_watermark:
                    seen = f"broker {node} returned offset {offset} with the high watermark {high_watermark}"
                    self.high_watermark.violate(tp, offset, seen, high_watermark=high_watermark, **witness)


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
    log.complete, log.node, log.t_us = bool(step.get("last")), step.get("node"), step["t_us"]
    log.log_end = step.get("log_end") or 0
