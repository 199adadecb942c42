"""The notes of a verdict on links, clock steps and faults. No verdict depends on them."""

from collections.abc import Sequence

from kcontroller_chaos.analysis.faults import applied_faults
from kcontroller_chaos.effects import LinkCut
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.znode_invariants.failover import FailoverWithin
from kcontroller_chaos.znode_invariants.persistence import EphemeralBackWithin
from pytest_kcontroller.model.history import ClockStepped, LinkNote, RunTiming
from pytest_kcontroller.model.history.engine import describe_clock_step
from pytest_kcontroller.utils.wording import inflect

_OVERRUN_MARGIN_US = 1_000_000
"""A cut gets a note if it lasted this much longer than twice its planned duration."""


def link_notes(history: History) -> list[str]:
    """Returns each note on links once, with the faults that it concerns."""
    faults_by_note: dict[str, list[str]] = {}
    for event in history.of(LinkNote):
        faults = faults_by_note.setdefault(event["why"], [])
        if event["fault"] not in faults:
            faults.append(event["fault"])
    return [f"{inflect(len(faults), 'fault')} {', '.join(faults)}: {note}" for note, faults in faults_by_note.items()]


def clock_notes(history: History) -> list[str]:
    return [
        f"{describe_clock_step(event['step_us'])}, {event['since_us'] / 1e6:.3f} to "
        f"{event['until_us'] / 1e6:.3f} s into the run; no verdict or duration depends on it"
        for event in history.of(ClockStepped)
    ]


def suspension_notes(history: History, invariants: Sequence[Invariant]) -> list[str]:
    """Names the checks that each fault without declared effects has suspended."""
    names = {invariant.name for invariant in invariants if isinstance(invariant, FailoverWithin | EphemeralBackWithin)}
    if history.of(RunTiming):  # otherwise the timed invariants did not run
        names |= {invariant.name for invariant in invariants if invariant.timed}
    if not names:
        return []

    kinds = dict.fromkeys(fault.kind for fault in applied_faults(history) if not fault.declared)
    return [
        f"the fault {kind} declares no effects, so it suspended {', '.join(sorted(names))} while it lasted; "
        "define its `declared_effects` to keep them running"
        for kind in kinds
    ]


def overrun_notes(history: History, plan: Plan) -> list[str]:
    """Names the cuts that lasted much longer than planned. A service may rightly react to the longer one."""
    notes = []
    for fault in applied_faults(history):
        planned_us = plan.durations_us.get(fault.fault or "")
        if not fault.has(LinkCut) or planned_us is None or fault.evidence is None:
            continue
        if fault.to_us - fault.applied_us > 2 * planned_us + _OVERRUN_MARGIN_US:
            notes.append(
                f"{fault} lasted longer than its `duration_s` of {planned_us / 1e6:g} s, because it was observed late"
            )
    return notes
