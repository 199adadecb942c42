"""Compares the elections that Kafka holds in a layout with those of a selector, in four kinds of failure."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass

from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.planner.layout_elections import Failure, LayoutElections, States, state_of
from pytest_kcontroller.planner.replica_order import OnElections

SITUATIONS = {
    "crash": "a broker crashes",
    "shutdown": "a broker shuts down",
    "rack": "a rack fails",
    "out-of-sync": "a leader crashes, second replica out of sync",
}


@dataclass(slots=True)
class Agreement:
    """The elections of one situation that have at least two candidates."""

    situation: str
    elections: int = 0
    same: int = 0
    example: str | None = None
    """The first election in which the leaders differ."""


def compare_elections(cluster: LayoutElections, on_kafka_elections: OnElections | None) -> list[Agreement]:
    """Returns a row for each situation. Each failure starts from the same cluster, in which the first replicas lead.

    With `on_kafka_elections`, the selector's own rule is applied to Kafka's choices.
    """
    rows = {situation: Agreement(situation) for situation in SITUATIONS}
    for situation, failure, states in cluster.progress.track("comparing the elections", list(_failures(cluster))):
        candidates = {tp: [broker for broker in states[tp].isr if broker not in failure.brokers] for tp in states}
        possible = {tp: state for tp, state in states.items() if candidates[tp]}
        if on_kafka_elections and possible and cluster.has_own_rule and failure.reason in cluster.reasons:
            _, events = cluster.elect(cluster.judged_kafka, failure, possible)
            on_kafka_elections(failure, len(possible), events)

        contested = [tp for tp in possible if len(candidates[tp]) > 1]
        if not contested:
            continue
        chosen, _ = cluster.elect(cluster.selector, failure, possible)
        row = rows[situation]
        row.elections += len(contested)
        for tp in contested:
            by_kafka = candidates[tp][0]
            if chosen.get(tp) == by_kafka:
                row.same += 1
            elif row.example is None:
                replicas = list(cluster.context.assignments[tp].replicas)
                leaders = f"Kafka elects {by_kafka}, and {cluster.name} {chosen.get(tp, 'no leader')}"
                row.example = f"{tp} {replicas}, {failure.description}: {leaders}"
    return list(rows.values())


def _failures(cluster: LayoutElections) -> Iterator[tuple[str, Failure, States]]:
    """Yields each situation's failures, with the states of the partitions that lose their leader."""
    by_broker = defaultdict[int, dict[TopicPartition, LeaderAndIsr]](dict)
    by_rack = defaultdict[str, dict[TopicPartition, LeaderAndIsr]](dict)
    for tp, _ in cluster.replicas():
        state = cluster.context.leadership[tp]
        by_broker[state.leader][tp] = state
        if (rack := cluster.racks[state.leader]) is not None:
            by_rack[rack][tp] = state

    for broker, states in sorted(by_broker.items()):
        crash = Failure(ElectionReason.OFFLINE, (broker,), f"when broker {broker} crashes")
        yield "crash", crash, states
        shutdown = Failure(ElectionReason.CONTROLLED_SHUTDOWN, (broker,), f"when broker {broker} shuts down")
        yield "shutdown", shutdown, states
        lagging = crash._replace(description=f"{crash.description} and the second replica is out of sync")
        yield "out-of-sync", lagging, {tp: state_of((broker, *state.isr[2:])) for tp, state in states.items()}
    for rack, states in sorted(by_rack.items()):
        brokers = tuple(broker for broker, own in cluster.racks.items() if own == rack)
        yield "rack", Failure(ElectionReason.OFFLINE, brokers, f"when rack {rack} fails"), states
