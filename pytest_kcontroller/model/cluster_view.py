"""What a plugin can read about the whole cluster. Each value is computed when it is first read."""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import InitVar, dataclass
from enum import Enum, auto
from operator import attrgetter
from types import MappingProxyType
from typing import Any, NamedTuple

from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.succession import Succession

__all__ = ["ClusterView", "PlacedPartition"]

UNKNOWN_CONTROLLER = -1
MAX_RECORDED_PARTITIONS = 200
"""A recorded input omits a mapping with more partitions, because the input must fit on a command line."""


class PlacedPartition(NamedTuple):
    """A partition's replicas, including those being added or removed, and its leader, or -1."""

    replicas: tuple[int, ...]
    leader: int


Topics = Mapping[str, Mapping[int, PlacedPartition]]
"""Topic -> partition number -> its replicas and leader, both in ascending order."""
Row = tuple[str, int, Sequence[int], int | None]
"""A partition's topic, number, replicas and leader. A leader of None stands for the first replica."""


class Input(Enum):
    """The inputs that are recorded, and varied by a contract, only for a plugin that uses them."""

    CONFIG = auto()
    CONTROLLER = auto()
    OUT_OF_SYNC = auto()
    TOPICS = auto()


def group_rows(rows: Iterable[Row]) -> Topics:
    """Returns read-only topics. A later row replaces an earlier one for the same partition."""
    topics: dict[str, dict[int, PlacedPartition]] = {}
    for topic, number, replicas, leader in rows:
        first = replicas[0] if replicas else NO_LEADER
        topics.setdefault(topic, {})[number] = PlacedPartition(tuple(replicas), first if leader is None else leader)
    return MappingProxyType({name: MappingProxyType(dict(sorted(topics[name].items()))) for name in sorted(topics)})


def plain_topics(topics: Topics) -> dict[str, dict[int, PlacedPartition]]:
    return {name: dict(partitions) for name, partitions in topics.items()}


def recorded_topics(topics: Topics) -> dict[str, dict[int, dict[str, object]]] | None:
    """Returns the topics for a JSON document, or None if they are too large."""
    if sum(map(len, topics.values())) > MAX_RECORDED_PARTITIONS:
        return None
    return {name: {number: placed._asdict() for number, placed in topics[name].items()} for name in topics}


def _register_with_yaml() -> None:
    """PyYAML's `safe_dump` rejects the named tuples in `asdict(request)` unless it knows their class."""
    representer = getattr(sys.modules.get("yaml.representer"), "SafeRepresenter", None)
    if representer is not None:
        representer.add_multi_representer(PlacedPartition, representer.represent_list)


class LazyTopics(Topics):
    """Calls `rows` at the first read, which can follow the plugin's call. A pickle or a deep copy is a dictionary.

    A caller with many requests has two shortcuts: `grouped` replaces the rows, and `succession` returns new counts.
    """

    __slots__ = ("_grouped", "_rows", "_succession", "_topics", "was_read")

    def __init__(
        self,
        rows: Callable[[], Iterable[Row]] = tuple,
        succession: Callable[[], Succession] | None = None,
        grouped: Topics | None = None,
    ) -> None:
        self._rows = rows
        self._grouped = grouped
        self._topics: Topics | None = None
        self._succession = succession
        self.was_read = False

    def _read(self) -> Topics:
        if self._topics is None:
            _register_with_yaml()
            self._topics = group_rows(self._rows()) if self._grouped is None else self._grouped
            self.was_read = True
        return self._topics

    def __getitem__(self, topic: str) -> Mapping[int, PlacedPartition]:
        return self._read()[topic]

    def __iter__(self) -> Iterator[str]:
        return iter(self._read())

    def __len__(self) -> int:
        return len(self._read())

    def __repr__(self) -> str:
        return repr(plain_topics(self))

    def __reduce__(self) -> tuple[type, tuple[object, ...]]:
        return dict, (plain_topics(self),)

    def __deepcopy__(self, memo: dict[int, object]) -> Topics:
        return plain_topics(self)  # the partitions are immutable


def were_topics_read(topics: Topics) -> bool:
    return isinstance(topics, LazyTopics) and topics.was_read


def count_succession(topics: Topics) -> Succession:
    """Returns counts that the caller may modify. This is a read of the topics, because the result depends on them."""
    if isinstance(topics, LazyTopics) and topics._succession is not None:
        topics.was_read = True
        return topics._succession()
    succession = Succession()
    for partitions in topics.values():
        for placed in partitions.values():
            succession.add(placed.replicas, placed.leader)
    return succession


class ClusterSource:
    """Supplies the values of a `ClusterView`. `step` is the number of earlier choices in the batch.

    This class has fixed values, as for a unit test. The controller has a subclass.
    """

    def __init__(
        self,
        controller: int = UNKNOWN_CONTROLLER,
        out_of_sync: Mapping[int, int] | None = None,
        topics: Topics | None = None,
    ) -> None:
        self.controller = controller
        self._out_of_sync = out_of_sync or {}
        self._topics = LazyTopics() if topics is None else topics
        self.inputs_seen: set[Input] = set()
        """The inputs that a plugin has read through any view."""

    def out_of_sync(self, step: int) -> Mapping[int, int]:
        return self._out_of_sync

    def topics(self, step: int) -> Topics:
        return self._topics

    def topics_digest(self, step: int) -> int:
        """Returns a hash that differs between different topics. Fixed topics need none."""
        return 0


@dataclass(init=False, repr=False, eq=False, match_args=False)
class ClusterView:
    """The whole cluster at one call of a selector, including the choices made earlier in the batch.

    It is a dataclass without fields, so code that walks or copies a `PartitionView` does not read the cluster.
    """

    __slots__ = ("_source", "_step")

    # `dataclasses.replace` passes these to `__init__`.
    source: InitVar[Any] = property(attrgetter("_source"))  # noqa: RUF009
    step: InitVar[Any] = property(attrgetter("_step"))  # noqa: RUF009

    def __init__(self, source: ClusterSource | None = None, step: int = 0) -> None:
        self._source = ClusterSource() if source is None else source
        self._step = step

    def __deepcopy__(self, memo: dict[int, object]) -> ClusterView:
        return self

    @property
    def controller(self) -> int:
        """The id of the broker on the controller's node."""
        self._source.inputs_seen.add(Input.CONTROLLER)
        return self._source.controller

    def out_of_sync(self, broker: int) -> int:
        """Returns the number of partitions, of all topics, that have a replica on `broker` outside their ISR."""
        self._source.inputs_seen.add(Input.OUT_OF_SYNC)
        return self._source.out_of_sync(self._step).get(broker, 0)

    @property
    def topics(self) -> Topics:
        """Topic -> partition number -> `PlacedPartition`, for all topics. A new partition has leader -1."""
        self._source.inputs_seen.add(Input.TOPICS)
        return self._source.topics(self._step)


def inputs_read(cluster: ClusterView) -> frozenset[Input]:
    return frozenset(cluster._source.inputs_seen)


def recorded_cluster(cluster: ClusterView) -> dict[str, object]:
    """Returns the keys of a view file for the inputs that were read. Topics that are too large are None."""
    seen = inputs_read(cluster)
    document: dict[str, object] = {}
    if Input.CONTROLLER in seen:
        document["controller"] = cluster.controller
    if Input.OUT_OF_SYNC in seen:
        counts = cluster._source.out_of_sync(cluster._step)
        document["out_of_sync"] = {broker: counts[broker] for broker in sorted(counts) if counts[broker]}
    if Input.TOPICS in seen:
        document["topics"] = recorded_topics(cluster.topics)
    return document


def cluster_digest(cluster: ClusterView) -> int:
    """Returns a hash of the inputs that were read, except the controller, which is the same throughout a term."""
    source = cluster._source
    seen = inputs_read(cluster)
    counts = source.out_of_sync(cluster._step) if Input.OUT_OF_SYNC in seen else {}
    topics = source.topics_digest(cluster._step) if Input.TOPICS in seen else 0
    return hash((frozenset(item for item in counts.items() if item[1]), topics))
