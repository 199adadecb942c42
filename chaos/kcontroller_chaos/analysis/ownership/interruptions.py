"""What a fault on a node that may be next in line excuses of a failover.

A fault that only holds the node up subtracts the delay that it can have caused. The time restarts if the node lost its
process, its session or its connection to ZooKeeper. `vacancies` has an example.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.intervals import FOREVER, Block, end_us
from kcontroller_chaos.analysis.ownership.sessions import Session, expiring_sessions, sessions, sessions_at
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, HARMFUL_STALL_SHARE, REACTION_US
from kcontroller_chaos.effects import CONTROL, DATA, LinkCut, LinkEffect, LinkReset, Pause, Starvation, ZooKeeperDown
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import SessionGranted, SessionMoved, ZkState


class Turn(NamedTuple):
    """A period in which `node` may be next in line. If that is `certain`, no other node can take over."""

    node: int
    from_us: int
    to_us: int
    certain: bool
    likely: bool = True
    """False for a bystander: nothing shows that it is next, and nothing rules that out."""
    session: str | None = None
    """The session whose znode gives the node this turn, if there is one."""


class Interruption(NamedTuple):
    """From `begun_us` on, a fault explains the period `excused`. The time either `restarts` after it, or goes on."""

    begun_us: int
    excused: Block
    restarts: bool


def interruptions(history: History, turn: Turn, block: Block, takeover_us: int) -> Iterator[Interruption]:
    """Yields what one block of the node excuses, if its takeover can have begun at `takeover_us`."""
    held = sessions_at(history, turn.node, block.start_us)
    begun = (fault for fault in reversed(fault_periods(history)) if fault.asked_us <= block.start_us)
    fault = next((fault for fault in begun if fault.name == block.cause), None)
    exposed = [session for session in held if not (fault and _went_unnoticed(history, fault, session))]
    lost = [session for session in exposed if _was_lost(history, turn, block, session)]
    kept = [session for session in exposed if session not in lost]
    reconnects_us = [t_us for session in kept for t_us in _reconnects_us(history, block, session)]
    to_us = max([block.end_us, *reconnects_us])

    if fault and held and not lost and _only_delays(history, fault, held, reconnected=bool(reconnects_us)):
        # A client retries after a lost connection, and no record shows for how long it pauses first.
        restarts = turn.likely and bool(reconnects_us)
        from_us = block.start_us
        if reconnects_us or _is_between_nodes(fault):
            to_us = max(to_us, _backoff_end_us(history, fault, block, kept))
            if not restarts:
                from_us = min(from_us, takeover_us)  # the node may repeat its takeover
        excused = Block(max(from_us, turn.from_us), min(to_us, turn.to_us), block.cause)
        if excused.start_us < excused.end_us:
            yield Interruption(block.start_us, excused, restarts)
    elif to_us > turn.from_us or any((session.to_us or FOREVER) > turn.from_us for session in lost):
        if not turn.certain and not reconnects_us:
            # The limit covers a session timeout, so the time restarts when the node fell silent.
            silences_us = [session.to_us - session.timeout_us for session in lost if session.to_us]
            applied_us = fault.applied_us if fault else block.start_us
            to_us = min(to_us, max([block.start_us, applied_us, *silences_us]))
        downtime = Block(block.start_us, min(to_us, turn.to_us), block.cause)
        yield from _within_turn(turn, downtime, held)


def _within_turn(turn: Turn, downtime: Block, held: Sequence[Session]) -> Iterator[Interruption]:
    """Yields what a downtime excuses. The other nodes did not wait for the part before the node's turn."""
    begun_us = downtime.start_us
    if turn.session is None or begun_us >= turn.from_us:
        yield Interruption(begun_us, downtime, restarts=True)
        return

    # A node that joined the line only after it went down has no takeover to repeat.
    was_in_line = any(session.id == turn.session for session in held)
    if downtime.end_us > turn.from_us:
        yield Interruption(begun_us, downtime._replace(start_us=turn.from_us), restarts=was_in_line)
    elif was_in_line:
        # The turn passes to a znode that the node left behind, so the wait for a second session begins.
        yield Interruption(begun_us, downtime._replace(start_us=downtime.end_us), restarts=True)


def _is_between_nodes(fault: FaultPeriod) -> bool:
    """Whether the fault affects a link between nodes. Such a fault can cost a connection that is not recorded."""
    return any(effect.link in (CONTROL, DATA) for effect in fault.effects_of(LinkEffect))


def _backoff_end_us(history: History, fault: FaultPeriod, block: Block, kept: Sequence[Session]) -> int:
    """Returns the latest end of a client's back-off after the block.

    A client may back off for as long as its outage lasted, up to REACTION_US.
    """
    lost_us = block.start_us
    back_us = block.end_us
    if not _is_between_nodes(fault) and all(isinstance(effect, LinkReset) for effect in fault.effects):
        # A reset leaves the link usable, so the outage is only the recorded one.
        changes_us = (event["t_us"] for session in kept for event in _connection_events(history, session))
        reconnects_us = (t_us for session in kept for t_us in _reconnects_us(history, block, session))
        lost_us = min(t_us for t_us in changes_us if t_us >= block.start_us)
        back_us = min(back_us, max(reconnects_us))
    return back_us + min(back_us - lost_us, REACTION_US)


def _only_delays(history: History, fault: FaultPeriod, held: Sequence[Session], *, reconnected: bool) -> bool:
    """Whether the fault by itself leaves the node's process, and the timeouts of all sessions, running."""
    if fault.has(ZooKeeperDown):
        return bool(history.of(SessionMoved)) and not reconnected
    if not fault.effects or any(_may_time_out(history, fault, session) for session in held):
        return False
    return all(isinstance(effect, Pause | Starvation | LinkEffect) for effect in fault.effects)


def _may_time_out(history: History, fault: FaultPeriod, session: Session) -> bool:
    """Whether the fault can have lasted for the session's timeout, and no record shows that its connection survived."""
    if not fault.stops(session.node) or fault.to_us - fault.asked_us < session.timeout_us:
        return False
    if not history.of(SessionMoved):
        return True
    changes_us = [session.to_us or end_us(history), *(event["t_us"] for event in _connection_events(history, session))]
    return any(fault.asked_us <= t_us <= fault.to_us + session.timeout_us for t_us in changes_us)


def _went_unnoticed(history: History, fault: FaultPeriod, session: Session) -> bool:
    """Whether a short fault left the session connected until the next fault, which then explains any loss."""
    if not fault.has(Pause, LinkCut) or fault.to_us - fault.asked_us >= HARMFUL_STALL_SHARE * session.timeout_us:
        return False
    later = (other for other in fault_periods(history) if other.asked_us > fault.to_us)
    harmful = (other for other in later if other.stops(session.node) or other.has(ZooKeeperDown, LinkReset))
    next_us = next((other.asked_us for other in harmful if session.node in other.nodes or not other.nodes), FOREVER)
    changes_us = [session.to_us or FOREVER, *(event["t_us"] for event in _connection_events(history, session))]
    return not any(fault.asked_us <= t_us <= next_us for t_us in changes_us)


def _was_lost(history: History, turn: Turn, block: Block, session: Session) -> bool:
    """Whether the block can have cost the session, and it ended or was replaced by the end of the turn."""
    ended_us = session.to_us or end_us(history)
    if ended_us > block.end_us + AFTERMATH_TIMEOUTS * session.timeout_us:
        return False
    if session.to_us is None and session.id not in expiring_sessions(history, possibly=False):
        return False
    opened_us = (other.from_us for other in sessions(history).values() if other.node == turn.node)
    return any(block.start_us <= t_us <= turn.to_us for t_us in (ended_us, *opened_us))


def _reconnects_us(history: History, block: Block, session: Session) -> list[int]:
    """Returns the times at which the session was connected again in or soon after the block."""
    until_us = block.end_us + session.timeout_us
    events = _connection_events(history, session)
    connections = (event for event in events if event["kind"] != SessionMoved.kind or event["server"] is not None)
    return [event["t_us"] for event in connections if block.start_us <= event["t_us"] <= until_us]


def _connection_events(history: History, session: Session) -> list[Event]:
    return [event for event in history.of(SessionGranted, SessionMoved, ZkState) if event.get("session") == session.id]
