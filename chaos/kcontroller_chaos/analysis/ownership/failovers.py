"""Measures failovers: from when a leader stops leading against its will until the next leader owns the lock."""

from collections.abc import Iterator
from typing import Literal, NotRequired, TypedDict

from kcontroller_chaos.analysis.faults import FaultPeriod
from kcontroller_chaos.analysis.intervals import end_us
from kcontroller_chaos.analysis.ownership.departures import Departure, departure, faults_on
from kcontroller_chaos.analysis.ownership.terms import Term, terms
from kcontroller_chaos.analysis.ownership.timelines import Timeline, timelines
from kcontroller_chaos.analysis.ownership.vacancies import Vacancy
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.history.read import History


class Failover(TypedDict):
    """A failover, or a fault on a leader that caused none. An entry of `failovers` in verdicts.json."""

    fault: str | None
    kind: str
    """The kind of the fault. Without a fault, `exit` or `loss`."""
    mode: str | None
    path: str
    node: int
    successor: int | None
    outcome: Literal["replaced", "regained", "kept", "unfinished"]
    start_us: int
    lost_us: int | None
    elapsed_us: int
    """Until the next leader became the owner. If `unfinished`, until the end of the run; if `kept`, until the healing."""
    excused_us: NotRequired[int]
    """The part of `elapsed_us` that no limit applies to. A failover after a fault on a znode's owner has none."""
    claimed_after_us: NotRequired[int]
    """From `start_us` until the next leader claimed the lock. Only if the program prints claims."""


def failovers(history: History, *patterns: Pattern) -> list[Failover]:
    """Returns the entries of the matching znodes and locks, ordered by start."""
    by_lock: dict[str, Timeline] = {}
    for pattern in patterns:
        by_lock.update(timelines(history, pattern))
    entries: list[Failover] = []
    for timeline in by_lock.values():
        for term in terms(timeline):
            entries += _entries(term)
    return sorted(entries, key=lambda entry: (entry["start_us"], entry["path"]))


def _entries(term: Term) -> Iterator[Failover]:
    left = departure(term)
    last_us = end_us(term.timeline.history)
    if left is not None:
        yield _failover(term, left)
    for fault in faults_on(term):
        if fault.fault is not None and (left is None or fault is not left.cause):
            yield _entry(term, fault, fault.applied_us, min(fault.end_us, last_us))


def _failover(term: Term, left: Departure) -> Failover:
    until_us = term.successor.owns_us if term.successor else end_us(term.timeline.history)
    entry = _entry(term, left.cause, left.start_us, until_us)
    entry["lost_us"] = term.to_us
    if term.successor is None:
        entry["outcome"] = "unfinished"
    else:
        entry["successor"] = term.successor.node
        entry["outcome"] = "regained" if term.successor.node == term.node else "replaced"
        if term.timeline.reporters:
            entry["claimed_after_us"] = max(0, term.successor.leads_us - left.start_us)
    if not _began_with_fault_on_owner(term, left):
        stepped_down = left.start_us == term.stepped_down_us and left.start_us != term.exited_us
        chance = Vacancy(term, left.start_us, until_us, stepped_down=stepped_down).best_chance
        entry["excused_us"] = entry["elapsed_us"] - chance.free_us
    return entry


def _began_with_fault_on_owner(term: Term, left: Departure) -> bool:
    if term.owned is None or left.cause is None:
        return False
    return left.cause in faults_on(term) and left.cause.asked_us <= left.start_us


def _entry(term: Term, fault: FaultPeriod | None, start_us: int, until_us: int) -> Failover:
    request = fault.request if fault else {}
    return Failover(
        fault=request.get("fault"),
        kind=request.get("fault_kind", "loss" if term.exited_us is None else "exit"),
        mode=request.get("mode"),
        path=term.timeline.lock,
        node=term.node,
        successor=None,
        outcome="kept",
        start_us=start_us,
        lost_us=None,
        elapsed_us=max(0, until_us - start_us),
    )
