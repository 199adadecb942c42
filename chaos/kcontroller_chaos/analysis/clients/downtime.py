"""When a fault kept a user's client from running. That time says nothing about the cluster or the client's recovery."""

from __future__ import annotations

from collections.abc import Collection

from kcontroller_chaos.analysis.faults import workload_faults
from kcontroller_chaos.analysis.intervals import ALWAYS, Span
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStarted
from pytest_kcontroller.model.workload_target import targets_of_copy

Sender = tuple[str, int]
"""The `workload` and `process` of an operation."""


def without_downtime(history: History, span: Span, senders: Collection[Sender]) -> list[Span]:
    """Returns the parts of `span` in which at least one of the senders had no fault on itself."""
    start_us, end_us = span
    faults = [fault for fault in workload_faults(history) if fault.asked_us < end_us and start_us < fault.to_us]
    if not faults or not senders:
        return [span]

    copies = {event["workload"]: event["arguments"].get("processes") for event in history.of(WorkloadStarted)}
    all_down = ALWAYS
    for workload, process in senders:
        targets = targets_of_copy(workload, process % (copies.get(workload) or 1))
        all_down = all_down.within([fault.possible for fault in faults if fault.target in targets])
    return list(ALWAYS.without(all_down.spans).within([span]).spans)
