"""The cluster as a selector sees it during one batch of elections, whose choices are not written yet."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import NO_LEADER, Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.cluster_view import ClusterSource, PlacedPartition, Topics, group_rows, plain_topics
from pytest_kcontroller.model.config_input import UNDECLARED, Config, UnavailableInputError
from pytest_kcontroller.model.election import LeaderChoice
from pytest_kcontroller.runtime.plugin_guard import CallAborted


class _Step(NamedTuple):
    """The effect of all choices so far."""

    out_of_sync: Mapping[int, int]
    """Broker -> the change in its number of out-of-sync replicas."""
    digest: int


class _Move(NamedTuple):
    step: int
    """The first step at which the new leader is visible."""
    leader: int


_Moves = Mapping[int, _Move]


class BatchCluster(ClusterSource):
    """Scans the context once, when a selector first reads a value, and applies the earlier choices to the result.

    Choices are only appended, so the view of a step never changes. The context must not change until `close`.
    """

    def __init__(self, context: Context, configs: Mapping[str, Config] | None = None) -> None:
        super().__init__(context.node)
        self._context = context
        self._configs = configs or {}
        self._closed = False
        self._steps = [_Step({}, 0)]
        self._moves: dict[str, dict[int, _Move]] = {}
        self._initial_counts: Counter[int] | None = None
        self._initial_topics: Topics | None = None
        self._initial_digest: int | None = None
        self._last_counts: tuple[_Step | None, Mapping[int, int]] = (None, {})

    def close(self) -> None:
        """Cuts off a call that has outlived its time limit from the context."""
        self._closed = True

    @property
    def step(self) -> int:
        return len(self._steps) - 1

    def config(self, topic: str) -> Config:
        return self._configs.get(topic, UNDECLARED)

    def add(self, tp: TopicPartition, state: LeaderAndIsr, choice: LeaderChoice | None) -> None:
        """Takes the result of the next election."""
        if self._closed:
            raise CallAborted
        changes, digest = self._steps[-1]
        replicas = self._context.assignments[tp].replicas
        if tp not in self._context.leadership:  # a new partition keeps its ISR, whatever the choice
            changes = _changed(changes, replicas, before=replicas, after=state.isr)
        elif choice is not None:
            changes = _changed(changes, replicas, before=state.isr, after=choice.isr)
        if choice is not None and choice.leader != state.leader:
            self._moves.setdefault(tp.topic, {})[tp.partition] = _Move(len(self._steps), choice.leader)
            digest = hash((digest, tp, choice.leader))
        self._steps.append(_Step(changes, digest))

    def out_of_sync(self, step: int) -> Mapping[int, int]:
        if self._initial_counts is None:
            assignments, states = self._copy_context()
            self._initial_counts = Counter(
                replica
                for tp, state in states.items()
                for replica in assignments[tp].replicas
                if replica not in state.isr
            )
        cached_for, counts = self._last_counts
        if cached_for is not self._steps[step]:
            counts = self._initial_counts.copy()
            counts.update(self._steps[step].out_of_sync)
            self._last_counts = self._steps[step], counts
        return counts

    def topics(self, step: int) -> Topics:
        if self._initial_topics is None:
            assignments, states = self._copy_context()
            self._initial_topics = group_rows(
                (tp.topic, tp.partition, assignment.replicas, states[tp].leader if tp in states else NO_LEADER)
                for tp, assignment in assignments.items()
            )
        return _TopicsAt(self._initial_topics, self._moves, step)

    def topics_digest(self, step: int) -> int:
        if self._initial_digest is None:
            self._initial_digest = hash(tuple((name, *topic.items()) for name, topic in self.topics(0).items()))
        return hash((self._initial_digest, self._steps[step].digest))

    def _copy_context(self) -> tuple[dict[TopicPartition, Assignment], dict[TopicPartition, LeaderAndIsr]]:
        copies = dict(self._context.assignments), dict(self._context.leadership)
        if self._closed:  # checked afterwards, because the batch may end during the copying
            raise UnavailableInputError("`cluster` was read after its election had ended")
        return copies


def _changed(
    changes: Mapping[int, int], replicas: tuple[int, ...], *, before: tuple[int, ...], after: tuple[int, ...]
) -> Mapping[int, int]:
    """Returns `changes` with the effect of replacing one partition's ISR."""
    if before == after:
        return changes
    updated = dict(changes)
    for replica in replicas:
        if change := (replica in before) - (replica in after):
            updated[replica] = updated.get(replica, 0) + change
    return updated


class _TopicsAt(Topics):
    __slots__ = ("_initial", "_moves", "_step")

    def __init__(self, initial: Topics, moves: Mapping[str, _Moves], step: int) -> None:
        self._initial = initial
        self._moves = moves
        self._step = step

    def __getitem__(self, topic: str) -> Mapping[int, PlacedPartition]:
        if topic not in self._moves:
            return self._initial[topic]
        return _PartitionsAt(self._initial[topic], self._moves[topic], self._step)

    def __iter__(self) -> Iterator[str]:
        return iter(self._initial)

    def __len__(self) -> int:
        return len(self._initial)

    def __repr__(self) -> str:
        return repr(plain_topics(self))


class _PartitionsAt(Mapping[int, PlacedPartition]):
    __slots__ = ("_initial", "_moves", "_step")

    def __init__(self, initial: Mapping[int, PlacedPartition], moves: _Moves, step: int) -> None:
        self._initial = initial
        self._moves = moves
        self._step = step

    def __getitem__(self, number: int) -> PlacedPartition:
        placed = self._initial[number]
        move = self._moves.get(number)
        if move is None or move.step > self._step:
            return placed
        return PlacedPartition(placed.replicas, move.leader)

    def __iter__(self) -> Iterator[int]:
        return iter(self._initial)

    def __len__(self) -> int:
        return len(self._initial)

    def __repr__(self) -> str:
        return repr(dict(self))
