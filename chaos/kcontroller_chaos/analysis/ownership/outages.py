"""When a node is paused, without ZooKeeper, or hindered from doing its work."""

from __future__ import annotations

from dataclasses import dataclass

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.intervals import Slowdown, Span, end_us, gaps
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.effects import (
    CLIENT,
    Exit,
    Halt,
    LinkCut,
    LinkDelay,
    LinkEffect,
    LinkReset,
    LinkUnreliable,
    Pause,
    SessionEnd,
    Starvation,
    ZooKeeperDown,
)
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import NodeStarted, ProcessExited, SessionGranted, ZkState

ROUND_TRIPS, MESSAGE_BYTES = 20, 4096
"""The traffic that a node is assumed to need at most to register or to take over."""


@dataclass(frozen=True, slots=True)
class Hindrances:
    """When a node may have been unable to work, and the faults that can only have delayed it by `extra_us`."""

    blocked: list[Span]
    slowdowns: list[Slowdown]

    def delay_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period the slowdowns can have taken."""
        return sum(max(0, min(extra, min(end, to_us) - max(start, from_us))) for start, end, extra in self.slowdowns)

    def free_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period the node certainly had for its work."""
        free = list(gaps(self.blocked, from_us, to_us))
        return max(0, sum(end - start for start, end in free) - self.delay_us(from_us, to_us))


def session_timeout_us(history: History, node: int) -> int:
    """Returns the longest session timeout that the node negotiated, or 0."""
    return max((one["timeout_ms"] * 1000 for one in history.of(SessionGranted) if one["node"] == node), default=0)


def pauses(history: History, node: int, *, all_processes: bool = False) -> list[Span]:
    """Returns when the node may have been paused. `all_processes` leaves out pauses of only its main process."""
    found = ((one, pause) for one in fault_periods(history) if node in one.nodes for pause in one.effects_of(Pause))
    return [one.possible for one, pause in found if not (all_processes and pause.main_only)]


def without_zookeeper(history: History, node: int) -> list[Span]:
    """Returns when the node certainly received no response from ZooKeeper."""
    periods: list[Span] = []
    for one in fault_periods(history):
        from_us, to_us = one.certain
        if one.cuts_off(node):
            periods.append((from_us, to_us))
        elif _stops_all_servers(history, one):
            # The servers respond again some time before their restart is recorded.
            periods.append((from_us, min([to_us, *(t_us for t_us in _contacts_us(history, node) if t_us > from_us)])))
    return [(from_us, to_us) for from_us, to_us in periods if from_us < to_us]


def hindrances(history: History, node: int) -> Hindrances:
    """Returns what affected this node: its own faults, those of ZooKeeper, and the times at which it was not running."""
    result, starts_us = Hindrances([], []), [0]
    for one in fault_periods(history):
        from_us, to_us = one.possible
        own = node in one.nodes
        links = [effect for effect in one.effects_of(LinkEffect) if own and effect.link != CLIENT]
        if _blocks(history, one, own=own) or any(isinstance(link, LinkCut | LinkUnreliable) for link in links):
            result.blocked.append((from_us, to_us))
        elif any(isinstance(link, LinkReset) for link in links):
            result.blocked.append((from_us, one.applied_us))
        elif one.has(ZooKeeperDown):  # the node may wait for this follower until it tries another server
            result.slowdowns.append(Slowdown(from_us, to_us, session_timeout_us(history, node) or to_us - from_us))
        if delays := [link.round_trip_us(MESSAGE_BYTES) for link in links if isinstance(link, LinkDelay)]:
            result.slowdowns.append(Slowdown(from_us, to_us, ROUND_TRIPS * max(delays)))
        if own and one.fault is None and one.has(Exit):
            starts_us.append(one.to_us)  # a test's restart is recorded before the node starts
    starts_us += [int(one["t_us"]) for one in history.of(ProcessExited) if one["node"] == node]
    contacts_us, last_us = _contacts_us(history, node), end_us(history)
    for down_us in starts_us:
        result.blocked.append((down_us, min((t_us for t_us in contacts_us if t_us > down_us), default=last_us)))
    return result


def _blocks(history: History, one: FaultPeriod, *, own: bool) -> bool:
    """Whether the fault can stop a node otherwise than through its links. `own` is whether it targets that node."""
    if not one.declared:
        return own or not one.nodes
    if any(down.servers != "follower" or not _is_ensemble(history) for down in one.effects_of(ZooKeeperDown)):
        return True
    if not one.effects:  # a fault inside a built-in node can hold the thread that does the work
        return own and bool(history.of(NodeStarted))
    lingers = any(end.linger_ms for end in one.effects_of(SessionEnd))
    return lingers or (own and one.has(Pause, Starvation, Exit, Halt, SessionEnd))


def _stops_all_servers(history: History, one: FaultPeriod) -> bool:
    return any(down.servers == "all" or not _is_ensemble(history) for down in one.effects_of(ZooKeeperDown))


def _is_ensemble(history: History) -> bool:
    """Only an ensemble has elections, whose epoch is in a zxid from bit 32. The history counts wipes from bit 48."""
    return any(int(txn["zxid"]) >> 32 & 0xFFFF for txn in history.txns)


def _contacts_us(history: History, node: int) -> list[int]:
    """Returns the times at which the node opened or resumed a session, or wrote to ZooKeeper."""
    nodes = nodes_of_sessions(history)
    events = [one for one in history.of(SessionGranted) if one["node"] == node]
    events += [one for one in history.of(ZkState) if node_of(one) == node and one["state"] == "connected"]
    events += [txn for txn in history.txns if nodes.get(str(txn["session"])) == node and txn["type"] != "close-session"]
    return [int(event["t_us"]) for event in events]
