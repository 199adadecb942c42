"""The `elect_unclean` admin action, which sends ElectLeaders as Kafka's admin client does."""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation, choose
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.elections import request_election, select_partitions
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.model.history import HistoryEvent


@dataclass(frozen=True, slots=True, kw_only=True)
class ElectUnclean(AdminAction):
    """Elects any live replica of a leaderless partition, even outside the ISR and whatever the configuration allows."""

    kind = "elect_unclean"
    needs_topic = True

    topic: str = parameter("", "topic name; empty means all topics")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await request_election(cluster, select_partitions(await cluster.tree(), self.topic), ElectionType.UNCLEAN)
        return ()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=choose(draw, [""], at.names))
