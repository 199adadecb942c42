"""When a fault kept a user's client from sending. That time says nothing about the cluster.

After a restart, the downtime lasts until the new process prints its first send. The fault's healing does not show that
time: it precedes the client's start-up without `ready`, and may wait for the cluster with it.
"""

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from functools import lru_cache

from kcontroller_chaos.analysis.clients.records.calls import Call, calls
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.faults import FaultPeriod, workload_faults
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, merged
from kcontroller_chaos.history.operations import CLIENT_PRODUCE, WRITE
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.workload_target import targets_of_copy

Sender = tuple[str, int]
"""The `workload` and `process` of an operation."""


@dataclass(frozen=True, slots=True)
class FaultedCopy:
    workload: str
    number: int
    sends: Sequence[Call]
    faults: Sequence[FaultPeriod]
    downtime: Sequence[Span]
    """The last span ends at FOREVER if the copy sent nothing after a restart."""


@lru_cache(maxsize=1)
def faulted_copies(history: History) -> list[FaultedCopy]:
    """Returns the copies that sent something, and were the target of a fault."""
    if not workload_faults(history):
        return []
    commands = applications(history)
    by_copy = defaultdict[tuple[str, int], list[Call]](list)
    for send in calls(step for step in history.operations() if step["f"] in (CLIENT_PRODUCE, WRITE)):
        if send.workload in commands and not send.final:
            by_copy[send.workload, send.process % commands[send.workload].copies].append(send)

    copies = []
    for (workload, number), sends in by_copy.items():
        faults = [fault for fault in workload_faults(history) if fault.target in targets_of_copy(workload, number)]
        if faults:
            downtime = merged(_downtime(fault, sends) for fault in faults)
            copies.append(FaultedCopy(workload, number, sends, faults, downtime))
    return copies


def _downtime(fault: FaultPeriod, sends: Sequence[Call]) -> Span:
    exited_us = (fault.evidence or {}).get("exited_us")
    if exited_us is None:  # a pause
        return fault.possible
    later_us = [first_printed_us(send) for send in sends if send.start_us >= exited_us]
    return fault.asked_us, min(later_us, default=FOREVER)


def first_printed_us(send: Call) -> int:
    return send.end_us if send.implied else send.start_us


@lru_cache(maxsize=1)
def downtimes(history: History) -> dict[Sender, Sequence[Span]]:
    return {send.thread: copy.downtime for copy in faulted_copies(history) for send in copy.sends}


def without_downtime(history: History, span: Span, senders: Collection[Sender]) -> list[Span]:
    """Returns the parts of `span` in which at least one of the senders was not down."""
    if not senders:
        return [span]
    from_us, to_us = span
    all_down = ALWAYS
    for sender in senders:
        down = [(start, end) for start, end in downtimes(history).get(sender, ()) if start < to_us and from_us < end]
        if not down:
            return [span]
        all_down = all_down.within(down)
    return list(ALWAYS.without(all_down.spans).within([span]).spans)
