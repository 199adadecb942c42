"""Measures the two kinds of run: a Kafka cluster, and a user's program (`[system]`)."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from kcontroller_chaos.analysis.clients.analysis import RecordCounts, analyse, has_records
from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.analysis.clients.records.fault_effects import ClientEffect, WriteResult, client_effects
from kcontroller_chaos.analysis.clients.records.outages import PartitionOutages
from kcontroller_chaos.analysis.ownership.failovers import Failover
from kcontroller_chaos.evaluation.cluster_states import fault_states
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.documents import Election, FinalBroker, Recovery, Respawn, Verdicts
from kcontroller_chaos.evaluation.figures import Figures, declared_figures, figures, record_figures, unmeasured
from kcontroller_chaos.evaluation.final_balance import final_brokers
from kcontroller_chaos.evaluation.notes import overrun_notes
from kcontroller_chaos.evaluation.program_figures import (
    failover_figures,
    leader_failovers,
    respawn_figures,
    write_figures,
)
from kcontroller_chaos.evaluation.recovery import FaultKey, FaultRecord, recoveries
from kcontroller_chaos.evaluation.respawns import respawns
from kcontroller_chaos.history.operations import COMMAND, OK, STOPPED
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import RequestDisturbed, RunStarted, WorkloadStarted


@dataclass(frozen=True, slots=True, kw_only=True)
class MeasuredRun:
    """What a run measured. The lists that only the other kind of run has are empty."""

    program: bool
    figures: Figures
    records: RecordCounts | None
    states: Mapping[FaultKey, list[str]]
    respawns: list[Respawn]
    outages: PartitionOutages | None = None
    client_effects: list[ClientEffect] | None = None
    recovery: list[Recovery] = field(default_factory=list)
    brokers: list[FinalBroker] = field(default_factory=list)
    failovers: list[Failover] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def add_optional_keys(self, verdicts: Verdicts) -> None:
        """Adds the keys of verdicts.json that only some runs have."""
        if self.records is not None:
            verdicts["records"] = self.records
        if self.outages is not None:
            verdicts["outages"] = self.outages.summary()
        if self.client_effects is not None:
            verdicts["client_effects"] = self.client_effects
        if self.program:
            verdicts["failovers"] = self.failovers
            verdicts["respawns"] = self.respawns


def measure_cluster(
    history: History, faults: Sequence[FaultRecord], elected: Sequence[Election], *, converged: bool
) -> MeasuredRun:
    recovery = recoveries(history, faults, elected, converged=converged)
    records = _record_counts(history)
    outages = None if records is None else analyse(history).outages

    values = figures(history, recovery)
    values |= declared_figures(history, program=False)
    values |= _client_figures(history, records)
    values |= respawn_figures(history, (), nodes_respawn=False)
    if outages is not None:
        values["longest_outage_s"] = outages.longest_s

    return MeasuredRun(
        program=False,
        figures=values,
        records=records,
        states=fault_states(history, faults, elected, program=False),
        respawns=respawns(history, {}),
        outages=outages,
        client_effects=_client_effects(history, records),
        recovery=recovery,
        brokers=list(final_brokers(history)),
    )


def measure_program(
    history: History, faults: Sequence[FaultRecord], run: Mapping[str, Any], plan: Plan | None
) -> MeasuredRun:
    """The harness cannot tell when a user's program has recovered, so the run has failovers instead of recoveries."""
    failovers = leader_failovers(history, run) if history.log_error is None else []
    respawned = respawns(history, run["system"])
    records = _record_counts(history)

    values = unmeasured()
    values |= declared_figures(history, program=True)
    values |= _client_figures(history, records)
    values |= failover_figures(failovers)
    if history.of(RunStarted):
        values |= respawn_figures(history, respawned, nodes_respawn=bool(run["system"].get("respawn")))

    return MeasuredRun(
        program=True,
        figures=values,
        records=records,
        states=fault_states(history, faults, elected=(), program=True),
        respawns=respawned,
        failovers=failovers,
        client_effects=_client_effects(history, records),
        notes=[] if plan is None else overrun_notes(history, plan),
    )


def _record_counts(history: History) -> RecordCounts | None:
    return analyse(history).counts if history.log_error is None and has_records(history) else None


def _client_effects(history: History, records: RecordCounts | None) -> list[ClientEffect] | None:
    if records is not None:
        return analyse(history).client_effects
    writes = [write for write in write_analysis(history).writes if write.error != STOPPED]
    results = [
        WriteResult(write.start_us, write.end_us, None if write.outcome == OK else write.error, not write.implied)
        for write in writes
    ]
    return client_effects(history, results) if results or history.of(RequestDisturbed) else None


def _client_figures(history: History, records: RecordCounts | None) -> Figures:
    if records is None:
        return write_figures(history)
    # `write_figures` reads all operations again, so a run with records calls it only if a user's client ran too.
    if any(event["name"] == COMMAND for event in history.of(WorkloadStarted)):
        return write_figures(history) | record_figures(records)
    return record_figures(records)
