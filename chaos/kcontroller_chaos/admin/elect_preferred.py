"""The `elect_preferred` admin action, which writes a znode as Kafka's older tools do."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation, choose
from kcontroller_chaos.faults import parameter
from pytest_kcontroller.cluster.admin.elections import request_election, request_preferred_election, select_partitions
from pytest_kcontroller.cluster.capabilities import ZNODES
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.model.history import HistoryEvent


@dataclass(frozen=True, slots=True, kw_only=True)
class ElectPreferred(AdminAction):
    """Moves leadership back to each partition's preferred replica, if that is live and in the ISR."""

    kind = "elect_preferred"
    needs_topic = True

    topic: str = parameter("", "topic name; empty means all topics")

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        partitions = select_partitions(await cluster.tree(), self.topic)
        if not cluster.has(ZNODES):
            await request_election(cluster, partitions, ElectionType.PREFERRED, is_optional=True)
            return ()
        await cluster.write(
            "a preferred election was requested", partial(request_preferred_election, partitions=partitions)
        )
        return ()

    def pending_reason(self, tree: Tree) -> str | None:
        return tree.unelected()

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls(topic=choose(draw, [""], at.names))
