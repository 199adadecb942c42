"""Compares what clients wrote and read with the final logs, and attributes each difference to its cause."""

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass

from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.entries import (
    ACKS_ALL,
    MARKER_EPOCH,
    PartitionLedger,
    Produced,
    Read,
    Record,
    Sighting,
    describe_record,
)
from kcontroller_chaos.analysis.clients.records.ledger import Ledger
from kcontroller_chaos.analysis.clients.records.replicas import Replicas
from kcontroller_chaos.analysis.clients.records.tally import Tally
from kcontroller_chaos.analysis.clients.records.terms import UNEXPLAINED, Leadership, Term
from kcontroller_chaos.analysis.clients.records.values import quote_value
from kcontroller_chaos.history.operations import FAIL, OK, PROBE
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.history import HealthChecked, WorkloadStarted
from pytest_kcontroller.wire.errors import ErrorCode

TOPIC_DELETED = "the topic's deletion had begun"
_ACKS_HINT = '; if the producer has acks=1, add `"acks": 1` to its steps'
UNACKNOWLEDGED = "no record was acknowledged"
_UNRECORDED = "its records come from a client that is not recorded"
_UNPRINTED = "a `command` may have written records without printing a `produce` invoke"
_OF_HEALTH_CHECK = "a health check may have written records"
_TOMBSTONES = "a tombstone has no value that identifies it"
_RESENDING = "a producer is not idempotent and does not record `resends`"
_RETRYING = "a `command` may send a record twice, so only `max_records_duplicated` or `no_duplicates` rejects copies"


@dataclass(frozen=True, slots=True)
class Loss:
    """A record that a client had `seen`, and the term whose leader lacked it."""

    tp: TopicPartition
    seen: Sighting
    term: Term


class FinalLogs:
    """The checks that need a partition's final log or its leaders. Those of consumers' resets go to `ledger.order`."""

    def __init__(self, history: History, ledger: Ledger, causes: Causes, *, is_kafka: bool) -> None:
        self._has_commands = bool(ledger.applications)
        self._has_health_checks = bool(history.of(HealthChecked))
        self._workloads = {event["workload"] for event in history.of(WorkloadStarted)}
        self._order = ledger.order
        self._probed_topic = {
            event["workload"]: event["arguments"]["topic"]
            for event in history.of(WorkloadStarted)
            if event["name"] == PROBE and event["arguments"].get("other_topics")
        }
        """The own topic of each probe that also writes to other topics, where it records no operation."""

        self.survival = Tally()
        self.duplicates = Tally()
        self.values = Tally()
        self.origin = Tally()
        self.replicas = Replicas(causes)
        self.tallies = (self.survival, self.duplicates, self.values, self.origin, self.replicas.tally)

        self.lost = Counter[str]()
        """The acknowledged records that are gone, by cause."""
        self.losing: dict[str, None] = {}
        """Their partitions in order, or their topic if the partition is unknown."""
        self.rewritten = Counter[str]()
        """The records that are no longer where a consumer read them, by cause."""
        self.first_losses: dict[str, Loss] = {}
        """The earliest loss whose term is known, for the figures `records_lost` and `offsets_rewritten`."""
        self.duplicated = Counter[str]()
        """The extra copies of records, by topic."""
        self.first_duplicate = ""

        self.partitions: dict[TopicPartition, PartitionLedger] = {}
        """Those of the topics that were not deleted."""
        for tp in sorted(ledger.partitions):
            if tp.topic in causes.deleted_topics:
                for tally in self.tallies:
                    tally.skip(tp, TOPIC_DELETED)
            else:
                self.partitions[tp] = ledger.partitions[tp]
        self._check_partitions(ledger, causes, is_kafka=is_kafka)

    def _check_partitions(self, ledger: Ledger, causes: Causes, *, is_kafka: bool) -> None:
        written_topics = {tp.topic for tp, partition in self.partitions.items() if partition.produced}
        has_own_clients = self._has_commands or self._has_health_checks
        for tp, partition in self.partitions.items():
            may_expire = is_kafka and (has_own_clients or causes.settings.limits_retention(tp.topic))
            if why := _why_unreadable(tp, partition, may_expire=may_expire):
                for tally in self.tallies:
                    tally.doubt(why)
            elif partition.produced or partition.reads or partition.final.complete:  # otherwise it has no known record
                self._check(tp, ledger, causes, recorded=tp.topic in written_topics)
            elif self._has_commands and partition.final.error:  # it may have a record whose partition was not printed
                self.duplicates.doubt(f"the final read of {tp} failed")

    def _check(self, tp: TopicPartition, ledger: Ledger, causes: Causes, *, recorded: bool) -> None:
        partition = ledger.partitions[tp]
        leaders = causes.of(tp)
        log = partition.final_log()
        self._check_reads(tp, partition, leaders, log)
        self._check_resets(tp, partition, leaders)
        self.replicas.check(tp, partition)
        if why := ledger.misreported.get(tp.topic):
            for tally in (self.survival, self.duplicates, self.origin):
                tally.doubt(why)
            return

        siblings = {other: sibling for other, sibling in ledger.partitions.items() if other.topic == tp.topic}
        if recorded:
            may_have_unprinted = any(command.may_have_written(tp.topic) for command in ledger.applications.values())
            self._check_origin(tp, partition, siblings.values(), may_have_unprinted=may_have_unprinted)
        else:
            self.origin.skip(tp, _UNRECORDED)

        log = partition.committed_log()
        if log is None:
            for tally in self.tallies:
                tally.doubt(causes.why_unread(tp))
            return
        if next(partition.acknowledgements(), None) is None:
            self.survival.skip(tp, UNACKNOWLEDGED)

        topic_leaders: dict[int, Leadership] | None = None
        if self._has_commands and all(sibling.committed_log() is not None for sibling in siblings.values()):
            topic_leaders = {other.partition: causes.of(other) for other in siblings}
        self._check_acknowledged(tp, partition, leaders, log, topic_leaders)
        self._check_duplicates(tp, partition, leaders, log)

    def _check_acknowledged(
        self,
        tp: TopicPartition,
        partition: PartitionLedger,
        leaders: Leadership,
        log: list[Record],
        topic_leaders: dict[int, Leadership] | None,
    ) -> None:
        """Checks that the final log has each acknowledged record, at its offset.

        A command's record may be in any partition, so `topic_leaders` has the leaders of each, if all were read.
        """
        offsets = {record.value: record.offset for record in log}
        for value, produced in partition.produced.items():
            if produced.outcome != OK:
                continue
            is_lost = value not in offsets
            may_be_elsewhere = is_lost and produced.by_command and produced.invocations > 1
            if (produced.anywhere or may_be_elsewhere) and topic_leaders is None:
                self.survival.doubt(f"a final read of {tp.topic!r} is incomplete")
                continue

            self.survival.checks += 1
            self.values.checks += 1
            offset = produced.offset  # negative if the client did not report it
            found = _at(log, offset)
            is_in_place = found is not None and found.value == value
            if not is_lost and (offset < 0 or is_in_place):
                continue

            seen, cause = _explain_last_ack(produced, found, leaders, topic_leaders or {})
            if is_lost and cause != UNEXPLAINED:
                earlier = _unexplained_earlier_ack(produced, topic_leaders or {})
                if earlier is not None:
                    cause = UNEXPLAINED
                    seen = earlier
                    offset = -1
            if is_lost:
                self.lost[cause] += 1
                self.losing[tp.topic if produced.anywhere else str(tp)] = None
                if not produced.anywhere:
                    self._date_loss("records_lost", tp, leaders, seen, found)
            if cause != UNEXPLAINED:
                continue

            acks = seen.known_acks if produced.by_command else produced.acks
            what = f"{_describe_ack(produced, seen.node, value, offset, acks)}, but the final log"
            witness = {"value": value, "t_us": seen.t_us, "node": seen.node, "leader_epoch": seen.leader_epoch}
            if is_lost:
                if produced.anywhere:
                    what += " of every partition"
                has = describe_record(found) if offset >= 0 else "lacks it"
                hint = _forbidden(leaders, seen) or (_ACKS_HINT if acks is None else "")
                self.survival.violate(tp, offset, f"{what} {has}{hint}", acks=acks, **witness)
            else:
                self.values.violate(tp, offset, f"{what} has it at offset {offsets[value]}", **witness)

    def _check_reads(
        self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership, log: list[Record] | None
    ) -> None:
        """Compares each read with the final log or, without one, with the read from the latest leader."""
        latest: dict[int, Record] = {}
        if log is None:
            reads = sorted(partition.reads.values(), key=lambda read: leaders.epoch_at(partition.sighting(read)))
            latest = {read.record.offset: read.record for read in reads}
        for read in partition.reads.values():
            self.values.checks += 1
            offset, _, value = read.record
            found = latest[offset] if log is None else _at(log, offset)
            if found is not None and found.value == value:
                continue
            cause = leaders.explain(partition.sighting(read), None if found is None else found.leader_epoch)
            self.rewritten[cause] += 1
            self._date_loss("offsets_rewritten", tp, leaders, partition.sighting(read), found)
            if cause == UNEXPLAINED:
                other = "another read" if log is None else "the final log"
                returned = f"broker {read.node} returned {quote_value(value)} at offset {offset}"
                seen = f"{returned}, but {other} {describe_record(found)}"
                self.values.violate(tp, offset, seen, value=value, found=found and found.value, **_where(read))

    def _date_loss(
        self, figure: str, tp: TopicPartition, leaders: Leadership, seen: Sighting, found: Record | None
    ) -> None:
        _, term = leaders.trace(seen, None if found is None else found.leader_epoch)
        first = self.first_losses.get(figure)
        if term is not None and (first is None or term.t_us < first.term.t_us):
            self.first_losses[figure] = Loss(tp, seen, term)

    def _check_resets(self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership) -> None:
        for last, step in partition.resets:
            self._order.checks += 1
            offset = last.record.offset
            reset_to = step["reset_to"]
            first = partition.reads[offset, last.record.value]
            if reset_to <= offset and leaders.explain(partition.sighting(first)) == UNEXPLAINED:
                seen = f"a consumer had read offset {offset}, and then found the log truncated to {reset_to}"
                witness = {"t_us": step["t_us"], "node": step.get("node"), "operation": step["id"]}
                self._order.violate(tp, offset, seen, reset_to=reset_to, **witness)

    def _check_duplicates(
        self, tp: TopicPartition, partition: PartitionLedger, leaders: Leadership, log: list[Record]
    ) -> None:
        """Checks that no record has more copies than its sends allow.

        It uses the final log alone: after a truncation, a retry may rightly give a record a second offset.
        """
        copies: dict[str, list[Record]] = {}
        for record in log:
            if record.value is not None and record.value in partition.produced:
                copies.setdefault(record.value, []).append(record)
        for record in log:
            if record.value in partition.stray_values:
                self._count_copies(tp, record, 1, "in another partition")

        skipped: set[str] = set()
        for value, records in copies.items():
            produced = partition.produced[value]
            first = records[0]
            last = records[-1]
            if len(records) > 1:
                self._count_copies(tp, last, len(records) - 1, f"at offset {first.offset}")
            if not produced.idempotent and produced.resends is None:
                if produced.outcome == OK or len(records) > 1:
                    skipped.add(_RETRYING if produced.by_command else _RESENDING)
                continue
            self.duplicates.checks += 1
            # A follower that diverged keeps a copy that its leader has lost, so the leader cannot recognise the retry.
            deduplicated = produced.idempotent and not leaders.may_differ(first, first)
            allowed_copies = 1 if deduplicated else produced.max_copies
            if len(records) > allowed_copies:
                times = "once" if produced.max_copies == 1 else f"{produced.max_copies} times"
                source = "from an idempotent producer" if produced.idempotent else f"was sent {times}, but"
                offsets = f"{', '.join(str(record.offset) for record in records[:-1])} and {last.offset}"
                seen = f"{quote_value(value)} {source} is at the offsets {offsets}"
                self.duplicates.violate(
                    tp, last.offset, seen, value=value, first_offset=first.offset, t_us=produced.t_us
                )
        for why in sorted(skipped):
            self.duplicates.skip(tp, why)

    def _count_copies(self, tp: TopicPartition, copy: Record, copies: int, original: str) -> None:
        self.duplicated[tp.topic] += copies
        if not self.first_duplicate:
            self.first_duplicate = f"{quote_value(copy.value)} is at {tp} offset {copy.offset}, and also {original}"

    def _check_origin(
        self,
        tp: TopicPartition,
        partition: PartitionLedger,
        siblings: Collection[PartitionLedger],
        *,
        may_have_unprinted: bool,
    ) -> None:
        """Checks that every value that was read had been sent. `siblings` has all partitions of the topic."""
        final = partition.final
        reads = {(record.offset, record.value): Read(record, final.t_us, final.node) for record in final.records}
        reads |= partition.reads

        skipped: set[str] = set()
        for (offset, value), read in reads.items():
            if read.record.leader_epoch == MARKER_EPOCH or offset in partition.uncommitted:
                continue
            if value is None and self._has_commands:
                skipped.add(_TOMBSTONES)
                continue
            was_sent = any(value in sibling.produced for sibling in siblings)
            if may_have_unprinted and not was_sent:
                skipped.add(_UNPRINTED)
                continue
            workload, _, _ = (value or "").partition("/")
            if self._has_health_checks and not was_sent and workload not in self._workloads:
                skipped.add(_OF_HEALTH_CHECK)
                continue
            probed_topic = self._probed_topic.get(workload)
            if probed_topic and probed_topic != tp.topic:  # a probe records only the writes to its own topic
                continue

            self.origin.checks += 1
            produced = None if value is None else partition.produced.get(value)
            if value not in partition.stray_values and (produced is None or produced.outcome == FAIL):
                why = "was never produced to this partition" if produced is None else "was reported as not written"
                if produced is not None and produced.by_command:
                    why += "; after a timeout, print `info` instead of `fail`"
                seen = f"offset {offset} has {quote_value(value)}, which {why}"
                self.origin.violate(tp, offset, seen, value=value, **_where(read))
        for why in sorted(skipped):
            self.origin.skip(tp, why)


def _why_unreadable(tp: TopicPartition, partition: PartitionLedger, *, may_expire: bool) -> str:
    """Returns why a correct broker need not have every offset of the partition, if a read shows that it has not."""
    if partition.has_gaps:
        return f"{tp} has offsets without a record, as after compaction, so its log cannot be compared"
    errors = (read.error for read in (partition.final, *partition.replicas.values()))
    if may_expire and ErrorCode.OFFSET_OUT_OF_RANGE.name in errors:
        return f"retention or DeleteRecords has removed the first records of {tp}"
    return ""


def _explain_last_ack(
    produced: Produced, found: Record | None, leaders: Leadership, topic_leaders: dict[int, Leadership]
) -> tuple[Sighting, str]:
    """Returns the record's last acknowledgement, and why the log may have `found` in its place."""
    ack = produced.acknowledgement
    if produced.anywhere:  # this partition's leader need not have sent it
        return ack, _explain(ack, None, topic_leaders)
    if produced.by_command:
        ack = leaders.locate(ack)
    if leaders.had_to_reject(ack):
        return ack, UNEXPLAINED
    replaced_in = None if found is None else found.leader_epoch
    return ack, leaders.explain(ack, replaced_in)


def _unexplained_earlier_ack(produced: Produced, topic_leaders: dict[int, Leadership]) -> Sighting | None:
    """Returns the first acknowledgement before the last whose loss has no cause, or None.

    If a command's record was acknowledged several times, the loss of each copy needs a cause.
    """
    for ack, partition in produced.oks[:-1]:
        if _explain(ack, partition, topic_leaders) == UNEXPLAINED:
            return ack
    return None


def _explain(ack: Sighting, partition: int | None, topic_leaders: dict[int, Leadership]) -> str:
    """Returns why a command's record may be lost: in its partition or, if that is not known, in any."""
    for number, leaders in topic_leaders.items():
        if partition in (None, number):
            located = leaders.locate(ack)
            if ack.is_explicit and leaders.had_to_reject(located):
                continue
            cause = leaders.explain(located)
            if cause != UNEXPLAINED:
                return cause
    return UNEXPLAINED


def _describe_ack(produced: Produced, node: int | None, value: str, offset: int, acks: int | None) -> str:
    """Only the client knows whether a broker really acknowledged a command's record."""
    broker = "a broker" if node is None else f"broker {node}"
    if produced.by_command:
        broker = f"the client reported that {broker}"
    place = f" at offset {offset}" if offset >= 0 else ""
    what = f"{broker} acknowledged {quote_value(value)}{place}"
    if acks is None:
        return what
    setting = "all" if acks == ACKS_ALL else acks
    return f"{what} (the producer has acks={setting})" if produced.by_command else f"{what} with acks={setting}"


def _forbidden(leaders: Leadership, seen: Sighting) -> str:
    """Names the likely reason for an unexplained loss, if there is one."""
    if leaders.had_to_reject(leaders.locate(seen) if seen.is_explicit else seen):
        return "; the broker had to reject it, because the ISR was below min.insync.replicas"
    if (term := leaders.forbidden_election(seen)) is None:
        return ""
    election = f"the unclean election of broker {term.leader} in leader epoch {term.leader_epoch}"
    return f"; neither the config nor a request allowed {election}"


def _at(log: list[Record], offset: int) -> Record | None:
    return log[offset] if 0 <= offset < len(log) else None


def _where(read: Read) -> dict[str, int | None]:
    return {"t_us": read.t_us, "node": read.node, "leader_epoch": read.record.leader_epoch}
