"""Places a fixed series of topics in one growing cluster, to show what a strategy does to it."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from itertools import cycle

from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest, Load, rejection_reason
from pytest_kcontroller.model.config_input import UNDECLARED
from pytest_kcontroller.model.exclusions import Exclusions
from pytest_kcontroller.model.new_partitions import add_partitions_request
from pytest_kcontroller.plugin.rebalancing import Topics
from pytest_kcontroller.plugin.requests import copy_request
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.rules import Case, Outcome

Call = Callable[[Case, AssignmentRequest], Outcome]
"""Calls a strategy with a request. The case holds only the seed of the draws."""

SMALL = "the small topics"
LARGE = "the large topic"
ADDED = "the added partitions"
PARTS = (SMALL, LARGE, ADDED)
MAX_BROKERS = 24
_DEFAULT_BROKERS = 6
_DEFAULT_RACKS = ("a", "b", "c")
_FACTOR = 3
_PARTITIONS_PER_BROKER = 12
_SMALL_TOPICS = [(size, _FACTOR) for size in (6, 3, 2, 2, 1, 1) * 5] + [(1, 2)]
"""Partitions and replication factor. The last topic makes the load uneven, as it is in a cluster in use."""


class SeriesError(Exception):
    """The strategy raised an exception or returned an invalid placement."""


@dataclass(frozen=True, slots=True)
class Placed:
    """An accepted request, which belongs to one of `PARTS`."""

    part: str
    topic: str
    replicas: Mapping[int, tuple[int, ...]]
    excluded: Exclusions
    request: AssignmentRequest


@dataclass(slots=True)
class Series:
    racks: Mapping[int, str | None]
    call: Call
    needs_config: bool = False
    placed: list[Placed] = field(default_factory=list)
    rejected: int = 0
    topics: dict[str, dict[int, tuple[int, ...]]] = field(default_factory=dict)
    initial: Topics = field(default_factory=dict)
    """The topics that the cluster has before the series."""
    _load: Load = field(default_factory=Load)

    def run(self, names: Names) -> Series:
        """Places all parts. Raises SeriesError."""
        for topic, replicas in self.initial.items():
            self._load.add_new(topic, dict(enumerate(replicas)))
        generic = [f"topic-{number}" for number in range(len(_SMALL_TOPICS) + 1)]
        large, *small = dict.fromkeys(map(self._unused_name, [*names.topics.all, *generic]))
        for topic, (partitions, factor) in zip(small, _SMALL_TOPICS, strict=False):
            self._place(SMALL, self._request(topic, partitions, factor))
        partitions = _PARTITIONS_PER_BROKER * min(len(self.racks), MAX_BROKERS)
        self._place(LARGE, self._request(large, partitions, _FACTOR))
        if large in self.topics:
            self._place(ADDED, self._request(large, partitions, _FACTOR))
        return self

    def _unused_name(self, topic: str) -> str:
        while topic in self.initial:
            topic += "-new"
        return topic

    def _request(self, topic: str, partitions: int, factor: int) -> AssignmentRequest:
        brokers = tuple(self._load.broker(broker, rack) for broker, rack in self.racks.items())
        if existing := self.topics.get(topic):
            request = add_partitions_request(existing, len(existing) + partitions, brokers, topic)
        else:
            factor = min(factor, len(brokers))
            request = AssignmentRequest(brokers=brokers, partitions=partitions, replication_factor=factor, topic=topic)
        return replace(request, config={} if self.needs_config else UNDECLARED, topics=self._load.topics())

    def _place(self, part: str, request: AssignmentRequest) -> None:
        outcome = self.call({"seed": len(self.placed) + self.rejected}, copy_request(request))
        if isinstance(outcome.error, AssignmentError):
            self.rejected += 1
            return
        if outcome.error is not None:
            raise SeriesError(f"for {part} ({request.topic}), the strategy {outcome.text}")
        if problem := rejection_reason(outcome.value, request):
            raise SeriesError(f"for {part} ({request.topic}), {problem}")
        replicas = {number: tuple(brokers) for number, brokers in outcome.value.items()}
        self.placed.append(Placed(part, request.topic, replicas, outcome.excluded, request))
        self.topics.setdefault(request.topic, {}).update(replicas)
        self._load.add_new(request.topic, replicas)


def series_cluster(configured: Names, given: Names) -> dict[int, str]:
    """Returns each broker's rack. The `given` names are the whole cluster if there are enough of them.

    Otherwise it has those `configured` in the plugin, and generic ones, because a policy may exclude all that it names.
    """
    names = configured + given
    named = configured.brokers.all[: MAX_BROKERS // 2]
    brokers = sorted(given.brokers.all, key=lambda broker: broker not in named)[:MAX_BROKERS]
    if len(brokers) < _FACTOR:
        brokers = sorted({*brokers, *named})
        missing = max(_DEFAULT_BROKERS - len(brokers), _FACTOR)
        brokers += names.other_ids(missing)[:missing]
    racks = given.racks.all
    if len(racks) < 2:
        count = max(len(names.racks.all), len(_DEFAULT_RACKS))
        racks = tuple(dict.fromkeys([*names.racks.all, *_DEFAULT_RACKS]))[:count]
    return dict(zip(sorted(brokers), cycle(racks), strict=False))
