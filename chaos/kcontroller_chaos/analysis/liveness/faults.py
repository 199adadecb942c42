"""Translates the effects of faults and test actions into impairments. A fault that declares none impairs everything."""

from __future__ import annotations

from collections.abc import Iterator

from kcontroller_chaos.analysis.faults import FaultPeriod, attempts
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.liveness.impairments import Impairment, Part
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.effects import (
    CONTROL,
    DATA,
    ZOOKEEPER,
    Effect,
    LinkDelay,
    LinkEffect,
    LinkReset,
    LogDirOffline,
    Pause,
    SessionEnd,
    Starvation,
    ZooKeeperDown,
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

_PLANES = {CONTROL: Part.CONTROL, DATA: Part.DATA}
_TO_CONTROLLER = ("AlterPartition", "ControlledShutdown")


def fault_impairments(history: History, *, session_timeout_us: int, message_bytes: int) -> Iterator[Impairment]:
    """Yields the impairments of all faults. `message_bytes` is the size of the largest exchange on a link."""
    for period in attempts(history):
        start_us, end_us = period.asked_us, period.end_us
        if not period.nodes and not period.fired:
            continue  # it found no target
        if not period.declared:
            yield from (Impairment(part, None, None, start_us, end_us + session_timeout_us) for part in Part)
        if period.has(ZooKeeperDown):  # the clients back off
            yield Impairment(Part.ZOOKEEPER, None, None, start_us, end_us + session_timeout_us)
        for node in period.nodes:
            if period.applied_us > start_us:  # a node at a crash point is frozen until the fault is applied
                yield Impairment(Part.PROCESS, node, None, start_us, period.applied_us)
            for effect in period.effects:
                yield from _of_effect(history, period, effect, node, message_bytes)
    yield from _holds(history)


def _of_effect(history: History, period: FaultPeriod, effect: Effect, node: int, size: int) -> list[Impairment]:
    """Exits impair nothing here, because the history has the events of processes."""
    whole = Impairment(Part.PROCESS, node, None, period.asked_us, period.end_us)
    match effect:
        case Pause() | Starvation():
            return [whole]
        case LogDirOffline():
            return [whole._replace(part=Part.LOG_DIR)]
        case SessionEnd() if period.fault is None:
            return [whole._replace(part=Part.ZOOKEEPER, end_us=_expired_us(history, node, period.asked_us))]
        case SessionEnd():
            lost = whole._replace(part=Part.ZOOKEEPER, end_us=period.applied_us if effect.at_once else period.end_us)
            return [lost, *_late_closes(history, period.asked_us, period.end_us, round(effect.linger_ms * 1000))]
        case LinkReset():
            return _on_links(whole._replace(end_us=period.applied_us), effect)
        case LinkDelay():
            return _on_links(whole._replace(round_trip_us=effect.round_trip_us(size)), effect)
        case LinkEffect():
            return _on_links(whole, effect)
        case _:
            return []


def _on_links(whole: Impairment, effect: LinkEffect) -> list[Impairment]:
    """A fault in one direction impairs the whole link, because a request needs its response."""
    if effect.link not in _PLANES:
        return [whole._replace(part=Part.ZOOKEEPER)] if effect.link == ZOOKEEPER else []
    outbound = whole._replace(part=_PLANES[effect.link], peer=None if effect.peer < 0 else effect.peer)
    inbound = outbound._replace(node=outbound.peer, peer=outbound.node)
    anywhere = outbound._replace(node=None, peer=None)
    return {"outbound": [outbound], "inbound": [inbound], "both": [outbound, inbound], "any": [anywhere]}[
        effect.connections
    ]


def _expired_us(history: History, node: int, start_us: int) -> int:
    """A test's call returns once the node's session has ended, which is before its next session and the next action."""
    sessions = nodes_of_sessions(history)
    opened = (txn for txn in history.txns if txn["type"] == "create-session" and sessions.get(txn["session"]) == node)
    return min((one["t_us"] for one in (*opened, *history.of(TestAction)) if one["t_us"] > start_us), default=FOREVER)


def _late_closes(history: History, start_us: int, end_us: int, delay_us: int) -> Iterator[Impairment]:
    """Any session that ends in this period is dead for `delay_us` before ZooKeeper's log shows it."""
    nodes = {event["session"]: node_of(event) for event in history.of(ZkState)}
    for txn in history.txns if delay_us else ():
        if txn["type"] == "close-session" and start_us <= txn["t_us"] - delay_us <= end_us and txn["session"] in nodes:
            yield Impairment(Part.ZOOKEEPER, nodes[txn["session"]], None, txn["t_us"] - delay_us, txn["t_us"])


def _holds(history: History) -> Iterator[Impairment]:
    """A hold point impairs a node only while a task waits there, and at most until the node's next start."""
    releases: dict[tuple[str, str], list[int]] = {}
    for event in history.of(HoldReleased):
        releases.setdefault((event["writer"], event["point"]), []).append(event["t_us"])
    for event in history.of(HoldReached):
        node, start_us = node_of(event), event["t_us"]
        # With as many releases as arrivals, any pairing covers the same time.
        if times := releases.get((event["writer"], event["point"])):
            end_us = times.pop(0)
        else:
            starts = (one["t_us"] for one in history.of(NodeStarted) if one["node"] == node and one["t_us"] > start_us)
            end_us = next(starts, FOREVER)
        yield _at_point(event["point"], node, start_us, end_us)
    for event in history.of(AnswerLost):
        yield _at_point(event["point"], node_of(event), event["t_us"], event["t_us"])


def _at_point(point: str, node: int | None, start_us: int, end_us: int) -> Impairment:
    name, _, suffix = point.partition(":")
    if name == SENDER:
        return Impairment(Part.TO_BROKER, node, int(suffix) if suffix else None, start_us, end_us)
    if name in (REQUEST, REPLY):
        part = Part.TO_CONTROLLER if suffix in _TO_CONTROLLER else Part.TO_BROKER
        return Impairment(part, None, node, start_us, end_us)
    return Impairment(Part.EVENTS, node, None, start_us, end_us)
