"""The `reassign` and `cancel_reassignment` admin actions, which move partitions between brokers."""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self, cast

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from kcontroller_chaos.injection import format_ids
from pytest_kcontroller.cluster.admin.reassignments import (
    check_target,
    original_replicas,
    partitions_of,
    replica_list_error,
    submit_reassignment,
)
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.history import HistoryEvent

MAX_REPLICAS = 3
"""The limit for generated reassignments."""
WHOLE_TOPIC = 0.4
"""The share of generated reassignments that cover a whole topic."""
REPEAT = 0.4
"""The share that repeat the previous partition."""
BY_REQUEST = 0.4
"""The share that use a request."""
SAME_NODES = 0.5
"""The share of repeats that only reorder or shrink the previous replicas, which completes immediately."""


def replicas_hint(ids: Sequence[int]) -> str:
    return f"list distinct node ids from {format_ids(ids, before_list='')}"


@dataclass(frozen=True, slots=True, kw_only=True)
class _PartitionAction(AdminAction):
    topic: str = parameter(help="topic name")
    partition: int = parameter(0, "partition number", least=0)
    whole_topic: bool = parameter(default=False, help="apply to all partitions and ignore `partition`")
    by_request: bool = parameter(
        default=False, help="send a request, as tools since Kafka 2.4 do, instead of writing a znode"
    )

    @property
    def _number(self) -> int | None:
        return None if self.whole_topic else self.partition


@dataclass(frozen=True, slots=True, kw_only=True)
class Reassign(_PartitionAction):
    """Moves partitions to other replicas. The controller completes the move once the new replicas are in sync."""

    kind = "reassign"
    needs_topic = True

    replicas: tuple[int, ...] = parameter(help="node ids of the new replicas, preferred leader first")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        check_target(self.topic, self.replicas, cluster.nodes)
        targets = dict.fromkeys(partitions_of(await cluster.tree(), self.topic, self._number), self.replicas)
        await submit_reassignment(cluster, self.topic, targets, by_request=self.by_request)
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        tps = partitions_of(tree, self.topic, self._number)
        return next((why for tp in tps if (why := tree.not_reassigned(tp, self.replicas)) is not None), None)

    def check_node_ids(self, ids: Sequence[int]) -> tuple[str, str, str] | None:
        if (why := replica_list_error(self.replicas, ids)) is None:
            return None
        return "replicas", why, replicas_hint(ids)

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return bool(at.all_topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Returns a random reassignment. It may name dead nodes, and then waits for them."""
        nodes: Sequence[int] = at.ids or range(at.nodes)
        if (before := at.current(cls)) and draw.random() < REPEAT:
            last = cast(Reassign, at.before[before[-1]])
            topic = last.topic
            partition = last.partition
            whole_topic = last.whole_topic
            nodes = last.replicas if draw.random() < SAME_NODES else nodes
        else:
            topic = draw.choice(at.names)
            partition = draw.randrange(at.all_topics[topic])
            whole_topic = draw.random() < WHOLE_TOPIC
        replicas = tuple(draw.sample(nodes, draw.randint(1, min(MAX_REPLICAS, len(nodes)))))
        by_request = draw.random() < BY_REQUEST
        return cls(topic=topic, partition=partition, whole_topic=whole_topic, replicas=replicas, by_request=by_request)


@dataclass(frozen=True, slots=True, kw_only=True)
class CancelReassignment(_PartitionAction):
    """Restores the original replicas of partitions that are being reassigned. Rejected if none of them is."""

    kind = "cancel_reassignment"
    needs_topic = True

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        tree = await cluster.tree()
        targets = original_replicas(tree, partitions_of(tree, self.topic, self._number))
        await submit_reassignment(cluster, self.topic, targets, by_request=self.by_request, cancels=True)
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        tps = partitions_of(tree, self.topic, self._number)
        return next((why for tp in tps if (why := tree.being_reassigned(tp)) is not None), None)

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return bool(at.current(Reassign))

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Returns a cancellation, usually of the latest reassignment, which is the most likely to be in progress."""
        before = at.current(Reassign)
        chosen = cast(Reassign, at.before[before[-1] if draw.random() < 0.7 else draw.choice(before)])
        return cls(
            topic=chosen.topic,
            partition=chosen.partition,
            whole_topic=chosen.whole_topic,
            by_request=draw.random() < BY_REQUEST,
        )
