"""The `add_node` admin action, which grows a running cluster by one node."""

from collections.abc import Sequence
from dataclasses import dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Self

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.situation import Situation
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.model.history import HistoryEvent

MAX_GENERATED_NODES = 2
"""The generator adds at most this many nodes."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AddNode(AdminAction):
    """Starts a new node with the next id. Rejected while a node is paused, because that node could not learn of it."""

    kind = "add_node"
    needs = ()
    nodes_added = 1

    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        await cluster.add_node()
        return ()

    @classmethod
    def possible(cls, at: Situation) -> bool:
        return len(at.current(cls)) < MAX_GENERATED_NODES

    @classmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        return cls()
