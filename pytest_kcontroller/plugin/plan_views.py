"""Supplies `request.topics` while a plan is made. A request pays only for the topics that the strategy reads."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache, cached_property, partial
from types import MappingProxyType

from pytest_kcontroller.model.cluster_view import LazyTopics, PlacedPartition, Topics, count_succession
from pytest_kcontroller.model.succession import Succession

Replicas = tuple[int, ...]
Partitions = Mapping[int, PlacedPartition]


class PlanViews:
    """The caller updates `placed` and `succession` between the requests, which are in ascending order."""

    def __init__(
        self,
        initial: Mapping[str, Sequence[Replicas]],
        placed: Mapping[str, Mapping[int, Replicas]],
        succession: Succession,
    ) -> None:
        self.initial = initial
        self.placed = placed
        self.before = cache(lambda topic: _partitions(enumerate(initial[topic])))
        self.after = cache(lambda topic: _partitions(placed[topic].items()))
        self._succession = succession
        self._current: Topics | None = None

    @contextmanager
    def without(self, topic: str, numbers: range) -> Iterator[LazyTopics]:
        """Yields the topics of the request for these partitions. They do not change if the strategy keeps them."""
        view = _OtherPartitions(self, topic, numbers)
        self._current = view
        try:
            yield LazyTopics(succession=partial(self._count_succession, view), grouped=view)
        finally:
            self._current = None

    def _count_succession(self, view: Topics) -> Succession:
        return self._succession.copy() if view is self._current else count_succession(view)


class FinishedPlan:
    """Supplies `request.topics` with every other partition at its place in a finished plan."""

    def __init__(self, topics: Mapping[str, Sequence[Replicas]]) -> None:
        placed = {topic: dict(enumerate(topics[topic])) for topic in sorted(topics)}
        self._views = PlanViews(topics, placed, Succession())

    def without(self, topic: str, numbers: range) -> LazyTopics:
        """Returns the topics of the request for these partitions."""
        return LazyTopics(grouped=_OtherPartitions(self._views, topic, numbers))


class _OtherPartitions(Topics):
    """Has the new replicas of the partitions before a request, and the old replicas of those after it."""

    def __init__(self, plan: PlanViews, own: str, numbers: range) -> None:
        self._plan = plan
        self._own = own
        self._numbers = numbers
        self._omitted = {own} if len(numbers) == len(plan.initial[own]) else set()

    def __getitem__(self, topic: str) -> Partitions:
        if topic not in self._plan.placed or topic in self._omitted:
            raise KeyError(topic)
        if topic == self._own:
            return self._rest_of_own
        return self._plan.after(topic) if topic < self._own else self._plan.before(topic)

    def __iter__(self) -> Iterator[str]:
        return (topic for topic in self._plan.placed if topic not in self._omitted)

    def __len__(self) -> int:
        return len(self._plan.placed) - len(self._omitted)

    @cached_property
    def _rest_of_own(self) -> Partitions:
        new = list(self._plan.placed[self._own].items())
        old = list(enumerate(self._plan.initial[self._own]))
        return _partitions(new[: self._numbers.start] + old[self._numbers.stop :])


def _partitions(numbered: Iterable[tuple[int, Replicas]]) -> Partitions:
    return MappingProxyType({number: PlacedPartition(tuple(replicas), replicas[0]) for number, replicas in numbered})
