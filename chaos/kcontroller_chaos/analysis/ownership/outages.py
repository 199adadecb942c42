"""When a node is paused, without ZooKeeper, or unable to lead."""

from __future__ import annotations

from kcontroller_chaos.analysis.faults import FaultPeriod, fault_periods
from kcontroller_chaos.analysis.intervals import Span, end_us
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.effects import Pause, ZooKeeperDown
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited, SessionGranted, ZkState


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


def unable_to_lead(history: History, node: int) -> list[Span]:
    """Returns when the node may have been unable to lead: it had a fault, was not running, or ZooKeeper had a fault."""
    contacts_us, last_us = _contacts_us(history, node), end_us(history)
    periods = [one.possible for one in fault_periods(history) if node in one.nodes or _may_stop_zookeeper(history, one)]
    for down_us in (0, *(int(one["t_us"]) for one in history.of(ProcessExited) if one["node"] == node)):
        periods.append((down_us, min((t_us for t_us in contacts_us if t_us > down_us), default=last_us)))
    return periods


def _may_stop_zookeeper(history: History, one: FaultPeriod) -> bool:
    if not one.declared:
        return not one.nodes
    return any(down.servers != "follower" or not _is_ensemble(history) for down in one.effects_of(ZooKeeperDown))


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
