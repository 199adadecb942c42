"""How a fault on another node can delay a failover if the lock has no znode, so that any node may be the next in line."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.analysis.ownership.sessions import Session, sessions
from kcontroller_chaos.analysis.ownership.terms import Term
from kcontroller_chaos.effects import Exit, SessionEnd
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import SessionGranted


class Interruption(NamedTuple):
    fault: FaultPeriod
    delay: Span | None
    """The period that the fault can have cost. None if the whole failover may have had to start again."""


def interruptions(term: Term) -> Iterator[Interruption]:
    if term.owned is not None:
        return
    for fault in fault_periods(term.timeline.history):
        for node in fault.nodes:
            if node != term.node and fault.stops(node):
                yield Interruption(fault, _delay(term, fault, node))


def _delay(term: Term, fault: FaultPeriod, node: int) -> Span | None:
    """A node that lost its connection may abandon its takeover, which began when the leader's session ended."""
    history = term.timeline.history
    held = _sessions_at(history, node, fault.asked_us)
    if not held or fault.has(Exit, SessionEnd) or any(_may_have_ended(term, fault, session) for session in held):
        return None
    reconnects_us = [t_us for session in held for t_us in _reconnects_us(history, fault, session)]
    if not reconnects_us:
        return fault.possible

    ends_us = [session.to_us or FOREVER for session in _sessions_at(history, term.node, term.from_us)]
    released_us = min(ends_us, default=FOREVER)
    if released_us > fault.asked_us:
        return None
    return released_us, max(fault.to_us, *reconnects_us)


def _sessions_at(history: History, node: int, t_us: int) -> list[Session]:
    own = [session for session in sessions(history).values() if session.node == node]
    return [session for session in own if session.from_us <= t_us <= (session.to_us or FOREVER)]


def _may_have_ended(term: Term, fault: FaultPeriod, session: Session) -> bool:
    """Whether the others may have had to wait for the end of this session, because of the fault."""
    if fault.to_us - fault.asked_us >= session.timeout_us:
        return True
    if session.to_us is None or (term.successor is not None and session.to_us > term.successor.leads_us):
        return False
    return fault.reaches(session.to_us, session.timeout_us)


def _reconnects_us(history: History, fault: FaultPeriod, session: Session) -> list[int]:
    grants_us = [int(grant["t_us"]) for grant in history.of(SessionGranted) if grant["session"] == session.id]
    return [t_us for t_us in grants_us if fault.asked_us <= t_us <= fault.to_us + session.timeout_us]
