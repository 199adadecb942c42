"""Finds the session expiries that nothing in a run explains. They mean that the host was overloaded.

docs/verdicts.md lists what explains an expiry.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, IN_FLIGHT_US, SESSION_REQUEST
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import ZOOKEEPER, Exit, Halt, LinkDelay, SessionEnd
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.history import ProcessExited


class SessionOwner(NamedTuple):
    node: int
    timeout_ms: int


class _Expiry(NamedTuple):
    session: str
    node: int | None
    opened_us: int
    t_us: int
    aftermath_us: float
    in_flight_us: float


class _Cause(NamedTuple):
    nodes: Collection[int]
    """Empty for a fault on ZooKeeper's servers."""
    start_us: int
    end_us: int
    opened_by_us: int
    """Later sessions belong to a later process, or to the time after the fault."""
    spared: Collection[str] = ()

    def explains(self, expiry: _Expiry) -> bool:
        own = not self.nodes or expiry.node in self.nodes
        if expiry.t_us < self.start_us or expiry.session in self.spared or not (own or expiry.node is None):
            return False
        if own and expiry.opened_us <= self.opened_by_us:
            return expiry.t_us <= self.end_us + expiry.aftermath_us
        in_flight = self.start_us - expiry.in_flight_us <= expiry.opened_us <= self.end_us + expiry.in_flight_us
        return in_flight and expiry.t_us <= expiry.opened_us + expiry.aftermath_us


def unexplained_expiries(
    history: History, granted: Mapping[str, SessionOwner], session_faults: Collection[str], timeout_ms: int
) -> Iterator[Event]:
    """Yields the transactions that closed these sessions.

    `granted` has the sessions seen on the nodes' links, `session_faults` the ids of the faults that may end one, and
    `timeout_ms` the timeout of any other session.
    """
    nodes = nodes_of_sessions(history) | {session: owner.node for session, owner in granted.items()}
    opened_us = {txn["session"]: txn["t_us"] for txn in history.txns if txn["type"] == "create-session"}
    faults = [period for period in attempts(history) if period.fault in session_faults]
    causes = [_of_fault(history, period, opened_us) for period in faults]
    causes += [_Cause((one["node"],), one["t_us"], one["t_us"], one["t_us"]) for one in history.of(ProcessExited)]
    longest_ms = max([timeout_ms, *(owner.timeout_ms for owner in granted.values())])
    for txn in history.txns:
        if txn["type"] != "close-session" or txn["cxid"] != 0:
            continue
        session, t_us = txn["session"], txn["t_us"]
        node, since_us = nodes.get(session), opened_us.get(session, 0)
        aftermath_ms = AFTERMATH_TIMEOUTS * (granted[session].timeout_ms if session in granted else longest_ms)
        delay_us = sum(_delay_us(period, node) for period in faults if period.asked_us <= t_us)
        expiry = _Expiry(
            session, node, since_us, t_us, scaled(aftermath_ms) * 1000 + delay_us, scaled(IN_FLIGHT_US) + delay_us
        )
        if not any(cause.explains(expiry) for cause in causes):
            yield txn


def _of_fault(history: History, period: FaultPeriod, opened_us: Mapping[str, int]) -> _Cause:
    start_us, end_us, spared = period.asked_us, period.end_us, list[str]()
    exits = [one["t_us"] for one in history.of(ProcessExited) if one["node"] in period.nodes]
    last_exit_us = max((t_us for t_us in exits if start_us <= t_us <= end_us), default=FOREVER)
    if period.effects and all(isinstance(effect, SessionEnd) and effect.at_once for effect in period.effects):
        spared = [one for one, t_us in opened_us.items() if t_us < start_us and one not in period.request["sessions"]]
    return _Cause(
        period.nodes, start_us, end_us, min(end_us, last_exit_us) if period.has(Exit, Halt) else end_us, spared
    )


def _delay_us(period: FaultPeriod, node: int | None) -> int:
    """Returns by how much a fault can postpone an expiry, or the request that opens a session."""
    linger_us = sum(round(effect.linger_ms * 1000) for effect in period.effects_of(SessionEnd))
    slow = [one for one in period.effects_of(LinkDelay) if one.link == ZOOKEEPER and node in (None, *period.nodes)]
    return linger_us + sum(one.round_trip_us(SESSION_REQUEST.message_bytes) for one in slow)
