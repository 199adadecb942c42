"""What the generator knows about the cluster when it adds an admin action."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from random import Random  # noqa: TID251 - the type only
from typing import Any, Protocol

from pytest_kcontroller.model.topology import MAX_NODE_ID

SAME_TOPIC = 0.4
"""The share of unchecked requests that repeat the last action's topic."""
UNKNOWN_BROKER = 0.15
"""The share of unchecked requests that name a broker that never exists."""
UNKNOWN_ID_OFFSET = 100
"""The distance of that broker's id from the highest, which is beyond the ids of added nodes."""


class _Action(Protocol):
    """An `AdminAction`."""

    def topics_after(self, topics: Mapping[str, int]) -> dict[str, int]: ...


@dataclass(kw_only=True)
class Situation:
    """The planned state of the cluster at the point where the generator adds an action.

    `add` keeps every list up to date, so that no action has to scan the earlier actions or sort the topics.
    """

    number: int
    """The action's index in the schedule, used to create unique names."""
    nodes: int
    up: int
    """The number of nodes that are not down for the whole run."""
    topics: dict[str, int] = field(default_factory=dict)
    """Partition counts of the generated topics that currently exist."""
    deleted: Sequence[str] = ()
    """Generated topics that were deleted and not recreated, in the order of their creation."""
    standing: Mapping[str, int] = field(default_factory=dict)
    """Partition counts of the campaign file's topics, which the generator never deletes."""
    ids: tuple[int, ...] = ()
    """The ids of the initial nodes. The default is 0 to `nodes` - 1."""
    with_clients: tuple[str, ...] = ()
    """The topics that client workloads use."""

    def __post_init__(self) -> None:
        self.all_topics = {**self.standing, **self.topics}
        self.names = sorted(self.all_topics)
        """The sorted keys of `all_topics`."""
        self.generated_names = sorted(self.topics)
        """The sorted keys of `topics`."""
        self.without_clients = [name for name in self.names if name not in self.with_clients]
        self.before: list[_Action] = []
        """The admin actions generated so far, in order."""
        self.deleted = self._deleted = list(self.deleted)
        self._created = {name: rank for rank, name in enumerate((*self.deleted, *self.topics))}
        self._latest: dict[type[_Action], int] = {}
        self._by_topic: defaultdict[str, list[int]] = defaultdict(list)
        self._current: defaultdict[type[_Action], list[int]] = defaultdict(list)

    def add(self, action: _Action) -> None:
        """Applies an action, which changes no topic other than its own."""
        topic = getattr(action, "topic", "")
        index = len(self.before)
        existed = topic in self.topics
        count = action.topics_after({topic: self.topics[topic]} if existed else {}).get(topic)
        if count is not None:
            self.topics[topic] = self.all_topics[topic] = count
        if existed != (count is not None):
            self._set_exists(topic, not existed)
        self.before.append(action)
        self._latest[type(action)] = index
        self._by_topic[topic].append(index)
        if not topic or topic in self.all_topics:
            self._current[type(action)].append(index)

    def _set_exists(self, topic: str, exists: bool) -> None:
        if topic in self._created:
            _set_member(self._deleted, topic, not exists, key=self._created.__getitem__)
        self._created.setdefault(topic, len(self._created))
        _set_member(self.generated_names, topic, exists)
        if not exists:
            del self.topics[topic], self.all_topics[topic]
        if topic in self.standing:
            self.all_topics.setdefault(topic, self.standing[topic])
            return
        _set_member(self.names, topic, exists)
        if topic not in self.with_clients:
            _set_member(self.without_clients, topic, exists)
        for index in self._by_topic[topic]:
            _set_member(self._current[type(self.before[index])], index, exists)

    def current(self, kind: type[_Action]) -> Sequence[int]:
        """Returns the indexes in `before` of the actions of this class, except those whose topic does not exist now."""
        return self._current[kind]

    def latest(self, *kinds: type[_Action]) -> _Action | None:
        """Returns the last action that is an instance of one of these classes."""
        indexes = [index for kind, index in self._latest.items() if issubclass(kind, kinds)]
        return self.before[max(indexes)] if indexes else None

    @property
    def unknown_topic(self) -> str:
        """A name that no generated topic has."""
        return f"unknown-{self.number}"

    def unchecked_topic(self, draw: Random) -> str:
        """Returns any topic, even a deleted or unknown one. Often it is that of the last action, which may be unfinished."""
        if self.before and (last := getattr(self.before[-1], "topic", "")) and draw.random() < SAME_TOPIC:
            return last
        return choose(draw, self.names, self.deleted, [self.unknown_topic])

    def unchecked_replicas(self, draw: Random, most: int) -> tuple[int, ...]:
        """Returns distinct broker ids. Sometimes one of them belongs to no node."""
        ids = list(self.ids or range(self.nodes))
        replicas = draw.sample(ids, draw.randint(1, min(most, len(ids))))
        if draw.random() < UNKNOWN_BROKER:
            replicas[draw.randrange(len(replicas))] = (max(ids) + UNKNOWN_ID_OFFSET) % MAX_NODE_ID
        return tuple(dict.fromkeys(replicas))


def choose(draw: Random, *groups: Sequence[str]) -> str:
    """Like `draw.choice` on the concatenated groups, without a copy of them."""
    index = draw.randrange(sum(map(len, groups)))
    for group in groups[:-1]:
        if index < len(group):
            return group[index]
        index -= len(group)
    return groups[-1][index]


def _set_member(items: list[Any], item: Any, member: bool, key: Callable[[Any], Any] = lambda item: item) -> None:
    """Inserts an item that a sorted list lacks, or removes one that it has."""
    position = bisect_left(items, key(item), key=key)
    if member:
        items.insert(position, item)
    else:
        del items[position]
