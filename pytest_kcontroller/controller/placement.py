"""Moves the replicas of new partitions from controller-only nodes to brokers, before their first election.

A Kafka broker writes automatically created topics, internal ones too, straight to ZooKeeper. It assigns them to all
the nodes in UpdateMetadata, and so to controller-only nodes as well. Replacing only those replicas would skew the
leaders, so all new partitions are placed again, by Kafka's rule.
"""

from dataclasses import replace
from itertools import count, islice

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.fences import fence_of_topics
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.model.assignment import AssignmentRequest, RackMode, assignable_brokers
from pytest_kcontroller.model.cluster import Assignment, TopicPartition, TopicState
from pytest_kcontroller.runtime.holds import BEFORE_TOPIC_WRITE
from pytest_kcontroller.zookeeper.session import SetData
from pytest_kcontroller.zookeeper.store import Written
from pytest_kcontroller.zookeeper.znodes import encode_topic, state_path, topic_path


async def move_off_controllers(term: Term, topic: TopicState, version: int) -> TopicState | None:
    """Rewrites the topic if necessary, and returns it. Returns None if its znode is no longer at `version`.

    A partition that has a state is never rewritten, because it may have records. Raises FencedError.
    """
    context = term.context
    new = await _partitions_to_place(term, topic)
    if not new:
        return topic
    factors = [len(topic.partitions[number].replicas) for number in new]
    known = [broker for broker in sorted({*context.racks, *context.hosts()}) if broker not in context.controllers]
    live = [broker for broker in known if context.live(broker)]
    stopped = [broker for broker in known if broker not in live]
    unknown = _unknown_brokers(context, known, max(factors))
    rows = _spread(term, topic.name, live, len(new), max(factors))
    partitions = dict(topic.partitions)
    for number, row, factor in zip(new, rows, factors, strict=True):
        turn = number % max(1, len(stopped))
        replicas = (*row, *stopped[turn:], *stopped[:turn], *unknown)
        partitions[number] = Assignment(replicas[:factor])
    moved = replace(topic, partitions=partitions)
    path = topic_path(topic.name)
    await term.runtime.holds.reach(BEFORE_TOPIC_WRITE)
    (result,) = await term.store.write_each(
        [SetData(path, encode_topic(moved), version)], fence=fence_of_topics(context)
    )
    if not isinstance(result, Written):
        return None
    if unknown:
        why = f"its replication factor exceeds the known brokers, so it has offline replicas on {unknown}"
        term.skipped.report(path, why, version=topic.topic_id)
    return moved


async def _partitions_to_place(term: Term, topic: TopicState) -> list[int]:
    """Returns the topic's new partitions if one of them has a replica on a controller-only node, and otherwise none."""
    context = term.context
    misplaced = {
        number
        for number, assignment in topic.partitions.items()
        if any(replica in context.controllers for replica in assignment.replicas)
    }
    if not misplaced:
        return []
    tps = [TopicPartition(topic.name, number) for number in sorted(topic.partitions)]
    tps = [tp for tp in tps if tp.partition in misplaced or tp not in context.assignments]
    states = await term.store.get_many([state_path(tp) for tp in tps])
    new = [tp.partition for tp, state in zip(tps, states, strict=True) if state is None]
    return [] if misplaced.isdisjoint(new) else new


def _spread(term: Term, topic: str, live: list[int], partitions: int, factor: int) -> list[tuple[int, ...]]:
    """Returns up to `factor` live replicas for each partition.

    A small topic that happens to miss the controllers is kept, which favours the brokers in their rack. To offset that,
    this takes the one of several random placements whose leaders have the least load.
    """
    if not live:
        return [()] * partitions
    assert term.default_strategy is not None
    brokers = assignable_brokers({broker: term.context.brokers[broker].rack for broker in live}, RackMode.SAFE)
    request = AssignmentRequest(brokers=brokers, partitions=partitions, replication_factor=min(factor, len(live)))
    draw = term.runtime.rng.stream(f"placement/{topic}").randrange
    placements = [term.default_strategy.assign(request, draw) for _ in live]
    led = term.context.leader_counts()
    best = min(placements, key=lambda placement: sum(led.get(row[0], 0) for row in placement.values()))
    return [tuple(row) for row in best.values()]


def _unknown_brokers(context: Context, known: list[int], factor: int) -> list[int]:
    """Returns the lowest free ids: those of brokers that stopped before this node started, or of the next to join."""
    free = (broker for broker in count() if broker not in known and broker not in context.controllers)
    return list(islice(free, max(0, factor - len(known))))
