"""Collects what clients wrote to and read from each partition, in one pass over the operations.

It keeps one entry per record, however many consumers and replicas returned that record.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from kcontroller_chaos.analysis.clients.records.availability import Availability
from kcontroller_chaos.analysis.clients.records.commands import Application
from kcontroller_chaos.analysis.clients.records.entries import (
    ACKS_ALL,
    MARKER_EPOCH,
    LogRead,
    PartitionLedger,
    Produced,
    Read,
    Record,
)
from kcontroller_chaos.analysis.clients.records.tally import Tally
from kcontroller_chaos.analysis.clients.records.values import describe_misprint, is_misprinted
from kcontroller_chaos.history.operations import (
    CATCH_UP,
    CLIENT_PRODUCE,
    CONSUME,
    FAIL,
    FINAL_READ,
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

_OF_PARTITIONS = (PRODUCE, CONSUME, FINAL_READ, READ_REPLICA)
RECORD_OPERATIONS = (*_OF_PARTITIONS, CLIENT_PRODUCE, CATCH_UP, TOPIC_READ)
COMPACTION = "compaction"
"""A reason why a correct log may have offsets without a record: the broker removed them."""
TRANSACTIONS = "transactions"
"""The other reason: the markers of transactions have those offsets."""
_RACING_COMMIT = "records that Kafka may have committed while it built their response"


class Ledger:
    """The partitions' entries, and the results of the checks that need only one response."""

    def __init__(
        self,
        steps: Iterable[Operation],
        applications: Mapping[str, Application],
        gaps_by: Callable[[str], str | None],
        *,
        is_kafka: bool = False,
        has_exact_values: bool = True,
    ) -> None:
        self.has_exact_values = has_exact_values
        self.applications = applications
        self._gaps_by = gaps_by
        self._is_kafka = is_kafka
        self._ahead: dict[tuple[TopicPartition, str, int], Operation] = {}
        """Each consumer's last response, if Kafka returned records beyond its high watermark in it."""
        self.misreported: dict[str, str] = {}
        """Why a topic's records cannot be compared with the values that a command printed for them."""
        self._acknowledged = defaultdict[str, dict[str, set[str | None]]](dict)
        """The values that commands printed as acknowledged, by topic and workload."""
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
                self._add_command_send(step)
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

    def _add_command_send(self, step: Operation) -> None:
        """Adds a step of a command's send to its message.

        All sends of a value are one message, which has failed only if each send has. A tombstone is no message.
        """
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
                self._acknowledged[step["topic"]].setdefault(step["workload"], set()).add(value)
        if step.get("implied"):
            self.availability.add_result(step, invoked_us)
        else:
            self.availability.add(step, invoked_us, by_command=True)

    def _place(self, topic: str) -> None:
        """Gives each record of a command to the partition that acknowledged it, or else to one that has it."""
        partitions = {tp.partition: partition for tp, partition in sorted(self.partitions.items()) if tp.topic == topic}
        values = {number: partition.values_read() - {None} for number, partition in partitions.items()}
        committed = {number: partition.committed_values() for number, partition in partitions.items()}
        records = self._command_records[topic]

        for value, (reported, reported_home) in records.items():
            produced, home = _with_built_in(value, reported, reported_home, partitions)
            found_in = [number for number in partitions if value in committed[number]]
            if found_in and home not in found_in and produced.invocations > 1:  # an earlier attempt has survived
                home = None
                produced.offset = -1
            found_in += [number for number in partitions if value in values[number]]

            produced.anywhere = home is None and not found_in
            if home is None:
                home = found_in[0] if found_in else min(partitions, default=0)
            self.partitions[TopicPartition(topic, home)].produced[value] = produced
            for number in found_in:
                if number != home:
                    partitions[number].stray_values.add(value)

        stored: set[str | None] = set()
        unclaimed: set[str | None] = set()
        for number, partition in partitions.items():
            stored |= values[number]
            unclaimed |= values[number] - partition.produced.keys() - partition.stray_values
        self._note_misprint(topic, stored, unclaimed)

    def _note_misprint(self, topic: str, stored: set[str | None], unclaimed: set[str | None]) -> None:
        acknowledged = self._acknowledged[topic]
        if not self.has_exact_values and any(printed & stored for printed in acknowledged.values()):
            return
        for workload, printed in acknowledged.items():
            if is_misprinted(printed, stored, unclaimed):
                self.misreported.setdefault(topic, describe_misprint(f"the producer {workload}", topic))

    def _produce(self, partition: PartitionLedger, step: Operation) -> None:
        produced = partition.produced.setdefault(
            step["value"], Produced(step["t_us"], step["acks"], step["idempotent"])
        )
        produced.outcome = step["type"]
        produced.t_us = step["t_us"]
        produced.error = step.get("error")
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
        """Checks the offsets and the high watermark of a fetch response.

        Without compaction and transactions, a log has no gaps.
        """
        node = step.get("node")
        high_watermark = step.get("high_watermark")
        witness = {"t_us": step["t_us"], "node": node, "operation": step["id"]}
        expected = step["offset"]
        for offset, _, _ in records:
            self.order.checks += 1
            gap_cause = self._gaps_by(tp.topic) if offset > expected else None
            if gap_cause == COMPACTION:
                self.partitions[tp].has_gaps = True
            elif offset != expected and gap_cause is None:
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
        """Checks that the response has only records below the high watermark.

        Kafka's high watermark can be older than the records, so there the next response must confirm it.
        """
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
    """Adds a chunk of records to the log. Records that equal those in `known` are shared with it."""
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
