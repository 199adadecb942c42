"""The base class of admin actions."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from functools import cached_property
from random import Random  # noqa: TID251 - the type only; streams come from the runtime
from typing import Any, ClassVar, Self

from pytest_kcontroller.cluster.capabilities import BROKERS, Capability
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.cluster.tree import Tree
from pytest_kcontroller.model.history import HistoryEvent
from pytest_kcontroller.model.topology import MAX_NODE_ID

SAME_TOPIC, UNKNOWN_BROKER = 0.4, 0.15
"""The shares of unchecked requests that repeat the last action's topic, and that name a broker that never exists."""
UNKNOWN_ID_OFFSET = 100
"""The distance of that broker's id from the highest, which is beyond the ids of added nodes."""


@dataclass(frozen=True, kw_only=True)
class Situation:
    """The planned state of the cluster at the point where the generator adds an action."""

    number: int
    """The action's index in the schedule, used to create unique names."""
    nodes: int
    up: int
    """The number of nodes that are not down for the whole run."""
    topics: Mapping[str, int] = field(default_factory=dict)
    """Partition counts of the generated topics that currently exist."""
    deleted: tuple[str, ...] = ()
    """Generated topics that were deleted and not recreated."""
    standing: Mapping[str, int] = field(default_factory=dict)
    """Partition counts of the campaign file's topics, which the generator never deletes."""
    before: Sequence[AdminAction] = ()
    """The admin actions generated so far, in order."""
    ids: tuple[int, ...] = ()
    """The ids of the initial nodes. The default is 0 to `nodes` - 1."""
    with_clients: tuple[str, ...] = ()
    """The topics that client workloads use."""

    @cached_property
    def all_topics(self) -> Mapping[str, int]:
        return {**self.standing, **self.topics}

    @property
    def unknown_topic(self) -> str:
        """A name that no generated topic has."""
        return f"unknown-{self.number}"

    def unchecked_topic(self, draw: Random) -> str:
        """Returns any topic, even a deleted or unknown one. Often it is that of the last action, which may be unfinished."""
        if self.before and (last := getattr(self.before[-1], "topic", "")) and draw.random() < SAME_TOPIC:
            return last
        return draw.choice([*sorted(self.all_topics), *self.deleted, self.unknown_topic])

    def unchecked_replicas(self, draw: Random, most: int) -> tuple[int, ...]:
        """Returns distinct broker ids. Sometimes one of them belongs to no node."""
        ids = list(self.ids or range(self.nodes))
        replicas = draw.sample(ids, draw.randint(1, min(most, len(ids))))
        if draw.random() < UNKNOWN_BROKER:
            replicas[draw.randrange(len(replicas))] = (max(ids) + UNKNOWN_ID_OFFSET) % MAX_NODE_ID
        return tuple(dict.fromkeys(replicas))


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
        """The parameter values, as recorded in the history."""
        return asdict(self)
