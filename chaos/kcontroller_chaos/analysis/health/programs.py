"""When a node of a user's program could work, was paused, or was without ZooKeeper."""

from collections.abc import Iterator

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.health.impairments import Impairment, Part
from kcontroller_chaos.analysis.health.latency import is_slight_latency
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.health.recoveries import connection_attempts, hindered
from kcontroller_chaos.analysis.health.servers import exposure, is_ensemble
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.analysis.intervals import ALWAYS, Block, Slowdown, Span, Stretches, end_us
from kcontroller_chaos.analysis.tolerances import AFTERMATH_TIMEOUTS, PROGRAM_WORK, SHUTDOWN_US
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.effects import (
    CLIENT,
    ZOOKEEPER,
    Exit,
    LinkReset,
    Pause,
    SessionEnd,
    ZooKeeperDown,
    ZooKeeperIsolation,
    ZooKeeperLag,
)
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import Line, ProcessExitedLine, SessionMovedLine
from pytest_kcontroller.model.history import NodeStarted, ProcessExited, SessionGranted, SessionMoved, ZkState

_NEEDED = (Part.PROCESS, Part.LIFE, Part.ZOOKEEPER, Part.CONTROL, Part.DATA)


def session_timeout_us(history: History, node: int) -> int:
    """Returns the longest session timeout that the node negotiated, or 0."""
    return max((grant["timeout_ms"] * 1000 for grant in history.of(SessionGranted) if grant["node"] == node), default=0)


def unpaused(history: History, node: int, *, any_process: bool = False) -> Stretches:
    """Returns when the node was certainly not paused. With `any_process`, a pause of only its main process is none."""
    blocks = []
    for fault in fault_periods(history):
        for pause in fault.effects_of(Pause):
            if node in fault.nodes and not (any_process and pause.main_only):
                blocks.append(Block(*fault.possible, fault.name))
    return unstalled(history).blocked(blocks)


def without_zookeeper(history: History, node: int) -> list[Span]:
    """Returns when the node certainly received no response from ZooKeeper."""
    periods: list[Span] = []
    for fault in fault_periods(history):
        from_us, to_us = fault.certain
        if fault.cuts_off(node):
            periods.append((from_us, to_us))
        elif _stops_all_servers(history, fault):
            # The servers respond again some time before their restart is recorded.
            contacts_us = [t_us for t_us in _contacts_us(history, node) if t_us > from_us]
            periods.append((from_us, min([to_us, *contacts_us])))
    return [(from_us, to_us) for from_us, to_us in periods if from_us < to_us]


def disconnected_since_us(history: History, node: int, session: str, *, possibly: bool = False) -> int | None:
    """Returns when a session lost its connection, if it has not been seen since and may be about to expire.

    A recorded loss counts, and so does a silence of two thirds of the timeout, after which a client gives up. With
    `possibly`, so do any fault that hinders the node and a newer session, although a node may also use both.
    """
    timeout_us = session_timeout_us(history, node)
    last_us = end_us(history)
    losses = [(start, end) for start, end in without_zookeeper(history, node) if 3 * (end - start) >= 2 * timeout_us]
    for fault in fault_periods(history):
        if node in fault.nodes and any(reset.link == ZOOKEEPER for reset in fault.effects_of(LinkReset)):
            losses.append((fault.asked_us, fault.applied_us))

    grants = [grant for grant in history.of(SessionGranted) if grant["node"] == node and grant["t_us"] <= last_us]
    if possibly:
        first_us = {grant["session"]: grant["t_us"] for grant in reversed(grants)}
        losses += [(t_us, t_us) for t_us in first_us.values()]
        losses += [fault.possible for fault in fault_periods(history) if _concerns(history, fault, node)]

    events = (*grants, *_connections(history, node), *history.of(ZkState), *history.txns)
    signs_us = (event["t_us"] for event in events if event.get("session") == session)
    seen_us = max((t_us for t_us in signs_us if t_us <= last_us), default=0)
    recent = (start for start, end in losses if seen_us < start and last_us - end < AFTERMATH_TIMEOUTS * timeout_us)
    since_us = min(recent, default=None)
    moves = [move for move in history.of(SessionMoved) if move["session"] == session and move["t_us"] <= last_us]
    if since_us is None and moves and moves[-1]["server"] is None:
        return _unexpired_since_us(history, moves[-1]["t_us"], timeout_us)
    return since_us


def _unexpired_since_us(history: History, lost_us: int, timeout_us: int) -> int | None:
    """Returns `lost_us`, unless a session without a client would have expired since. An outage restarts its timeout."""
    outages_us = [fault.to_us for fault in fault_periods(history) if fault.has(ZooKeeperDown)]
    due_us = max([lost_us, *outages_us]) + AFTERMATH_TIMEOUTS * timeout_us
    return lost_us if end_us(history) < due_us else None


def able(history: History, node: int) -> Stretches:
    """Returns when the node was running, and no fault on it or on ZooKeeper can have stopped it.

    A fault counts for its whole period, unless the node's connections show when it wore off.
    """
    parts = list(_NEEDED)
    if history.of(NodeStarted):  # only built-in nodes have tasks
        parts.append(Part.TASKS)

    health = Health(history)
    blocking: list[Impairment] = []
    slowdowns: list[Slowdown] = []
    for impairment in health.impairments(*parts):
        fault = impairment.fault
        if fault is None or not _concerns(history, fault, node):
            continue
        if not fault.fired and not fault.has(ZooKeeperLag):  # a lag that was too short to observe has still acted
            continue

        from_us, to_us = fault.possible
        on_zookeeper_itself = impairment.part is Part.ZOOKEEPER and impairment.node is None
        shown = hindered(history, fault, node)
        timeout_us = session_timeout_us(history, node) or to_us - from_us
        if on_zookeeper_itself:
            slowdowns += connection_attempts(history, fault, node, timeout_us)

        if fault.has(ZooKeeperIsolation, ZooKeeperLag):
            if impairment.node in (None, node):
                blocking.append(impairment._replace(end_us=min(impairment.end_us, to_us)))
        elif fault.declared and on_zookeeper_itself and _spares_the_quorum(history, fault):
            # The node may wait for this follower until it tries another server.
            for start, end in [fault.possible] if shown is None else shown:
                slowdowns.append(Slowdown(start, end, timeout_us, impairment.cause))
        elif shown is not None:
            blocking += [impairment._replace(start_us=start, end_us=end) for start, end in shown]
        elif fault.has(LinkReset) and impairment.end_us == fault.applied_us:
            blocking.append(impairment)  # a reset is over once it is applied
        elif impairment.node not in (None, node) and _only_ends_other_sessions(fault, node):
            for start, end in _lingering(history, fault):
                blocking.append(impairment._replace(start_us=start, end_us=end))
        else:
            blocking.append(impairment._replace(end_us=to_us))

    stretches = health.working(blocking, PROGRAM_WORK) & Stretches(ALWAYS.spans, tuple(slowdowns))
    return stretches.blocked(_downtimes(history, node))


def unprovoked_exits_us(history: History, node: int) -> set[int]:
    """Returns the times of the node's exits that no fault on it or on ZooKeeper can have caused."""
    timeout_us = session_timeout_us(history, node)
    faults = [fault for fault in fault_periods(history) if not fault.declared or _concerns(history, fault, node)]
    faults = [fault for fault in faults if not is_slight_latency(fault, CLIENT)]
    result = set()
    for event in history.of(ProcessExited):
        if event["node"] == node and not any(_provokes(history, fault, event, timeout_us) for fault in faults):
            result.add(event["t_us"])
    return result


def _provokes(history: History, fault: FaultPeriod, exited: ProcessExitedLine, timeout_us: int) -> bool:
    exited_us = exited["t_us"]
    shown = hindered(history, fault, exited["node"])
    if shown is None:
        return fault.reaches(exited_us, timeout_us)
    for start, end in shown:
        follows_from_exit = start > max(fault.asked_us, exited_us - SHUTDOWN_US)  # an exit closes the connections too
        if not follows_from_exit and start <= exited_us <= end + AFTERMATH_TIMEOUTS * timeout_us:
            return True
    return False


def _concerns(history: History, fault: FaultPeriod, node: int) -> bool:
    if exposed := exposure(history, fault):
        return bool(exposed.get(node))
    lingers = any(end.linger_ms for end in fault.effects_of(SessionEnd))
    return node in fault.nodes or not fault.nodes or lingers or fault.has(ZooKeeperDown)


def _only_ends_other_sessions(fault: FaultPeriod, node: int) -> bool:
    return node not in fault.nodes and all(isinstance(effect, SessionEnd) for effect in fault.effects)


def _lingering(history: History, fault: FaultPeriod) -> Iterator[Span]:
    """Yields the parts of the fault in which any node may have to wait for the znodes of an ended session."""
    linger_us = round(1000 * max(effect.linger_ms for effect in fault.effects_of(SessionEnd)))
    removals_us = [txn["t_us"] for txn in history.txns if txn["type"] == "close-session"]
    removals_us.append(end_us(history))  # a removal may still be due
    for removed_us in removals_us:
        from_us = max(fault.asked_us, removed_us - linger_us)
        to_us = min(fault.to_us, removed_us)
        if from_us <= to_us:
            yield from_us, to_us


def _spares_the_quorum(history: History, fault: FaultPeriod) -> bool:
    return is_ensemble(history) and all(down.servers == "follower" for down in fault.effects_of(ZooKeeperDown))


def _downtimes(history: History, node: int) -> Iterator[Block]:
    """Yields when the node was down: from the start, and from each exit, until it contacts ZooKeeper."""
    starts_us = [0]
    starts_us += [int(event["t_us"]) for event in history.of(ProcessExited) if event["node"] == node]
    for period in fault_periods(history):
        if node in period.nodes and not period.fault and period.has(Exit):
            starts_us.append(period.to_us)  # a test's restart is recorded before the node starts

    contacts_us = _contacts_us(history, node)
    last_us = end_us(history)
    for down_us in starts_us:
        up_us = min((t_us for t_us in contacts_us if t_us > down_us), default=last_us)
        yield Block(down_us, max(down_us, up_us), f"the start of node {node}")


def _stops_all_servers(history: History, fault: FaultPeriod) -> bool:
    return any(down.servers == "all" or not is_ensemble(history) for down in fault.effects_of(ZooKeeperDown))


def _contacts_us(history: History, node: int) -> list[int]:
    """Returns the times at which the node opened or resumed a session, or wrote to ZooKeeper."""
    nodes = nodes_of_sessions(history)
    events: list[Line] = [grant for grant in history.of(SessionGranted) if grant["node"] == node]
    events += _connections(history, node)
    events += [event for event in history.of(ZkState) if node_of(event) == node and event["state"] == "connected"]
    events += [txn for txn in history.txns if nodes.get(str(txn["session"])) == node and txn["type"] != "close-session"]
    return [int(event["t_us"]) for event in events]


def _connections(history: History, node: int) -> list[SessionMovedLine]:
    """Returns the moves of the node's sessions to a server. During a one-way cut, the node does not get the response."""
    cuts = [fault.certain for fault in fault_periods(history) if fault.cuts_off(node)]
    moves = [move for move in history.of(SessionMoved) if move["node"] == node and move["server"] is not None]
    return [move for move in moves if not any(start <= move["t_us"] < end for start, end in cuts)]
