"""Runs the checks of a data workload once, and sums them up for the record invariants and figures.

The result is the key `records` of verdicts.json.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from functools import cache, lru_cache
from typing import NotRequired, TypedDict, cast

from kcontroller_chaos.analysis.clients.applications.consumer_figures import consumer_counts, first_reprocessed
from kcontroller_chaos.analysis.clients.applications.consumer_verdicts import consumer_verdicts
from kcontroller_chaos.analysis.clients.applications.writes_at_faults import writes_at_faults
from kcontroller_chaos.analysis.clients.records.causes import Causes
from kcontroller_chaos.analysis.clients.records.commands import Application, applications, missing_feature
from kcontroller_chaos.analysis.clients.records.completed import Completed
from kcontroller_chaos.analysis.clients.records.entries import (
    Produced,
)
from kcontroller_chaos.analysis.clients.records.fault_effects import client_effects
from kcontroller_chaos.analysis.clients.records.final_logs import TOPIC_DELETED, UNACKNOWLEDGED, FinalLogs
from kcontroller_chaos.analysis.clients.records.ledger import COMPACTION, RECORD_OPERATIONS, TRANSACTIONS, Ledger
from kcontroller_chaos.analysis.clients.records.outages import PartitionOutages
from kcontroller_chaos.analysis.clients.records.relayed_acks import operations_with_acks
from kcontroller_chaos.analysis.clients.records.settings import Settings
from kcontroller_chaos.analysis.clients.records.stuck import producer_outages
from kcontroller_chaos.analysis.clients.records.tally import Tally
from kcontroller_chaos.analysis.clients.records.timeouts import stored_after_timeout
from kcontroller_chaos.analysis.clients.records.values import EXACT_SCHEMA
from kcontroller_chaos.analysis.faults import applied_faults, workload_faults
from kcontroller_chaos.analysis.health.exits import SIGKILLED
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.history.operations import FAIL, OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import FaultSkipped, HealthChecked, ProduceDisturbed, RequestDisturbed
from pytest_kcontroller.model.workload_target import is_workload_target
from pytest_kcontroller.utils.wording import abridge, pluralize


class RecordCounts(TypedDict):
    """`records` in verdicts.json. Most of the counts that can be None are figures (docs/4-internals/formats.md)."""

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
    diverged_by_cause: NotRequired[dict[str, int]]
    """The records of followers that differ from the leader's after an allowed loss."""
    duplicates: int | None
    skipped: NotRequired[int | None]
    reprocessed: NotRequired[int | None]
    abandoned: NotRequired[int]
    """The values whose last send by a `command` ended in an error, and that were never acknowledged."""
    expected: NotRequired[int]
    expected_lost: NotRequired[int | None]
    """How often a message of `expect` is missing from its topic."""
    consumer_recoveries_s: NotRequired[dict[str, float | None]]
    """For each fault, the time from its healing until all consumers had worked again. None if one never did."""
    consumer_recovery_s: NotRequired[float | None]
    consumer_lag: NotRequired[int | None]
    rebalances: NotRequired[int | None]
    commits_rewound: NotRequired[int | None]
    aborted_inputs_handled: NotRequired[int | None]
    isr_shrinks: int
    """The removals by leaders. Those by the controller do not count."""
    client_unavailable_s: float | None


def has_records(history: History) -> bool:
    """Whether the run had a data workload."""
    return any(step["f"] in RECORD_OPERATIONS for step in history.operations())


@lru_cache(maxsize=1)  # the invariants, the figures and the timeline all use the same history
def analyse(history: History) -> Analysis:
    return Analysis(history)


def _command_notes(history: History, commands: Mapping[str, Application]) -> list[str]:
    if not any(command.expect for command in commands.values()):
        return []
    from kcontroller_chaos.analysis.clients.applications.arrivals import (
        arrivals,  # most campaigns do not need the checker
    )

    return arrivals(history).notes


def _restart_notes(history: History) -> Iterator[str]:
    skipped = Counter(event["why"] for event in history.of(FaultSkipped) if is_workload_target(event["target"]))
    for why, count in skipped.items():
        yield f"skipped {pluralize(count, 'fault')} on a workload: {why}"
    for fault in workload_faults(history):
        if fault.kind == "graceful_stop" and SIGKILLED in (fault.evidence or {}).get("statuses", ()):
            yield f"{fault.name} ended {fault.target} with SIGKILL; if it needs longer to exit, increase `stop_s`"


class Analysis:
    """A tally for each record invariant, the counts, and the clients' timeline. It keeps no records."""

    def __init__(self, history: History) -> None:
        commands = applications(history)
        is_kafka = history.on_kafka  # built-in nodes keep every offset

        @cache
        def gaps_by(topic: str) -> str | None:
            if is_kafka and Settings(history).may_compact(topic):
                return COMPACTION
            return TRANSACTIONS if is_kafka and (commands or history.of(HealthChecked)) else None

        self.completed = Completed()
        steps = self.completed.counting(operations_with_acks(history))
        ledger = Ledger(steps, commands, gaps_by, is_kafka=is_kafka, has_exact_values=history.schema >= EXACT_SCHEMA)
        causes = Causes(history, ledger.partitions)
        self._idle = not ledger.partitions
        self._missing_feature = missing_feature(history) if commands else ""

        logs = FinalLogs(history, ledger, causes, is_kafka=is_kafka)
        self.order = ledger.order
        self.high_watermark = ledger.high_watermark
        self.survival = logs.survival
        self.duplicates = logs.duplicates
        self.values = logs.values
        self.origin = logs.origin
        self.replicas = logs.replicas.tally
        self.first_losses = logs.first_losses
        self.losing = logs.losing
        self._of_final_logs = logs.tallies

        self.clients = ledger.availability.spans(history)
        results = ledger.availability.results
        has_effects = results or history.of(ProduceDisturbed, RequestDisturbed)
        self.client_effects = client_effects(history, results) if has_effects else None
        self._unobserved = [
            str(period.fault)
            for period in applied_faults(history)
            if ledger.availability.missed(period.applied_us, period.to_us)
        ]
        self.hidden_faults = ledger.availability.hidden_faults(history)
        produced = [message for partition in logs.partitions.values() for message in partition.produced.values()]
        self.counts = self._count(history, ledger, causes, logs, produced)
        self.examples = {"duplicates": logs.first_duplicate, "reprocessed": ""}
        """For these counts, a description of one record."""
        self._add_command_counts(history, commands, produced)
        if any(command.expect for command in commands.values()):
            self._add_expected_counts(history, commands, logs.duplicated)
        sends = ledger.availability.sends
        is_unsupported = self._missing_feature and not self.counts["acknowledged"]
        self.outages = PartitionOutages(history, sends) if sends and not is_unsupported else None
        self.stored_after_timeout = {
            str(tp): stored_after_timeout(history, partition) for tp, partition in logs.partitions.items()
        }
        """For each partition: the sends that timed out, although the final log has their records."""
        self.writes_at_faults = writes_at_faults(history, logs.partitions, causes) if commands else {}
        self._command_notes = [*_command_notes(history, commands), *_restart_notes(history)]

    @property
    def notes(self) -> list[str]:
        """Names what the record invariants and figures do not cover."""
        skipped = {why: partitions for tally in self._of_final_logs for why, partitions in tally.skipped.items()}
        notes = [f"the records of {abridge(tps)} were not fully checked: {why}" for why, tps in skipped.items()]
        if excused := self.replicas.excused:
            notes.append(f"replicas differ after an allowed loss of data: {abridge(excused, '; ')}")
        if self._unobserved:
            notes.append(f"no producer sent a record during {abridge(list(dict.fromkeys(self._unobserved)))}")
        return notes + self._command_notes

    def verdict(self, tally: Tally, idle: str = "") -> Verdict:
        """Returns the verdict for one of the tallies. Without an acknowledgement, only a violation is conclusive."""
        if self._idle:
            return Verdict.of(0, "the run has no data workload")
        if tally.first is None and not self.counts["acknowledged"]:
            kept = " in a topic that was not deleted" if TOPIC_DELETED in self.survival.skipped else ""
            rejection = f"; {self._missing_feature}" if self._missing_feature else ""
            return Verdict.unknown(f"{UNACKNOWLEDGED}{kept}{rejection}")
        return tally.verdict(idle)

    def _count(
        self, history: History, ledger: Ledger, causes: Causes, logs: FinalLogs, produced: list[Produced]
    ) -> RecordCounts:
        """Returns the run's counts of records. A count is None if the run could not measure it."""
        outcomes = Counter(message.outcome for message in produced)
        measured = outcomes[OK] > 0 and not self.survival.undecided
        has_reads = any(partition.reads for partition in logs.partitions.values())

        faults = [*applied_faults(history), *workload_faults(history)]
        during_faults = 0
        for message in produced:
            if message.outcome == OK and any(fault.applied_us <= message.t_us < fault.end_us for fault in faults):
                during_faults += 1

        unavailable_s = ledger.availability.unavailable_s(history, producer_outages(history))
        if self._unobserved and not unavailable_s:  # an outage would have gone unnoticed
            unavailable_s = None
        if self._missing_feature and not outcomes[OK]:
            unavailable_s = None

        return RecordCounts(
            produced=len(produced),
            acknowledged=outcomes[OK],
            failed=outcomes[FAIL],
            unknown=len(produced) - outcomes[OK] - outcomes[FAIL],
            acknowledged_during_faults=during_faults,
            consumed=ledger.consumed,
            lost=logs.lost.total() if measured else None,
            lost_by_cause=dict(sorted(logs.lost.items())),
            rewritten=logs.rewritten.total() if measured and has_reads else None,
            rewritten_by_cause=dict(sorted(logs.rewritten.items())),
            diverged_by_cause=dict(logs.replicas.diverged),
            duplicates=logs.duplicated.total() if produced and not self.duplicates.undecided else None,
            isr_shrinks=causes.isr_shrinks,
            client_unavailable_s=unavailable_s,
        )

    def _add_command_counts(
        self, history: History, commands: Mapping[str, Application], produced: list[Produced]
    ) -> None:
        if any(command.input_topics for command in commands.values()):
            run = consumer_verdicts(history)
            self.counts.update(cast("RecordCounts", consumer_counts(run)))
            self.examples["reprocessed"] = first_reprocessed(run)
        if abandoned := sum(message.abandoned for message in produced):
            self.counts["abandoned"] = abandoned

    def _add_expected_counts(
        self, history: History, commands: Mapping[str, Application], duplicated: Counter[str]
    ) -> None:
        """`duplicated` has the copies of the records that steps reported, which may be the same ones."""
        from kcontroller_chaos.analysis.clients.applications.arrivals import (
            arrivals,  # most campaigns do not need the checker
        )

        result = arrivals(history)
        self.counts["expected"] = result.expected
        self.counts["expected_lost"] = result.lost
        copies = (duplicated | result.duplicated).total()
        is_counted = all(topic in result.duplicated for command in commands.values() for topic in command.outputs)
        is_known = copies or (is_counted and not self.duplicates.undecided)
        self.counts["duplicates"] = copies if is_known else None
        self.examples["duplicates"] = result.first_duplicate or self.examples["duplicates"]
