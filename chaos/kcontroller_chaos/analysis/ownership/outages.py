"""When a node is paused, without ZooKeeper, or unable to lead, and arithmetic on such periods of run time."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from kcontroller_chaos.analysis.ownership.disruptions import Disruption, disruptions
from kcontroller_chaos.analysis.ownership.znodes import end_us
from kcontroller_chaos.checking import node_of, nodes_of_sessions
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProcessExited, SessionGranted, ZkState

Period = tuple[int, int]


def merged(periods: Iterable[Period]) -> list[Period]:
    """Returns the periods in order, with those that overlap or touch joined."""
    result: list[Period] = []
    for from_us, to_us in sorted(periods):
        if result and from_us <= result[-1][1]:
            result[-1] = result[-1][0], max(result[-1][1], to_us)
        else:
            result.append((from_us, to_us))
    return result


def gaps(periods: Iterable[Period], from_us: int, to_us: int) -> Iterator[Period]:
    """Yields the parts of the time from `from_us` to `to_us` that lie outside all these periods."""
    for begin, end in (*merged(periods), (to_us, to_us)):
        if from_us < min(begin, to_us):
            yield from_us, min(begin, to_us)
        from_us = max(from_us, end)


def time_outside(periods: Iterable[Period], from_us: int, to_us: int) -> int:
    return sum(end - begin for begin, end in gaps(periods, from_us, to_us))


def pauses(history: History, node: int, *, all_processes: bool = False) -> list[Period]:
    """Returns when the node may have been paused. `all_processes` leaves out pauses of only its main process."""
    found = (one for one in disruptions(history) if one.kind == "pause" and node in one.nodes)
    return [one.possible for one in found if not (all_processes and one.parameters.get("processes") == "main")]


def without_zookeeper(history: History, node: int) -> list[Period]:
    """Returns when the node certainly received no response from ZooKeeper."""
    periods: list[Period] = []
    for one in disruptions(history):
        from_us, to_us = one.certain
        if one.cuts_off(node):
            periods.append((from_us, to_us))
        elif _stops_all_servers(history, one):
            # The servers respond again some time before their restart is recorded.
            periods.append((from_us, min([to_us, *(t_us for t_us in _contacts_us(history, node) if t_us > from_us)])))
    return [(from_us, to_us) for from_us, to_us in periods if from_us < to_us]


def unable_to_lead(history: History, node: int) -> list[Period]:
    """Returns when the node may have been unable to lead: it had a fault, was not running, or ZooKeeper had a fault."""
    contacts_us, last_us = _contacts_us(history, node), end_us(history)
    periods = [one.possible for one in disruptions(history) if node in one.nodes or _may_stop_zookeeper(history, one)]
    for down_us in (0, *(int(one["t_us"]) for one in history.of(ProcessExited) if one["node"] == node)):
        periods.append((down_us, min((t_us for t_us in contacts_us if t_us > down_us), default=last_us)))
    return periods


def _may_stop_zookeeper(history: History, one: Disruption) -> bool:
    spares_leader = one.parameters.get("server") == "follower"
    return one.kind.startswith("zookeeper_") and not (spares_leader and _is_ensemble(history))


def _stops_all_servers(history: History, one: Disruption) -> bool:
    if one.kind not in ("zookeeper_pause", "zookeeper_restart"):
        return one.kind in ("zookeeper_lose_quorum", "zookeeper_wipe")
    return one.parameters.get("server") == "all" or not _is_ensemble(history)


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
