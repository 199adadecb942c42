"""Derives the states that the cluster was in when each fault was injected (docs/3-reference/reports.md, Coverage)."""

from collections import deque
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter, itemgetter

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.evaluation.documents import Election
from kcontroller_chaos.evaluation.placement import Placement, by_time
from kcontroller_chaos.evaluation.recovery import FaultKey, FaultRecord
from kcontroller_chaos.history.read import Event, History
from pytest_kcontroller.model.history import FaultAsked, ProcessExited

STATES = {
    "steady": "None of the other states held",
    "no controller": "No running broker held /controller",
    "controller failover": "A new controller had not finished loading the cluster's state",
    "broker down": "A broker had exited or lost its registration",
    "offline partitions": "A partition had no live leader",
    "under-replicated": "A partition had a replica that was not live or not in the ISR",
    "reassigning": "A partition was being reassigned",
    "deleting a topic": "A topic was marked for deletion",
    "another fault": "Another fault was applied and not yet healed",
}
"""Name -> description, in display order."""
ZOOKEEPER_STATES = ("no controller", "controller failover")
"""Kafka 4's controller is a process of its own, which no fault reaches."""


def fault_states(
    history: History, faults: Sequence[FaultRecord], elected: Sequence[Election], *, program: bool
) -> dict[FaultKey, list[str]]:
    """Returns the states just before each applied fault. A fault whose states are not known has no entry.

    With a user's `program`, or without ZooKeeper's log, only `another fault` can be known.
    """
    applied = {(fault.id, fault.node) for fault in faults if fault.applied_us is not None}
    changes = deque(facts_of(history).changes)
    exits = deque[Event](history.of(ProcessExited))
    placement = Placement(history.controllers)
    result: dict[FaultKey, list[str]] = {}
    for request in history.of(FaultAsked):
        key = (request["fault"], request.get("node"))
        if key not in applied:
            continue

        states = ["another fault"] if any(_overlaps(fault, request) for fault in faults) else []
        if not program and history.log_error is None and "zxid" in request:
            # A transaction's time is too coarse to tell whether it preceded the fault, so its zxid decides.
            earlier = _pop_below(changes, attrgetter("write.zxid"), request["zxid"] + 1)
            for step in by_time(earlier, _pop_below(exits, itemgetter("t_us"), request["t_us"])):
                placement.apply(step)
            states = [*_states(placement, _in_failover(elected, request)), *states] or ["steady"]
        if states:
            result[key] = states
    return result


def _pop_below[T](items: deque[T], key: Callable[[T], int], limit: int) -> Iterator[T]:
    while items and key(items[0]) < limit:
        yield items.popleft()


def _overlaps(other: FaultRecord, request: Event) -> bool:
    if other.id == request["fault"] or other.applied_us is None or other.applied_us > request["t_us"]:
        return False
    return other.healed_us is None or other.healed_us > request["t_us"]


def _in_failover(elected: Sequence[Election], request: Event) -> bool:
    earlier = [election["failover_us"] for election in elected if election["zxid"] <= request["zxid"]]
    if not earlier or all(election["failover_us"] is None for election in elected):
        return False  # Kafka's brokers do not record when a failover ends
    return earlier[-1] is None or earlier[-1] > request["t_us"]


def _states(placement: Placement, in_failover: bool) -> list[str]:
    live = placement.live.keys()
    partitions = list(placement.each_partition())
    held = {
        "no controller": placement.controller is None,
        "controller failover": placement.controller is not None and in_failover,
        "broker down": bool(placement.down),
        "offline partitions": placement.leaderless > 0,
        "under-replicated": any(set(partition.replicas) - (live & set(partition.isr)) for partition in partitions),
        "reassigning": any(partition.reassigning for partition in partitions),
        "deleting a topic": bool(placement.deleting),
    }
    return [name for name, holds in held.items() if holds]
