"""The `add_partitions` admin action, which writes znodes as Kafka's older tools do."""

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

MAX_GENERATED_PARTITIONS = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class AddPartitions(AdminAction):
    """Adds partitions to a topic, with the replication factor of its first partition."""

    kind = "add_partitions"
    needs_topic = True

    topic: str = parameter(help="topic name")
    partitions: int = parameter(1, "number of partitions to add", least=1, most=10_000)

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await cluster.add_partitions(self.topic, partitions=self.partitions)
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        return tree.leaderless(self.topic)

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        return {name: count + self.partitions * (name == self.topic) for name, count in topics.items()}

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return bool(at.all_topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=draw.choice(at.names), partitions=draw.randint(1, MAX_GENERATED_PARTITIONS))
