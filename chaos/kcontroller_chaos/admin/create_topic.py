"""The `create_topic` admin action, which adds a topic to a running cluster."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.history import HistoryEvent

MAX_PARTITIONS = 6
"""The most partitions of a generated topic."""
MAX_REPLICAS = 3
"""The highest replication factor of a generated topic."""
WITHOUT_ID = 0.3
"""The share of generated topics that have no topic id, as from a tool before Kafka 2.8."""
REUSE_NAME = 0.5
"""The share of generated topics that reuse the name of a deleted one, if there is one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CreateTopic(AdminAction):
    """Creates a topic. The cluster's assignment strategy places its replicas."""

    kind = "create_topic"

    topic: str = parameter(help="topic name")
    partitions: int = parameter(1, "number of partitions", least=1, most=10_000)
    replication_factor: int = parameter(1, "replicas per partition", least=1)
    topic_id: bool = parameter(
        default=True, help="false omits the topic id, as tools before Kafka 2.8 do; the controller then assigns one"
    )

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await cluster.create_topic(
            self.topic,
            partitions=self.partitions,
            replication_factor=self.replication_factor,
            topic_id=self.topic_id,
        )
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        return tree.leaderless(self.topic)

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        if self.replication_factor <= nodes:
            return None
        return "replication_factor", f"{self.replication_factor} replicas do not fit on {nodes} nodes", ""

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        return {self.topic: self.partitions} | dict(topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Returns a random topic with at most as many replicas as live nodes, since more are always rejected."""
        return cls(
            partitions=draw.randint(1, MAX_PARTITIONS),
            replication_factor=draw.randint(1, min(MAX_REPLICAS, at.up)),
            topic_id=draw.random() >= WITHOUT_ID,
            topic=draw.choice(at.deleted) if at.deleted and draw.random() < REUSE_NAME else f"drawn-{at.number}",
        )
