"""The `delete_topic` admin action, which asks the controller to delete a topic."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.requests import delete_topic
from pytest_kcontroller.cluster.admin.topics import mark_deleted
from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.history import HistoryEvent


@dataclass(frozen=True, slots=True, kw_only=True)
class DeleteTopic(AdminAction):
    """Marks a topic for deletion. The controller deletes it once all its replicas are online."""

    kind = "delete_topic"
    needs_topic = True

    topic: str = parameter(help="topic name")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        if not cluster.has(ZNODES):
            await delete_topic(cluster, self.topic)
            return ()
        what = f"the topic {self.topic!r} was marked for deletion"
        await cluster.write(what, partial(mark_deleted, name=self.topic))
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        return tree.undeleted(self.topic)

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        return {name: count for name, count in topics.items() if name != self.topic}

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return bool(at.topics)

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=draw.choice(at.generated_names))
