"""Which nodes an isolated or lagging ZooKeeper server affected, and when, from the recorded moves of their sessions."""

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.intervals import FOREVER, Span, Stretches, merged
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS
from kcontroller_chaos.effects import ZooKeeperDown, ZooKeeperIsolation, ZooKeeperLag
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import SessionMovedLine
from pytest_kcontroller.model.history import SessionGranted, SessionMoved


def exposure(history: History, fault: FaultPeriod) -> dict[int, list[Span]]:
    """Returns when the fault affected each node. It is empty for other faults, and for a run that records no moves."""
    if not fault.has(ZooKeeperIsolation, ZooKeeperLag):
        return {}
    moves: dict[int, list[SessionMovedLine]] = {}
    for move in history.of(SessionMoved):
        moves.setdefault(move["node"], []).append(move)

    during = Stretches(((fault.asked_us, fault.end_us),))
    result: dict[int, list[Span]] = {}
    for node, own_moves in moves.items():
        spans = [
            *_on_the_quorum(history, fault),
            *connections(own_moves, faulty_servers(fault)),
            *reconnections(history, own_moves),
        ]
        result[node] = list(during.within(merged(spans)).spans)
    return result


def is_ensemble(history: History) -> bool:
    """Whether ZooKeeper ran as an ensemble.

    Only an ensemble has elections, whose epoch is in a zxid from bit 32. The history counts wipes from bit 48.
    """
    return any(int(txn["zxid"]) >> 32 & 0xFFFF for txn in history.txns)


def faulty_servers(fault: FaultPeriod) -> Sequence[int]:
    return list((fault.evidence or {}).get("servers", ()))


def _on_the_quorum(history: History, fault: FaultPeriod) -> Iterator[Span]:
    """Yields when every node may be affected: the server is unknown, it is not the only faulty one, or it led."""
    if fault.evidence is None or len(faulty_servers(fault)) != 1:
        yield fault.asked_us, fault.end_us
        return
    if ZooKeeperIsolation(servers="leader") in fault.effects:
        yield fault.asked_us, fault.evidence.get("t_us", fault.end_us)
    for other in attempts(history):
        if other.has(ZooKeeperDown, ZooKeeperLag) and faulty_servers(other) != faulty_servers(fault):
            yield other.asked_us, other.end_us


def connections(moves: Sequence[SessionMovedLine], servers: Sequence[int]) -> Iterator[Span]:
    """Yields when a session of the node was connected to one of the servers."""
    for index, move in enumerate(moves):
        if move["server"] in servers:
            later_us = (later["t_us"] for later in moves[index + 1 :] if later["session"] == move["session"])
            yield move["t_us"], next(later_us, FOREVER)


def reconnections(history: History, moves: Sequence[SessionMovedLine], outage: Span = (0, 0)) -> Iterator[Span]:
    """Yields when the node may have tried the faulty server: from a lost connection until it has a session again.

    A program that makes no new connection is excused only for as long as a client may back off. That time starts anew
    after an `outage` in which it was reconnecting.
    """
    outage_from_us, outage_to_us = outage
    timeouts_us = {grant["session"]: grant["timeout_ms"] * 1000 for grant in history.of(SessionGranted)}
    for index, move in enumerate(moves):
        if move["server"] is not None:
            continue
        other_sessions = {earlier["session"] for earlier in moves[:index]} - {move["session"]}
        later_us = (later["t_us"] for later in moves[index + 1 :] if later["session"] not in other_sessions)
        backoff_us = AFTERMATH_TIMEOUTS * timeouts_us.get(move["session"], FOREVER)
        limit_us = move["t_us"] + backoff_us
        if limit_us >= outage_from_us:
            limit_us = max(limit_us, outage_to_us + backoff_us)
        yield move["t_us"], min(next(later_us, FOREVER), limit_us)
