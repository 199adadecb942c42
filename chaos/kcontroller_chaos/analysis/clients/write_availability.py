"""Measures for how long no node acknowledged the `write` operations of a service's clients.

A client may try every node, and replicas refuse writes. So between two acknowledgements, only the attempts on the two
acknowledging nodes show that a client was waiting. An attempt without a `node` always counts.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from dataclasses import dataclass

from kcontroller_chaos.analysis.clients.availability import SLOW_US, ClientSpan, client_spans
from kcontroller_chaos.analysis.clients.writes import Call, write_analysis
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.history.read import History


@dataclass(frozen=True, slots=True)
class WriteAvailability:
    unavailable_s: float
    clients: list[ClientSpan]


def write_availability(history: History) -> WriteAvailability | None:
    """Returns None if the run has no `write` operation."""
    attempts = write_analysis(history).writes
    if not attempts:
        return None
    acks = write_analysis(history).acknowledged
    acks_us = [one.end_us for one in acks]
    # Gap n is the time before acknowledgement n. The last gap ends with the last step.
    ends_us = [*acks_us, max(one.end_us for one in attempts)]
    waits_from_us, errors_us = list(ends_us), list[int]()

    def counts(attempt: Call, gap: int) -> bool:
        nodes = [one.node for one in acks[max(0, gap - 1) : gap + 1]]
        return not nodes or None in (attempt.node, *nodes) or attempt.node in nodes

    for attempt in attempts:
        last = bisect_left(acks_us, attempt.end_us)
        for gap in range(bisect_right(acks_us, attempt.start_us), last + 1):
            if counts(attempt, gap):
                waits_from_us[gap] = min(waits_from_us[gap], max(attempt.start_us, acks_us[gap - 1] if gap else 0))
        if attempt.outcome != OK and counts(attempt, last):
            errors_us.append(attempt.end_us)
    waits_us = (end_us - from_us for from_us, end_us in zip(waits_from_us, ends_us, strict=True))
    latencies = [(one.end_us, one.end_us - one.start_us) for one in acks]
    return WriteAvailability(sum(us for us in waits_us if us > SLOW_US) / 1e6, client_spans(latencies, errors_us))
