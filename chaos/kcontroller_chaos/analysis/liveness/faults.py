"""Translates the faults of a history into impairments. A kind that is not listed here impairs everything."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.liveness.impairments import Impairment, Part, both_ways
from kcontroller_chaos.checking import node_of
from kcontroller_chaos.history.fault_kinds import builtin_kind
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import (
    AnswerLost,
    FaultApplied,
    FaultAsked,
    FaultHealed,
    FaultNotApplied,
    FaultSkipped,
    HoldReached,
    HoldReleased,
    NodeStarted,
    ZkState,
)
from pytest_kcontroller.runtime.holds import REPLY, REQUEST, SENDER

STOPPING = ("graceful_stop", "restart")
"""The faults that begin a controlled shutdown."""
_SHOWN_BY_EVENTS = (
    *STOPPING,
    *("kill", "bounce", "disk_wipe", "power_failure", "disk_full", "depose", "clock_jump"),
    *("hold", "hold_request", "stall", "drop_reply"),
)
"""Faults that impair nothing beyond what process events, hold events and ZooKeeper's log show."""
_ON_ZOOKEEPER_LINK = ("session_expiry", "expiry_storm", "session_flap", "zombie_session", "late_ephemerals")
_CUTS = ("partition", "flap", "reset", "timeout", "limit_data")
_SLOW = ("latency", "bandwidth", "slicer", "slow_close")
_LINKS = {"control": Part.CONTROL, "data": Part.DATA}
_TO_CONTROLLER = ("AlterPartition", "ControlledShutdown")


def fault_impairments(history: History, *, session_timeout_us: int, message_bytes: int) -> Iterator[Impairment]:
    """Yields the impairments of all faults. `message_bytes` is the size of the largest exchange on a link."""
    applied = _times(history, FaultApplied, FaultNotApplied, FaultSkipped)
    healed = _times(history, FaultHealed, FaultNotApplied, FaultSkipped)
    for asked in history.of(FaultAsked):
        key, start_us = (asked["fault"], asked["node"]), int(asked["t_us"])
        applied_us, healed_us = (
            next((t_us for t_us in times.get(key, ()) if t_us >= start_us), FOREVER) for times in (applied, healed)
        )
        if healed_us == start_us and not asked["nodes"]:
            continue  # it found no target
        if not _is_known(builtin_kind(asked)):
            for part in Part:
                yield Impairment(part, None, None, start_us, healed_us + session_timeout_us)
            continue
        for node in asked["nodes"]:
            if applied_us > start_us:  # a node at a crash point is frozen until the fault is applied
                yield Impairment(Part.PROCESS, node, None, start_us, applied_us)
            whole = Impairment(Part.PROCESS, node, None, start_us, healed_us)
            yield from _of_fault(asked, whole, applied_us, message_bytes)
        if asked["fault_kind"] == "late_ephemerals":
            yield from _late_closes(history, start_us, healed_us, asked["parameters"]["delay_ms"] * 1000)
    yield from _holds(history)


def _times(history: History, *kinds: Any) -> dict[tuple[str, int | None], list[int]]:
    times: dict[tuple[str, int | None], list[int]] = {}
    for event in sorted((event for kind in kinds for event in history.of(kind)), key=lambda event: event["t_us"]):
        times.setdefault((event["fault"], event["node"]), []).append(event["t_us"])
    return times


def _is_known(kind: str) -> bool:
    others = ("pause", "log_dir_failure", "lagging_follower")
    return kind in (*_SHOWN_BY_EVENTS, *_ON_ZOOKEEPER_LINK, *_CUTS, *_SLOW, *others)


def _of_fault(asked: Event, whole: Impairment, applied_us: int, message_bytes: int) -> list[Impairment]:
    """Returns the impairments on one node. `whole` has that node and the time from injection to healing."""
    kind, mode, parameters = asked["fault_kind"], asked["mode"], asked["parameters"]
    if kind == "reset" or (kind, mode) == ("session_expiry", "server"):  # over as soon as it is applied
        whole = whole._replace(end_us=applied_us)
    if kind == "pause":
        return [whole]
    if kind == "log_dir_failure":
        return [whole._replace(part=Part.LOG_DIR)]
    if kind == "lagging_follower":
        return [whole._replace(part=Part.ZOOKEEPER, round_trip_us=parameters["lag_ms"] * 1000)]
    if kind in _ON_ZOOKEEPER_LINK:
        return [whole._replace(part=Part.ZOOKEEPER)]
    if kind in _SLOW:
        return _on_links(whole._replace(round_trip_us=_round_trip_us(kind, parameters, message_bytes)), asked)
    return _on_links(whole, asked) if kind in _CUTS else []


def _on_links(whole: Impairment, asked: Event) -> list[Impairment]:
    """A fault in one direction impairs the whole link, because a request needs its response."""
    mode, peer = asked["mode"], asked["parameters"].get("peer", -1)
    zookeeper = whole._replace(part=Part.ZOOKEEPER)
    if mode == "zookeeper":
        return [zookeeper]
    if mode in _LINKS:
        return both_ways(whole._replace(part=_LINKS[mode], peer=None if peer < 0 else peer))
    outbound = [whole._replace(part=part) for part in _LINKS.values()]
    inbound = [one._replace(node=None, peer=whole.node) for one in outbound]
    by_mode = {"outbound": outbound, "inbound": inbound, "all": [*outbound, *inbound, zookeeper]}
    return by_mode.get(mode, [one._replace(node=None) for one in outbound])  # a partition into groups


def _round_trip_us(kind: str, parameters: Mapping[str, Any], message_bytes: int) -> int:
    if kind == "bandwidth":
        return int(2 * message_bytes * 1000 // parameters["rate_kb_s"])
    if kind == "slicer":
        slices = 1 + message_bytes // max(1, parameters["average_size"] - parameters["size_variation"])
        return int(2 * slices * parameters["delay_us"])
    return int(2 * (parameters["delay_ms"] + parameters.get("jitter_ms", 0)) * 1000)


def _late_closes(history: History, start_us: int, end_us: int, delay_us: int) -> Iterator[Impairment]:
    """Any session that ends during `late_ephemerals` is dead for `delay_us` before ZooKeeper's log shows it."""
    nodes = {event["session"]: node_of(event) for event in history.of(ZkState)}
    for txn in history.txns:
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
