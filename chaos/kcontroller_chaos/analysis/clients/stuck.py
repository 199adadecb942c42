"""Finds the outages of a user's clients that no successful write ended (docs/figures.md)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from statistics import median_low

from kcontroller_chaos.analysis.clients.writes import Call, calls
from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, seconds
from kcontroller_chaos.analysis.tolerances import CLIENT_RECOVERY_STEPS
from kcontroller_chaos.history.operations import CLIENT_PRODUCE, OK, STOPPED
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStopping


@dataclass(frozen=True, slots=True)
class LastOutage:
    span: Span
    doubt: str
    """Describes the client if it had the time to recover. Empty if it may have been stopped too early for that."""


def last_outage(history: History, who: str, sends: Sequence[Call], *, exit_gives_up: bool = False) -> LastOutage | None:
    """Returns the outage in which `sends` end. There is none in a run that did not record when its clients stopped."""
    stops = {event["workload"]: event for event in history.of(WorkloadStopping)}
    acks = [one for one in sends if one.outcome == OK]
    ok_us = max((one.end_us for one in acks), default=-FOREVER)
    ok_start_us = max((one.start_us for one in acks), default=-FOREVER)
    # An invoke without a completion is abandoned, and not hung, if a later one has succeeded.
    failed = [
        one
        for one in sends
        if one.outcome != OK and one.workload in stops and one.end_us > ok_us
        if one.error != STOPPED or one.start_us >= ok_start_us
    ]
    if not failed:
        return None
    from_us = max(ok_us, min(one.end_us if one.implied else one.start_us for one in failed))
    stop_us = max(stops[one.workload]["t_us"] for one in failed)
    to_us = last_us = max(one.end_us for one in failed)
    gave_up = exit_gives_up
    for one in failed:
        if one.process % stops[one.workload]["copies"] not in stops[one.workload]["exited_copies"]:
            to_us, gave_up = max(to_us, stops[one.workload]["t_us"]), False
    calm = ALWAYS.without((fault.applied_us, fault.to_us) for fault in fault_periods(history)).spans
    chances = [(max(start, from_us), min(end, stop_us)) for start, end in calm]
    if not any(one.implied for one in failed):  # it was not even trying, so no fault kept it from writing
        chances.append((last_us, stop_us))
    usual_us = median_low([b - a for a, b in pairwise(sorted(one.end_us for one in acks))] or [0])
    allowed_us = CLIENT_RECOVERY_STEPS * step_us(history) + 2 * usual_us
    is_stuck = any(b - a - unstalled(history).delay_us(a, b) > allowed_us for a, b in chances if b - a > allowed_us)
    doubt = f"{who} did not recover: no write succeeded from {seconds(from_us)} until the stop at {seconds(stop_us)}"
    return LastOutage((from_us, to_us), doubt if is_stuck or gave_up else "")


@lru_cache(maxsize=1)  # the figure, its limit and the verdict all use the same history
def producer_outages(history: History) -> list[LastOutage]:
    """Returns the last outages of the commands that produce records. A send ends well if another delivers its message."""
    copies = {event["workload"]: event["copies"] for event in history.of(WorkloadStopping)}
    steps = (one for one in (history.operations() if copies else ()) if one["f"] == CLIENT_PRODUCE)
    sends = list(calls({**one, "value": (one["topic"], one["value"])} for one in steps if one["workload"] in copies))
    delivered_us = {(one.workload, one.value): one.end_us for one in sends if one.outcome == OK}
    by_copy = defaultdict[tuple[str, int], list[Call]](list)
    for one in sends:
        failed_us = one.start_us if one.error == STOPPED else one.end_us
        is_delivered = one.value[1] is not None and delivered_us.get((one.workload, one.value), -FOREVER) >= failed_us
        if one.outcome == OK or not is_delivered:
            by_copy[one.workload, one.process % copies[one.workload]].append(one)
    return [
        outage
        for (workload, copy), own in by_copy.items()
        for outage in _outages_of_copy(history, f"copy {copy} of the producer {workload}", own, copies[workload])
    ]


def _outages_of_copy(history: History, who: str, sends: Sequence[Call], copies: int) -> list[LastOutage]:
    """As in Jepsen, a new thread may replace one that has failed."""
    if (whole := last_outage(history, who, sends, exit_gives_up=True)) is not None and whole.doubt:
        return [whole]
    threads = defaultdict[int, list[Call]](list)
    for one in sends:
        threads[one.process // copies].append(one)
    newest_us = max(own[0].end_us if own[0].implied else own[0].start_us for own in threads.values())
    current = ((thread, own) for thread, own in threads.items() if own[-1].end_us >= newest_us)
    outages = (whole, *(last_outage(history, f"`process` {thread} in {who}", own) for thread, own in current))
    return [outage for outage in outages if outage is not None]
