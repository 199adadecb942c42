"""Finds the outages of a user's clients that no successful write ended (docs/4-internals/figures.md)."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import pairwise
from statistics import median_low

from kcontroller_chaos.analysis.clients.records.calls import Call, calls
from kcontroller_chaos.analysis.clients.records.commands import applications
from kcontroller_chaos.analysis.clients.records.downtime import (
    Sender,
    faulted_copies,
    first_printed_us,
    without_downtime,
)
from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.health.latency import is_slight_latency
from kcontroller_chaos.analysis.health.model import step_us
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import ALWAYS, FOREVER, Span, seconds
from kcontroller_chaos.analysis.tolerances import CLIENT_IDLE_INTERVALS, CLIENT_RECOVERY_STEPS, SLOW_ACK_US
from kcontroller_chaos.effects import ZOOKEEPER
from kcontroller_chaos.history.operations import CLIENT_PRODUCE, OK, STOPPED
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStopping


@dataclass(frozen=True, slots=True)
class LastOutage:
    span: Span
    doubt: str
    """Describes the client if it had the time to recover. Empty if it may have been stopped too early for that."""
    senders: Collection[Sender] = ()


def last_outage(history: History, who: str, sends: Sequence[Call], *, exit_gives_up: bool = False) -> LastOutage | None:
    """Returns the outage in which `sends` end. There is none in a run that did not record when its clients stopped."""
    stops = {event["workload"]: event for event in history.of(WorkloadStopping)}
    acks = [send for send in sends if send.outcome == OK]
    ok_us = max((ack.end_us for ack in acks), default=-FOREVER)
    ok_start_us = max((ack.start_us for ack in acks), default=-FOREVER)

    failed = []
    for send in sends:
        if send.workload not in stops or send.end_us <= ok_us:
            continue
        # An invoke without a completion is abandoned, and not hung, if a later one has succeeded.
        is_abandoned = send.error == STOPPED and send.start_us < ok_start_us
        if not is_abandoned:
            failed.append(send)
    if not failed:
        return None

    # The outage lasts until the client is stopped, or until its last step if it has exited.
    from_us = max(ok_us, min(first_printed_us(send) for send in failed))
    last_us = max(send.end_us for send in failed)
    to_us = last_us
    gave_up = exit_gives_up
    for send in failed:
        stop = stops[send.workload]
        copy = send.process % stop["copies"]
        if copy not in stop["exited_copies"]:
            to_us = max(to_us, stop["t_us"])
            gave_up = False

    stop_us = max(stops[send.workload]["t_us"] for send in failed)
    faults = fault_periods(history)
    chances = _periods_without(faults, from_us, stop_us)
    if all(send.error == STOPPED for send in failed):  # slight latency can explain a timeout, but not a hang
        serious = [fault for fault in faults if not is_slight_latency(fault, ZOOKEEPER)]
        for start, end in _periods_without(serious, from_us, stop_us):
            chances.append((start + SLOW_ACK_US, end))
    if not any(send.implied for send in failed):  # it was not even trying, so no fault kept it from writing
        chances.append((last_us, stop_us))

    senders = {(send.workload, send.process) for send in failed}
    chances = [part for chance in chances for part in without_downtime(history, chance, senders)]
    is_stuck = _had_time_to_recover(history, acks, chances)
    doubt = f"{who} did not recover: no write succeeded from {seconds(from_us)} until the stop at {seconds(stop_us)}"
    return LastOutage((from_us, to_us), doubt if is_stuck or gave_up else "", senders)


def _periods_without(faults: Sequence[FaultPeriod], from_us: int, to_us: int) -> list[Span]:
    calm = ALWAYS.without((fault.applied_us, fault.to_us) for fault in faults)
    return list(calm.within([(from_us, to_us)]).spans)


def silent_restarts(history: History) -> Iterator[str]:
    """Describes each copy that sent nothing after a restart, although it had the time and did not exit."""
    stops = {event["workload"]: event for event in history.of(WorkloadStopping)}
    for copy in faulted_copies(history):
        from_us, to_us = copy.downtime[-1]
        stop = stops.get(copy.workload)
        if to_us < FOREVER or stop is None or copy.number in stop["exited_copies"]:
            continue
        has_inputs = bool(applications(history)[copy.workload].input_topics)
        if has_inputs and max(copy.sends, key=lambda send: send.end_us).outcome == OK:
            continue  # it may have no input left, which the checks of its topics decide

        acks = [send for send in copy.sends if send.outcome == OK]
        chances = _periods_without([*fault_periods(history), *copy.faults], from_us, stop["t_us"])
        if _had_time_to_recover(history, acks, chances):
            yield (
                f"copy {copy.number} of the workload {copy.workload} did not recover from the fault at "
                f"{seconds(from_us)}: it sent nothing from its restart until the stop at {seconds(stop['t_us'])}"
            )


def _had_time_to_recover(history: History, acks: Sequence[Call], chances: Sequence[Span]) -> bool:
    """Whether one of the periods was long enough, without the time in which the host stalled."""
    acks_us = sorted(ack.end_us for ack in acks)
    intervals_us = [later - earlier for earlier, later in pairwise(acks_us)]
    usual_us = median_low(intervals_us or [0])
    allowed_us = CLIENT_RECOVERY_STEPS * step_us(history) + CLIENT_IDLE_INTERVALS * usual_us
    for start, end in chances:
        length_us = end - start
        if length_us > allowed_us and length_us - unstalled(history).delay_us(start, end) > allowed_us:
            return True
    return False


@lru_cache(maxsize=1)  # the figure, its limit and the verdict all use the same history
def producer_outages(history: History) -> list[LastOutage]:
    """Returns the last outages of the commands that produce records. A send ends well if another delivers its message."""
    copies = {event["workload"]: event["copies"] for event in history.of(WorkloadStopping)}
    if not copies:
        return []
    steps = (step for step in history.operations() if step["f"] == CLIENT_PRODUCE and step["workload"] in copies)
    # Equal values in different topics are different messages.
    sends = list(calls({**step, "value": (step["topic"], step["value"])} for step in steps))

    delivered_us = {(send.workload, send.value): send.end_us for send in sends if send.outcome == OK}
    by_copy = defaultdict[tuple[str, int], list[Call]](list)
    for send in sends:
        failed_us = send.start_us if send.error == STOPPED else send.end_us
        _, value = send.value
        is_delivered = value is not None and delivered_us.get((send.workload, send.value), -FOREVER) >= failed_us
        if send.outcome == OK or not is_delivered:
            copy = send.process % copies[send.workload]
            by_copy[send.workload, copy].append(send)

    outages = []
    for (workload, copy), own in by_copy.items():
        outages += _outages_of_copy(history, f"copy {copy} of the producer {workload}", own, copies[workload])
    return outages


def _outages_of_copy(history: History, who: str, sends: Sequence[Call], copies: int) -> list[LastOutage]:
    """Returns the last outages of one copy of a command, and of its threads that were not replaced.

    As in Jepsen, a new thread may replace one that has failed.
    """
    whole = last_outage(history, who, sends, exit_gives_up=True)
    if whole is not None and whole.doubt:
        return [whole]

    threads = defaultdict[int, list[Call]](list)
    for send in sends:
        threads[send.process // copies].append(send)
    newest_thread_us = max(first_printed_us(own[0]) for own in threads.values())

    outages = [whole]
    for thread, own in threads.items():
        is_replaced = own[-1].end_us < newest_thread_us
        if not is_replaced:
            outages.append(last_outage(history, f"`process` {thread} in {who}", own))
    return [outage for outage in outages if outage is not None]
