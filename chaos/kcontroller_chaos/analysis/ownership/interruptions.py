"""How a fault on another node can delay a failover if the lock has no znode, so that any node may be the next in line."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.ownership.sessions import sessions
from kcontroller_chaos.analysis.ownership.terms import Term
from kcontroller_chaos.effects import Exit, SessionEnd
from pytest_kcontroller.model.history import SessionGranted


class Interruption(NamedTuple):
    fault: FaultPeriod
    resumed_us: int | None
    """When the node went on where it had stopped. None if the failover may have had to start again."""


def interruptions(term: Term) -> Iterator[Interruption]:
    if term.owned is not None:
        return
    for fault in fault_periods(term.timeline.history):
        for node in fault.nodes:
            if node != term.node and fault.stops(node):
                yield Interruption(fault, _resumed_us(term, fault, node))


def _resumed_us(term: Term, fault: FaultPeriod, node: int) -> int | None:
    """The others may have to wait for a session that ended. A successor that lost its connection may begin anew."""
    history = term.timeline.history
    held = []
    for session in sessions(history).values():
        had_ended = session.to_us is not None and session.to_us < fault.asked_us
        if session.node == node and session.from_us <= fault.applied_us and not had_ended:
            held.append(session)
    if not held or fault.has(Exit, SessionEnd):
        return None
    timeout_us = max(session.timeout_us for session in held)
    if fault.to_us - fault.asked_us >= timeout_us:
        return None
    if any(session.to_us is not None and fault.reaches(session.to_us, timeout_us) for session in held):
        return None

    _, healed_us = fault.possible
    grants = [grant for grant in history.of(SessionGranted) if grant["node"] == node]
    reconnects_us = [
        int(grant["t_us"]) for grant in grants if fault.asked_us <= grant["t_us"] <= healed_us + timeout_us
    ]
    may_succeed = term.successor is None or term.successor.node == node
    if reconnects_us and may_succeed:
        return None
    return max([healed_us, *reconnects_us])
