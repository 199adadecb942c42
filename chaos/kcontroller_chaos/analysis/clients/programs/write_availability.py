"""Measures for how long no node acknowledged the `write` operations of a service's clients.

A client may try every node, and replicas refuse writes. So between two acknowledgements, only the attempts on the two
acknowledging nodes show that a client was waiting. An attempt without a `node` always counts.

An outage is invisible while no client tries to write. The measurement is incomplete if such a silence lasted more than
2 s and contained a whole fault, or if it covered more than 2 s of a fault and more than twice the usual silence.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from statistics import median

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.clients.programs.writes import write_analysis
from kcontroller_chaos.analysis.clients.records.availability import ClientSpan, client_spans
from kcontroller_chaos.analysis.clients.records.calls import Call
from kcontroller_chaos.analysis.clients.records.downtime import Sender, downtimes, without_downtime
from kcontroller_chaos.analysis.clients.records.stuck import last_outage, producer_outages, silent_restarts
from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, seconds
from kcontroller_chaos.analysis.tolerances import CLIENT_IDLE_INTERVALS, MAX_SILENCE_US, SLOW_ACK_US
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStarted, WorkloadStopping
from pytest_kcontroller.utils.wording import abridge


@dataclass(frozen=True, slots=True)
class WriteAvailability:
    unavailable_s: float
    clients: list[ClientSpan]
    unobserved: str = ""
    """Describes a fault that no client observed. If there is one, `unavailable_s` is only a lower bound."""
    stuck: str = ""
    """Says that the clients did not recover from their last outage, if so."""


def write_availability(history: History) -> WriteAvailability | None:
    """Returns how long the clients waited for their writes, or None if the run has no `write` operation."""
    attempts = write_analysis(history).writes
    if not attempts:
        return None
    acks = write_analysis(history).acknowledged
    acks_us = [ack.end_us for ack in acks]
    # Gap n is the time before acknowledgement n. The last gap ends with the last step, or with the last outage.
    ends_us = [*acks_us, max(attempt.end_us for attempt in attempts)]
    waits_from_us = list(ends_us)
    senders: list[set[Sender]] = [set() for _ in ends_us]
    errors_us: list[int] = []

    for attempt in attempts:
        first_gap = bisect_right(acks_us, attempt.start_us)
        last_gap = bisect_left(acks_us, attempt.end_us)
        for gap in range(first_gap, last_gap + 1):
            if _shows_waiting(attempt, acks, gap):
                senders[gap].add((attempt.workload, attempt.process))
                gap_start_us = acks_us[gap - 1] if gap else 0
                waits_from_us[gap] = min(waits_from_us[gap], max(attempt.start_us, gap_start_us))
        if attempt.outcome != OK and _shows_waiting(attempt, acks, last_gap):
            errors_us.append(attempt.end_us)

    waiting = [attempt for attempt in attempts if attempt.outcome == OK or _shows_waiting(attempt, acks, len(acks))]
    outage = last_outage(history, "the clients", waiting)
    if outage is not None:
        start, end = outage.span
        waits_from_us[-1] = min(waits_from_us[-1], start)
        ends_us[-1] = max(ends_us[-1], end)

    waits: list[Span] = []
    for gap, end_us in enumerate(ends_us):
        waits += without_downtime(history, (waits_from_us[gap], end_us), senders[gap])
    latencies = [(ack.end_us, ack.end_us - ack.start_us) for ack in acks]
    observed = list(waits)
    for attempt in attempts:
        observed += without_downtime(history, (attempt.start_us, attempt.end_us), [attempt.thread])
    return WriteAvailability(
        unavailable_s=sum(end - start for start, end in waits if end - start > SLOW_ACK_US) / 1e6,
        clients=client_spans(latencies, errors_us),
        unobserved=_unobserved(history, observed),
        stuck="" if outage is None else outage.doubt,
    )


def _shows_waiting(attempt: Call, acks: Sequence[Call], gap: int) -> bool:
    """Whether the attempt may have gone to a node that acknowledged a write at either end of the gap."""
    nodes = [ack.node for ack in acks[max(0, gap - 1) : gap + 1]]
    return not nodes or None in (attempt.node, *nodes) or attempt.node in nodes


def stuck_clients(history: History) -> str:
    """Describes the clients that did not recover."""
    writes = write_availability(history) if history.of(WorkloadStopping) else None
    doubts = [outage.doubt for outage in producer_outages(history)]
    doubts += silent_restarts(history)
    if writes is not None:
        doubts.append(writes.stuck)
    return abridge([doubt for doubt in doubts if doubt], "; ")


def missed_while_down(history: History) -> str:
    """Describes the node faults whose outage producers could not measure, because of a fault on themselves."""
    hidden = analyse(history).hidden_faults if downtimes(history) else []
    return abridge([f"a producer was down, and none observed {fault}" for fault in hidden], "; ")


def _unobserved(history: History, observed: Iterable[Span]) -> str:
    silences = ALWAYS.without(observed).spans
    usual_us = median([end - start for start, end in silences[1:-1]] or [0])
    long = [(start, end) for start, end in silences if end - start > MAX_SILENCE_US]
    started_us = min((event["t_us"] for event in history.of(WorkloadStarted)), default=0)
    for fault in fault_periods(history):
        from_us = fault.applied_us
        to_us = fault.to_us
        if to_us < started_us:  # a test may inject faults before it starts a client
            continue
        for start, end in long:
            contains_fault = -FOREVER < start < from_us <= to_us < end
            missed_us = min(end, to_us) - max(start, from_us, started_us)
            if contains_fault or missed_us > max(MAX_SILENCE_US, CLIENT_IDLE_INTERVALS * usual_us):
                since = "" if start == -FOREVER else f" after {seconds(start)}"
                until = "" if end == FOREVER else f" until {seconds(end)}"
                return f"no client tried to write{since}{until}, so none observed {fault}"
    return ""
