"""Translates the effects of faults and test actions into impairments. A fault that declares none impairs everything."""

from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.health.servers import exposure
from kcontroller_chaos.analysis.intervals import FOREVER, Span
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.effects import (
    CONTROL,
    DATA,
    ZOOKEEPER,
    Effect,
    Exit,
    Halt,
    LinkDelay,
    LinkEffect,
    LinkReset,
    LogDirOffline,
    Pause,
    SessionEnd,
    Starvation,
    ZooKeeperDown,
    ZooKeeperLag,
)
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import (
    AnswerLost,
    HoldReached,
    HoldReleased,
    NodeStarted,
    TestAction,
    ZkState,
)
from pytest_kcontroller.runtime.holds import REPLY, REQUEST, SENDER


class Part(Enum):
    PROCESS = auto()
    """The node does not run: it is paused or frozen."""
    LIFE = auto()
    """The node's process may end."""
    STOPPING = auto()
    """The node was asked to shut down, and has not started again."""
    TASKS = auto()
    """Something inside a built-in node, for a fault without effects. Its hold points tell which part, and when."""
    EVENTS = auto()
    """The controller's event thread, which also renews the session and runs for election."""
    ZOOKEEPER = auto()
    """The node's link to ZooKeeper, or its session."""
    CONTROL = auto()
    """The control requests from `node` to `peer`, and their responses."""
    TO_BROKER = auto()
    """Of the control requests, only those of a controller."""
    TO_CONTROLLER = auto()
    """Of the control requests, only those of a broker."""
    DATA = auto()
    """The fetches of `node` from `peer`."""
    LOG_DIR = auto()
    """One of the node's log directories."""
    APPENDS = auto()
    """The node may be unable to store records, even before it notices that and halts."""


class Impairment(NamedTuple):
    """A period in which a part does not work, or works with a `delay`. `node` and `peer` are None for every node."""

    part: Part
    node: int | None
    peer: int | None
    start_us: int
    end_us: int
    cause: str
    fault: FaultPeriod | None = None
    """The fault that declares it. None if it comes from the events of a node or of ZooKeeper."""
    delay: LinkDelay | None = None


_PLANES = {CONTROL: Part.CONTROL, DATA: Part.DATA}
_TO_CONTROLLER = ("AlterPartition", "ControlledShutdown")


def fault_impairments(history: History, session_timeout_us: int) -> Iterator[Impairment]:
    """Yields the impairments of all faults, test actions and hold points.

    `session_timeout_us` is how long the nodes' ZooKeeper clients may back off.
    """
    for period in attempts(history):
        if not period.nodes and not period.fired:
            continue  # it found no target
        whole = Impairment(Part.PROCESS, None, None, period.asked_us, period.end_us, period.name, period)
        everywhere = whole._replace(end_us=period.end_us + session_timeout_us)
        if not period.declared:
            yield from (everywhere._replace(part=part) for part in Part)

        exposed = exposure(history, period)
        if exposed:
            yield from _of_server(period, exposed, session_timeout_us)
        elif period.has(ZooKeeperDown):
            yield everywhere._replace(part=Part.ZOOKEEPER)

        for node in period.nodes:
            if period.applied_us > period.asked_us:  # a node at a crash point is frozen until the fault is applied
                yield whole._replace(node=node, end_us=period.applied_us, fault=None)
            if not period.effects:
                yield whole._replace(part=Part.TASKS, node=node)
            for effect in period.effects:
                if not (exposed and isinstance(effect, ZooKeeperLag)):
                    yield from _of_effect(history, period, effect, whole._replace(node=node))
    yield from _holds(history)


def _of_server(period: FaultPeriod, exposed: Mapping[int, Sequence[Span]], back_off_us: int) -> Iterator[Impairment]:
    """Yields the impairments of the nodes that a fault on a ZooKeeper server reached.

    A lagging server delays its clients. An isolated one blocks them, and they may still back off after the healing.
    """
    lag = next(iter(period.effects_of(ZooKeeperLag)), None)
    for node, spans in exposed.items():
        for start_us, end_us in spans:
            backs_off = lag is None and end_us == period.end_us
            until_us = end_us + back_off_us if backs_off else end_us
            yield Impairment(Part.ZOOKEEPER, node, None, start_us, until_us, period.name, period, lag)


def _of_effect(history: History, period: FaultPeriod, effect: Effect, whole: Impairment) -> list[Impairment]:
    """Returns the impairments that one effect causes on one node.

    `whole` impairs the process of one of the fault's nodes, for as long as the fault lasts.
    """
    match effect:
        case Pause() | Starvation():
            return [whole]
        case Exit(graceful=True):
            until_us = _next_start_us(history, whole.node, whole.start_us, whole.end_us)
            return [whole._replace(part=Part.LIFE), whole._replace(part=Part.STOPPING, end_us=until_us)]
        case Exit():
            return [whole._replace(part=Part.LIFE)]
        case Halt():
            return [whole._replace(part=Part.LIFE), whole._replace(part=Part.APPENDS)]
        case LogDirOffline():
            return [whole._replace(part=Part.LOG_DIR), whole._replace(part=Part.APPENDS)]
        case SessionEnd() if period.fault is None:
            return [whole._replace(part=Part.ZOOKEEPER, end_us=_expired_us(history, whole.node, period.asked_us))]
        case SessionEnd():
            lost = whole._replace(part=Part.ZOOKEEPER, end_us=period.applied_us if effect.at_once else period.end_us)
            return [lost, *_late_closes(history, period, round(effect.linger_ms * 1000))]
        case LinkReset():
            return _on_links(whole._replace(end_us=period.applied_us), effect)
        case LinkDelay():
            return _on_links(whole._replace(delay=effect), effect)
        case LinkEffect():
            return _on_links(whole, effect)
        case _:
            return []


def _next_start_us(history: History, node: int | None, after_us: int, default_us: int) -> int:
    starts = (event["t_us"] for event in history.of(NodeStarted) if event["node"] == node and event["t_us"] > after_us)
    return next(starts, default_us)


def _on_links(whole: Impairment, effect: LinkEffect) -> list[Impairment]:
    """Returns the impairments of the links that the effect covers.

    A fault in one direction impairs the whole link, because a request needs its response.
    """
    if effect.link not in _PLANES:
        return [whole._replace(part=Part.ZOOKEEPER)] if effect.link == ZOOKEEPER else []
    outbound = whole._replace(part=_PLANES[effect.link], peer=None if effect.peer < 0 else effect.peer)
    inbound = outbound._replace(node=outbound.peer, peer=outbound.node)
    anywhere = outbound._replace(node=None, peer=None)
    by_connections = {"outbound": [outbound], "inbound": [inbound], "both": [outbound, inbound], "any": [anywhere]}
    return by_connections[effect.connections]


def _expired_us(history: History, node: int | None, start_us: int) -> int:
    """Returns the time by which a session that a test expired had ended.

    A test's call returns once the node's session has ended, which is before its next session and the next action.
    """
    sessions = nodes_of_sessions(history)
    opened = (txn for txn in history.txns if txn["type"] == "create-session" and sessions.get(txn["session"]) == node)
    events = (*opened, *history.of(TestAction))
    return min((event["t_us"] for event in events if event["t_us"] > start_us), default=FOREVER)


def _late_closes(history: History, period: FaultPeriod, delay_us: int) -> Iterator[Impairment]:
    """Yields an impairment for each node's session whose end the fault delayed.

    Any session that ends during the fault is dead for `delay_us` before ZooKeeper's log shows it.
    """
    if not delay_us:
        return
    nodes = {event["session"]: node_of(event) for event in history.of(ZkState)}
    for txn in history.txns:
        if txn["type"] != "close-session" or txn["session"] not in nodes:
            continue
        dead_us = txn["t_us"] - delay_us
        if period.asked_us <= dead_us <= period.end_us:
            yield Impairment(Part.ZOOKEEPER, nodes[txn["session"]], None, dead_us, txn["t_us"], period.name)


def _holds(history: History) -> Iterator[Impairment]:
    """Yields the impairments of hold points and lost responses.

    A hold point impairs a node only while a task waits there, and at most until the node's next start.
    """
    releases: dict[tuple[str, str], list[int]] = {}
    for release in history.of(HoldReleased):
        releases.setdefault((release["writer"], release["point"]), []).append(release["t_us"])

    for event in history.of(HoldReached):
        node = node_of(event)
        start_us = event["t_us"]
        # With as many releases as arrivals, any pairing covers the same time.
        times = releases.get((event["writer"], event["point"]))
        end_us = times.pop(0) if times else _next_start_us(history, node, start_us, FOREVER)
        yield _at_point(history, event["point"], node, start_us, end_us)

    for lost in history.of(AnswerLost):
        yield _at_point(history, lost["point"], node_of(lost), lost["t_us"], lost["t_us"])


def _at_point(history: History, point: str, node: int | None, start_us: int, end_us: int) -> Impairment:
    cause = f"the hold point {point}"
    for fault in reversed(attempts(history)):
        holds_here = node in fault.nodes and (fault.evidence or {}).get("point") == point
        if holds_here and fault.asked_us <= start_us <= fault.end_us:
            cause = fault.name
            break

    name, _, suffix = point.partition(":")
    if name == SENDER:
        return Impairment(Part.TO_BROKER, node, int(suffix) if suffix else None, start_us, end_us, cause)
    if name in (REQUEST, REPLY):
        part = Part.TO_CONTROLLER if suffix in _TO_CONTROLLER else Part.TO_BROKER
        return Impairment(part, None, node, start_us, end_us, cause)
    return Impairment(Part.EVENTS, node, None, start_us, end_us, cause)
