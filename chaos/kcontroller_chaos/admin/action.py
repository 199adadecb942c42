"""The base class of admin actions."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any, ClassVar, Self

from kcontroller_chaos.admin.situation import Situation
from pytest_kcontroller.cluster.capabilities import BROKERS, Capability
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.history import HistoryEvent


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminAction(ABC):
    """An operation on the cluster. The first paragraph of a subclass's docstring is its description in the docs.

    The fields are its parameters (see `parameter`): str, int, float, bool, or tuple[int, ...] for node ids. The names
    `op`, `action` and `error` are reserved for the history.
    """

    kind: ClassVar[str]
    """The name in campaign files and of the `kcluster` method, if it has one: lowercase letters and underscores."""

    needs: ClassVar[tuple[Capability[object], ...]] = (BROKERS,)
    """The required backend capabilities."""
    nodes_added: ClassVar[int] = 0
    """The number of nodes that the action adds to the cluster."""
    needs_topic: ClassVar[bool] = False
    """Whether the action sends nothing to the cluster unless its `topic` exists."""

    @abstractmethod
    async def execute(self, cluster: Cluster) -> Sequence[HistoryEvent]:
        """Requests the operation as Kafka's tools do, without waiting for it to complete. Write through
        `cluster.write`.

        Returns extra history events; the caller records `admin.ok`. Raises UsageError if it was rejected and nothing
        was written (`admin.fail`), or another KControllerError if the outcome is unknown (`admin.info`).
        """

    def pending_reason(self, tree: Tree) -> str | None:
        """Returns what the operation is still waiting for according to ZooKeeper, or None if it is complete."""
        return None

    def check_cluster_size(self, nodes: int) -> tuple[str, str, str] | None:
        """Returns (key, message, hint) if the action can never succeed on this many nodes, otherwise None."""
        return None

    def check_node_ids(self, ids: Sequence[int]) -> tuple[str, str, str] | None:
        """Returns (key, message, hint) if the action can never succeed on nodes with these ids, otherwise None."""
        return None

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]:
        """Returns the partition count of each topic after the action, given those before it."""
        return dict(topics)

    @classmethod
    def possible(cls, at: Situation) -> bool:
        """Returns whether the generator can add this action now."""
        return True

    @classmethod
    @abstractmethod
    def generate_random(cls, at: Situation, draw: Random) -> Self:
        """Returns a random instance. Called only if `possible` is true."""

    @property
    def parameters(self) -> dict[str, Any]:
        """The parameter values, as stored in the schedule."""
        return asdict(self)

    @property
    def arguments(self) -> dict[str, Any]:
        """The parameter values, as recorded in the history and shown to the user."""
        return self.parameters
