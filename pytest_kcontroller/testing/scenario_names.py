"""Gives the scenarios of `builtin:plugins` a team's broker ids, racks and topics."""

import random  # noqa: TID251 - seeded below
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, cycle, zip_longest
from typing import Any

from pytest_kcontroller.model.topic_names import collide
from pytest_kcontroller.model.topology import is_rack_name
from pytest_kcontroller.testing.names import BROKERS, MAX_ID, RACKS, TOPICS, Names, Pool

Document = Mapping[str, Any]

_HIGHEST_ID = MAX_ID - 1000
"""A cluster keeps the ids above its own for nodes that it adds."""


@dataclass(frozen=True, slots=True)
class Renaming:
    """The new name of each broker, rack and topic of one scenario."""

    brokers: Mapping[int, int]
    racks: Mapping[str, str]
    topics: Mapping[str, str]

    @classmethod
    def of(cls, scenario: Document, configured: Names, given: Names, turn: int) -> Renaming:
        """`configured` are the names in the plugin, and `given` those of the flags and the layout.

        Each `turn` takes other names from a long list, and gives the brokers other roles.
        """
        own = names_in(scenario)
        return cls(
            _brokers(own[BROKERS], configured, given, turn),
            _racks(own[RACKS], configured, given, turn),
            _topics(own[TOPICS], configured.topics + given.topics, turn),
        )

    def apply(self, scenario: Document) -> dict[str, Any]:
        renamed = {**scenario, "cluster": self._table(scenario["cluster"])}
        for section in ("topics", "faults", "workload"):
            renamed[section] = [self._table(table) for table in scenario.get(section, ())]
        return renamed

    def _table(self, table: Document) -> dict[str, Any]:
        return {key: self._value(key, value) for key, value in table.items()}

    def _value(self, key: str, value: Any) -> Any:
        match key:
            case "nodes" | "replicas" | "peer":
                return [self._value(key, item) for item in value] if isinstance(value, list) else self.brokers[value]
            case "target" if value.startswith("node:"):
                return f"node:{self.brokers[int(value.removeprefix('node:'))]}"
            case "racks":
                return {str(self.brokers[int(node)]): self.racks[rack] for node, rack in value.items()}
            case "name" | "topic":
                return self.topics.get(value, value)
        return value


def names_in(scenario: Document) -> dict[str, list[Any]]:
    """Returns the brokers, racks and topics of a campaign without `[vary]`, in their order in the file."""
    topics = [topic["name"] for topic in scenario.get("topics", ())]
    topics += [step["topic"] for step in scenario["workload"] if "topic" in step]
    return {
        BROKERS: scenario["cluster"]["nodes"],
        RACKS: _distinct(scenario["cluster"].get("racks", {}).values()),
        TOPICS: _distinct(topics),
    }


def _brokers(roles: Sequence[int], configured: Names, given: Names, turn: int) -> dict[int, int]:
    """A policy needs brokers that it does not name too, so the configured ones get half of the roles at first."""
    half = len(roles) // 2
    named = list(_mixed(configured.brokers, turn, half))
    others = [broker for broker in _mixed(given.brokers, turn, half) if broker not in named]
    rest = [broker for broker in named if broker in given.brokers.all]
    spare = [broker for broker in (*roles, *configured.other_ids(len(roles))) if broker not in named]
    usable = (broker for broker in chain(named[:half], others, rest, spare) if broker <= _HIGHEST_ID)
    controller, *ids = sorted(_distinct(usable)[: len(roles)])  # the lowest id becomes the first controller
    random.Random(turn).shuffle(ids)
    return dict(zip(roles, [controller, *ids], strict=True))


def _racks(own: Sequence[str], configured: Names, given: Names, turn: int) -> dict[str, str]:
    """The given racks are all that the cluster has. Without them, a rack of the scenario fills each gap."""
    racks = list(filter(is_rack_name, _mixed(given.racks, turn)))
    if len(racks) < 2:
        racks = _distinct(filter(is_rack_name, [*racks, *_mixed(configured.racks, turn), *own]))[: len(own)]
        random.Random(turn).shuffle(racks)
    return dict(zip(own, cycle(racks), strict=False))


def _topics(own: Sequence[str], named: Pool[str], turn: int) -> dict[str, str]:
    """Renames up to half of the topics. A scenario lists those with the most choices first."""
    roles = [topic for topic in own if not topic.startswith("__") and topic not in named.all][: len(own) // 2]
    roles = _rotated(roles, turn)
    taken = list(own)
    renamed = {}
    for name in _mixed(named, turn, len(roles)):
        if roles and not any(name == other or collide(name, other) for other in taken):
            renamed[roles.pop(0)] = name
            taken.append(name)
    return renamed


def _mixed[T: (int, str)](pool: Pool[T], turn: int, wanted: int = 1) -> Iterator[T]:
    """Yields one name of each group alternately, starting after the `wanted` names of each earlier turn."""
    offset = turn * max(1, wanted // max(1, len(pool.groups)))
    groups = [_rotated(group, offset) for group in pool.groups]
    return iter(_distinct(name for names in zip_longest(*groups) for name in names if name is not None))


def _rotated[T: (int, str)](names: Sequence[T], offset: int) -> list[T]:
    rotated = deque(names)
    rotated.rotate(-offset)
    return list(rotated)


def _distinct[T: (int, str)](names: Iterable[T]) -> list[T]:
    return list(dict.fromkeys(names))
