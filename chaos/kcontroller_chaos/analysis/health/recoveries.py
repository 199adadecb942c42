"""When a node had recovered from a fault that was not healed yet, by the recorded connections of its sessions.

ZooKeeper's servers elect a new leader, a node replaces an ended session, and a restarted node runs again, however long
the fault lasts. Any other fault, and any fault in a run without `session.moved`, hinders for its whole period.
"""

from collections.abc import Iterator, Sequence

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts, fault_periods
from kcontroller_chaos.analysis.health.servers import connections, faulty_servers, is_ensemble, reconnections
from kcontroller_chaos.analysis.intervals import FOREVER, Block, Slowdown, Span, Stretches, merged
from kcontroller_chaos.analysis.tolerances import (
    AFTERMATH_TIMEOUTS,
    BACKOFF_FACTOR,
    REACTION_US,
    RECORD_SLACK_US,
    STARTUP_FACTOR,
)
from kcontroller_chaos.effects import Exit, SessionEnd, ZooKeeperDown, ZooKeeperLag, ZooKeeperWipe
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import Line, SessionMovedLine
from pytest_kcontroller.model.history import ProcessExited, RunStarted, SessionGranted, SessionMoved


def hindered(history: History, fault: FaultPeriod, node: int) -> list[Span] | None:
    """Returns the parts of the fault in which it can have hindered the node, or None if the run does not show them."""
    moves = [move for move in history.of(SessionMoved) if move["node"] == node]
    if not moves or fault.evidence is None:
        return None

    if _is_outage(history, fault):
        spans = list(_outage(history, fault, moves))
    elif fault.effects == (SessionEnd(at_once=True),):
        spans = [(fault.asked_us, _in_effect_us(fault)), *reconnections(history, moves)]
    elif fault.evidence.get("restarted") and all(isinstance(effect, Exit) for effect in fault.effects):
        spans = [(fault.asked_us, _restarted_us(history, fault, moves))]
    else:
        return None
    return list(Stretches((fault.possible,)).within(merged(spans)).spans)


def connection_attempts(history: History, fault: FaultPeriod, node: int, timeout_us: int) -> Iterator[Slowdown]:
    """Yields when a further client of the node may have tried the faulty server, before it got its session.

    A dead server rejects the client at once. One whose process still has a `state` lets it wait.
    """
    spans = hindered(history, fault, node)
    if spans is None or not _is_outage(history, fault):
        return
    wait_us = timeout_us if "state" in (fault.evidence or {}) else REACTION_US
    opened_us: dict[str, int] = {}
    for move in history.of(SessionMoved):
        if move["node"] == node:
            opened_us.setdefault(move["session"], move["t_us"])

    for t_us in opened_us.values():
        excused = any(start <= t_us <= end for start, end in spans)
        if fault.asked_us < t_us <= fault.to_us and not excused:
            yield Slowdown(max(fault.asked_us, t_us - wait_us), t_us, wait_us, fault.name)


def expiry_waits(history: History, session: str) -> Iterator[Block]:
    """Yields when the nodes had to wait for the expiry of a session that a fault on ZooKeeper's servers cost its client."""
    moves = [move for move in history.of(SessionMoved) if move["session"] == session]
    if not moves or moves[-1]["server"] is not None:
        return
    left_us = moves[-1]["t_us"]
    closes = (txn for txn in history.txns if txn["type"] == "close-session" and txn["session"] == session)
    closed_us = min((txn["t_us"] for txn in closes), default=FOREVER)

    for fault in fault_periods(history):
        if not _is_outage(history, fault) or fault.has(ZooKeeperWipe):
            continue
        reached_until_us = max(end for _, end in _reached(history, fault, moves))
        if not fault.asked_us <= left_us <= reached_until_us + REACTION_US:
            continue
        # A new leader of the ensemble gives every session its whole timeout again.
        due_us = max(left_us, _serving_us(history, fault)) + _aftermath_us(history, moves)
        until_us = min(closed_us, due_us, fault.to_us)
        if left_us < until_us:
            yield Block(left_us, until_us, fault.name)


def _is_outage(history: History, fault: FaultPeriod) -> bool:
    """Whether the fault stops the servers that its evidence names, while no other fault affects a server."""
    if not faulty_servers(fault) or not fault.has(ZooKeeperDown):
        return False
    if any(type(effect) not in (ZooKeeperDown, ZooKeeperWipe) for effect in fault.effects):
        return False
    for other in attempts(history):
        overlaps = other.asked_us < fault.end_us and fault.asked_us < other.end_us
        if overlaps and other is not fault and other.has(ZooKeeperDown, ZooKeeperLag):
            return False
    return True


def _outage(history: History, fault: FaultPeriod, moves: Sequence[SessionMovedLine]) -> Iterator[Span]:
    """Yields when the fault reached the node, and when the node was reconnecting. An outage lengthens its back-off."""
    yield from _reached(history, fault, moves)

    serving_us = _serving_us(history, fault)
    backoff_us = BACKOFF_FACTOR * (serving_us - fault.asked_us)
    outage = (fault.asked_us, serving_us + backoff_us)
    yield from reconnections(history, moves, outage)


def _reached(history: History, fault: FaultPeriod, moves: Sequence[SessionMovedLine]) -> Iterator[Span]:
    """Yields when no quorum served, and when one of these sessions was connected to a stopped server."""
    yield fault.asked_us, _serving_us(history, fault)
    if fault.has(ZooKeeperWipe):
        return
    for from_us, to_us in connections(moves, faulty_servers(fault)):
        if from_us <= _in_effect_us(fault):  # a server that grants a later connection is running again
            yield from_us, to_us


def _serving_us(history: History, fault: FaultPeriod) -> int:
    """Returns the time of the first proof that a quorum served despite the fault, or FOREVER."""
    evidence = fault.evidence or {}
    roles = {down.servers for down in fault.effects_of(ZooKeeperDown)}
    if fault.has(ZooKeeperWipe):
        return fault.applied_us
    if roles == {"follower"} and is_ensemble(history) and "client" not in evidence:  # a client's server may lead
        return fault.asked_us

    # Only a quorum grants or resumes a session. A leader that has lost its followers may still log a transaction.
    signs: list[Line] = [move for move in history.of(SessionMoved) if move["server"] is not None]
    if "all" not in roles:
        signs += history.txns
    proofs_us = [sign["t_us"] for sign in signs if sign["t_us"] > _in_effect_us(fault)]
    if evidence.get("leader") is not None and evidence["leader"] not in faulty_servers(fault):
        proofs_us.append(evidence.get("t_us", FOREVER))
    return min(proofs_us, default=FOREVER)


def _restarted_us(history: History, fault: FaultPeriod, moves: Sequence[SessionMovedLine]) -> int:
    """Returns when the new process had a session, the old sessions had ended, and the node had had the time to start."""
    node = moves[0]["node"]
    exits = (event for event in history.of(ProcessExited) if event["node"] == node and event["t_us"] >= fault.asked_us)
    exited_us = min((event["t_us"] for event in exits), default=FOREVER)
    connected = (move for move in moves if move["server"] is not None and move["t_us"] > exited_us)
    back_us = min((move["t_us"] for move in connected), default=FOREVER)

    old_sessions = {move["session"] for move in moves if move["t_us"] <= exited_us}
    for txn in history.txns:
        is_old = txn["type"] == "close-session" and txn["session"] in old_sessions
        if is_old and txn["t_us"] <= exited_us + _aftermath_us(history, moves):
            back_us = max(back_us, txn["t_us"])

    # The run starts when the nodes are ready.
    opened = (txn for txn in history.txns if txn["session"] == moves[0]["session"])
    opened_us = min((txn["t_us"] for txn in opened), default=moves[0]["t_us"])
    ready_us = min((event["t_us"] for event in history.of(RunStarted)), default=0)
    return int(back_us + STARTUP_FACTOR * max(0, ready_us - opened_us))


def _in_effect_us(fault: FaultPeriod) -> int:
    """Returns the time after which a recorded connection was certainly made after the injection."""
    return fault.applied_us + RECORD_SLACK_US


def _aftermath_us(history: History, moves: Sequence[SessionMovedLine]) -> int:
    sessions = {move["session"] for move in moves}
    timeouts_us = (grant["timeout_ms"] * 1000 for grant in history.of(SessionGranted) if grant["session"] in sessions)
    return AFTERMATH_TIMEOUTS * max(timeouts_us, default=FOREVER)
