"""Why a leader's term ended, and when the failover began."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.health.programs import session_timeout_us
from kcontroller_chaos.analysis.ownership.terms import Term
from kcontroller_chaos.analysis.ownership.znodes import CLOSED, DELETED, EXPIRED, lifetimes
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, REACTION_US
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import LinkCut, LinkReset, SessionEnd, ZooKeeperDown, ZooKeeperIsolation, ZooKeeperWipe
from pytest_kcontroller.model.history import SessionMoved


@dataclass(frozen=True, slots=True)
class Departure:
    """The leader stopped leading against its will at `start_us`."""

    start_us: int
    cause: FaultPeriod | None
    """The fault or test action that can explain it."""


def departure(term: Term) -> Departure | None:
    """Returns when and why the leader was forced out, or None if it still leads or resigned of its own accord."""
    lost_us = term.to_us or term.stepped_down_us or term.exited_us
    if lost_us is None:
        return None
    forced_us = _forced_out_us(term)
    if term.owned is None and forced_us is None:
        return None

    cause = _cause_on_leader(term, lost_us)
    if cause is None or not _deposes(cause, term.node):
        for fault in fault_periods(term.timeline.history):
            if isolates(fault, term):
                return Departure(fault.applied_us, fault)
    if cause is not None:
        return Departure(_start_us(term, cause), cause)

    if forced_us is None or not term.led or _resigned(term, forced_us):
        return None
    timeout_us = session_timeout_us(term.timeline.history, term.node)
    recent = [fault for fault in _disruptions(term) if fault.reaches(forced_us, timeout_us)]
    return Departure(forced_us, recent[-1] if recent else None)


def faults_on(term: Term) -> list[FaultPeriod]:
    """Returns the faults and test actions that targeted the leader during its term."""
    return [fault for fault in fault_periods(term.timeline.history) if _targets(fault, term)]


def isolates(fault: FaultPeriod, term: Term) -> bool:
    """Whether the fault cut off the leader's server, and its session expired without reaching a server again."""
    owned = term.owned
    if not fault.has(ZooKeeperIsolation) or fault.evidence is None or not term.covers(fault.applied_us):
        return False
    if owned is None or owned.end != EXPIRED:
        return False
    server = None
    for move in term.timeline.history.of(SessionMoved):
        if move["session"] != owned.session:
            continue
        if move["t_us"] <= fault.applied_us:
            server = move["server"]
        elif move["server"] is not None:
            return False
    return server in fault.evidence.get("servers", ())


def _targets(fault: FaultPeriod, term: Term) -> bool:
    if term.node not in fault.nodes and not fault.has(ZooKeeperWipe):
        return False
    if term.owned is None or fault.fault is None:
        return term.covers(fault.asked_us)
    # A fault can end the ownership within the log's resolution of 1 ms, so compare zxids.
    zxid = fault.request.get("zxid", 0)
    began = term.owned.from_zxid <= zxid or term.from_us <= fault.asked_us
    return began and (term.owned.to_zxid is None or term.owned.to_zxid > zxid)


def _deposes(fault: FaultPeriod, node: int) -> bool:
    return fault.stops(node) or fault.has(ZooKeeperWipe)


def _cause_on_leader(term: Term, lost_us: int) -> FaultPeriod | None:
    """Returns the first fault that stopped the leader until the loss, or the latest that stopped it, or the latest."""
    timeout_us = session_timeout_us(term.timeline.history, term.node)
    recent = [fault for fault in faults_on(term) if fault.reaches(max(lost_us, fault.asked_us), timeout_us)]
    stopping = [fault for fault in recent if _deposes(fault, term.node)]
    for fault in stopping:
        if fault.fault is not None and lost_us <= fault.end_us:
            return fault
    if term.owned is None and term.exited_us is not None:
        # The claim shows that the leader outlived the faults that were healed well before its exit.
        recent = [fault for fault in recent if lost_us <= fault.end_us + REACTION_US]
        stopping = [fault for fault in stopping if fault in recent]
    suspects = stopping or recent
    return suspects[-1] if suspects else None


def _start_us(term: Term, cause: FaultPeriod) -> int:
    start_us, _ = cause.certain
    if term.to_us is not None and term.to_us < start_us:
        # A graceful stop, for example, takes effect while it is being applied.
        start_us = cause.asked_us if cause.fault else term.to_us
        if term.owned is not None and term.owned.end == EXPIRED:
            # A slow injection may have reached the leader as late as one timeout before the expiry.
            start_us = max(start_us, term.to_us - session_timeout_us(term.timeline.history, term.node))
    if term.exited_us is not None and term.exited_us < cause.asked_us:
        return term.exited_us
    led_until_us = term.stepped_down_us or term.exited_us or start_us
    if not _deposes(cause, term.node) and led_until_us > start_us + REACTION_US:
        return led_until_us  # it went on leading despite the fault
    return start_us


def _resigned(term: Term, stopped_us: int) -> bool:
    """Whether the owner released its znode when it stopped. Its work may be done, so the lock may stay idle."""
    owned = term.owned
    if owned is None or owned.to_us is None or owned.removed_by_another:
        return False
    released = owned.end in (DELETED, CLOSED) and term.exited_us is None
    return released and owned.to_us <= stopped_us + REACTION_US


def _forced_out_us(term: Term) -> int | None:
    """Returns the time of the first record which shows that the leader stopped against its will."""
    if term.stepped_down_us is not None and _was_disrupted(term, term.stepped_down_us):
        return term.stepped_down_us
    if term.exited_us is not None:
        return term.exited_us
    if term.to_us is None:
        return None
    if term.owned is not None and (term.owned.removed_by_another or term.owned.end not in (DELETED, CLOSED)):
        return term.to_us
    return term.to_us if _was_disrupted(term, term.to_us) else None


def _was_disrupted(term: Term, t_us: int) -> bool:
    """Whether the leader can have been reacting to a fault, or to the loss of its session, at this time."""
    history = term.timeline.history
    timeout_us = session_timeout_us(history, term.node)
    aftermath_us = AFTERMATH_TIMEOUTS * timeout_us
    for fault in _disruptions(term):
        # A node learns of the end of its session only when it has reconnected.
        notice_us = aftermath_us if fault.has(SessionEnd) else REACTION_US
        if fault.asked_us <= t_us <= fault.end_us + notice_us:
            return True

    nodes = nodes_of_sessions(history)
    for znode in lifetimes(history):
        if znode.to_us is None or znode.end in (DELETED, CLOSED) or nodes.get(znode.session) != term.node:
            continue
        # A client gives up a silent connection shortly before its session expires.
        if max(term.from_us, t_us - aftermath_us) <= znode.to_us <= t_us + timeout_us // 2:
            return True
    return False


def _disruptions(term: Term) -> Sequence[FaultPeriod]:
    """Returns the faults since the start of the term that can stop the leader or break one of its connections."""
    result = []
    for fault in fault_periods(term.timeline.history):
        if fault.asked_us < term.from_us or fault.affects_only_clients:
            continue
        disconnects = term.node in fault.nodes and (fault.has(LinkCut, LinkReset) or not fault.declared)
        if disconnects or fault.has(ZooKeeperDown) or _deposes(fault, term.node):
            result.append(fault)
    return result
