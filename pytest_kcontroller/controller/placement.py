"""Moves the replicas of new partitions from controller-only nodes to brokers, before their first election.

A Kafka broker writes automatically created topics, internal ones too, straight to ZooKeeper. It assigns them to all
the nodes in UpdateMetadata, and so to controller-only nodes as well.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from itertools import count

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.fences import fence_of_topics
from pytest_kcontroller.controller.term import Term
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
    misplaced = [
        number
        for number, assignment in topic.partitions.items()
        if any(replica in context.controllers for replica in assignment.replicas)
    ]
    states = await term.store.get_many([state_path(TopicPartition(topic.name, number)) for number in misplaced])
    new = [number for number, state in zip(misplaced, states, strict=True) if state is None]
    if not new:
        return topic
    placer = _Placer(context, topic)
    moved = replace(topic, partitions=topic.partitions | {n: placer.place(topic.partitions[n]) for n in new})
    path = topic_path(topic.name)
    await term.runtime.holds.reach(BEFORE_TOPIC_WRITE)
    (result,) = await term.store.write_each(
        [SetData(path, encode_topic(moved), version)], fence=fence_of_topics(context)
    )
    if not isinstance(result, Written):
        return None
    if placer.unknown:
        why = f"its replication factor exceeds the known brokers, so it has offline replicas on {placer.unknown}"
        term.skipped.report(path, why, version=topic.topic_id)
    return moved


class _Placer:
    """Chooses substitutes within one topic: live brokers first, then unused racks, then the least loaded."""

    def __init__(self, context: Context, topic: TopicState) -> None:
        self._context = context
        self._brokers = [b for b in sorted({*context.racks, *context.hosts()}) if b not in context.controllers]
        rows = [assignment.replicas for assignment in topic.partitions.values()]
        self._replicas = Counter(replica for row in rows for replica in row)
        self._leaders = Counter(row[0] for row in rows if row)
        self.unknown: list[int] = []
        """The ids that were used although no broker is known to have had them."""

    def place(self, assignment: Assignment) -> Assignment:
        """Returns `assignment` with as many replicas, of which none is on a controller-only node."""
        replicas = list(assignment.replicas)
        for index, replica in enumerate(replicas):
            if replica in self._context.controllers:
                replicas[index] = self._choose(replicas, leads=index == 0)
        return Assignment(tuple(replicas))

    def _choose(self, taken: list[int], *, leads: bool) -> int:
        context = self._context
        racks = [context.racks.get(replica) for replica in taken]

        def cost(broker: int) -> tuple[int, ...]:
            rack = context.racks.get(broker)
            shares_rack = rack is not None and rack in racks
            return not context.live(broker), shares_rack, self._leaders[broker] if leads else 0, self._replicas[broker]

        free = [broker for broker in self._brokers if broker not in taken]
        chosen = min(free, key=cost) if free else self._unknown_broker(taken)
        self._replicas[chosen] += 1
        self._leaders[chosen] += leads
        return chosen

    def _unknown_broker(self, taken: list[int]) -> int:
        """Returns the lowest free id: that of a broker that stopped before this node started, or of the next to join."""
        broker = next(b for b in count() if b not in taken and b not in self._context.controllers)
        if broker not in self.unknown:
            self.unknown.append(broker)
        return broker
