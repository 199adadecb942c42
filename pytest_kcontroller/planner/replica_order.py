"""Orders each partition's replicas by a selector's choices. Kafka elects the first live in-sync replica of that order."""

from collections import defaultdict
from collections.abc import Callable, Sequence

from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.planner.layout_elections import (
    PREFERRED_ELECTION,
    Failure,
    LayoutElections,
    Leaders,
    States,
    state_of,
)
from pytest_kcontroller.planner.live_brokers import name_brokers

OnElections = Callable[[Failure, int, Sequence[HistoryEvent]], None]
"""Receives the cause, the size and the recorded events of each judged batch of elections."""


def order_replicas(cluster: LayoutElections, on_elections: OnElections) -> None:
    """Reorders the cluster's replicas, one position after another. A declined election leaves its position as it is."""

    def elect(failure: Failure, states: States, stage: str = "") -> Leaders:
        leaders, events = cluster.elect(cluster.judged_selector, failure, states, stage)
        on_elections(failure, len(states), events)
        return leaders

    if cluster.defines_preferred_leader:
        _move_to(cluster, 0, elect(PREFERRED_ELECTION, cluster.states(), "choosing replica 1"))
    if ElectionReason.OFFLINE not in cluster.reasons:
        return

    longest = max(len(replicas) for _, replicas in cluster.replicas())
    for position in range(1, longest - 1):  # the last position leaves no choice
        leaders: Leaders = {}
        batches = _batches(cluster, position).items()
        for dead, batch in cluster.progress.track(f"choosing replica {position + 1}", batches):
            description = f"without {name_brokers(dead)}"
            leaders |= elect(Failure(ElectionReason.OFFLINE, dead, description), batch)
        _move_to(cluster, position, leaders)


def _batches(cluster: LayoutElections, position: int) -> dict[tuple[int, ...], States]:
    """Returns the partitions whose replicas before `position` have led and failed in turn, by those brokers.

    The first failure also moves the partitions that have only one candidate, which changes the brokers' loads.
    """
    fewest_candidates = 1 if position == 1 else 2
    batches = defaultdict[tuple[int, ...], dict[TopicPartition, LeaderAndIsr]](dict)
    for tp, replicas in cluster.replicas():
        if len(replicas) - position >= fewest_candidates:
            dead = tuple(sorted(replicas[:position]))
            batches[dead][tp] = state_of(replicas[position - 1 :])
    return dict(sorted(batches.items()))


def _move_to(cluster: LayoutElections, position: int, leaders: Leaders) -> None:
    for tp, leader in leaders.items():
        replicas = cluster.context.assignments[tp].replicas
        if replicas[position] != leader:
            later = [broker for broker in replicas[position:] if broker != leader]
            cluster.reorder(tp, (*replicas[:position], leader, *later))
