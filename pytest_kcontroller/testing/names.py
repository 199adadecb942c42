"""The user's broker ids, racks and topics, which the inputs of a contract use."""

import random  # noqa: TID251 - callers pass a seeded generator
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain, count, islice
from os import PathLike
from pathlib import Path

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import lookalike_racks

MAX_ID = 2**31 - 1
BROKERS = "brokers"
RACKS = "racks"
TOPICS = "topics"
OTHER_TOPICS = ("", "payments", "__consumer_offsets", "a.b-c", "t", "__transaction_state", "_schemas", "eu.orders.v2")


@dataclass(frozen=True, slots=True)
class Pool[T: (int, str)]:
    """Names of one kind, grouped by origin. All groups are equally likely, so a long list cannot displace a short one."""

    groups: tuple[tuple[T, ...], ...] = ()

    @classmethod
    def of(cls, *groups: Iterable[T]) -> Pool[T]:
        return cls(tuple(dict.fromkeys(filter(None, (tuple(sorted(set(group))) for group in groups)))))

    def __bool__(self) -> bool:
        return bool(self.groups)

    def __add__(self, other: Pool[T]) -> Pool[T]:
        return self.of(*self.groups, *other.groups)

    @property
    def all(self) -> tuple[T, ...]:
        return tuple(sorted(set(chain(*self.groups))))

    def pick(self, rng: random.Random, others: Sequence[T], share: float) -> T:
        """Returns a name with the probability `share`, and otherwise one of `others`."""
        return rng.choice(rng.choice(self.groups) if self and rng.random() < share else others)


@dataclass(frozen=True, slots=True)
class Names:
    brokers: Pool[int] = Pool()
    racks: Pool[str] = Pool()
    topics: Pool[str] = Pool()
    numbers: Pool[int] = Pool()
    """The plugin's integer settings, which may be limits of a broker's load."""

    @classmethod
    def given(cls, brokers: object, racks: object, layout: object, where: Callable[[str], str]) -> Names:
        """Validates the user's lists and reads the layout file. `where` locates an argument. Raises UsageError."""
        ids = _items(brokers, where("broker_ids"))
        rack_names = _items(racks, where("rack_names"))
        for broker in ids:
            if type(broker) is not int or not 0 <= broker <= MAX_ID:
                raise UsageError(f"{broker!r} is not a broker id", where=where("broker_ids"), hint=f"use 0 to {MAX_ID}")
        for rack in rack_names:
            if type(rack) is not str or not rack:
                raise UsageError(f"{rack!r} is not a rack", where=where("rack_names"), hint="use a nonempty string")
        if what := lookalike_racks.describe_lookalikes(map(str, rack_names)):
            raise UsageError(what, where=where("rack_names"), hint=lookalike_racks.HINT)
        names = cls(Pool.of(i for i in ids if type(i) is int), Pool.of(map(str, rack_names)))
        if layout is None:
            return names
        if not isinstance(layout, str | PathLike):
            raise UsageError(f"{layout!r} is not a path", where=where("layout_file"))
        from kcontroller_chaos.layouts.layout import read_layout

        cluster = read_layout(Path(layout))
        return names + cls(Pool.of(cluster.brokers), topics=Pool.of(cluster.topics))

    def __bool__(self) -> bool:
        return bool(self.brokers or self.racks or self.topics)

    def __add__(self, other: Names) -> Names:
        return Names(
            self.brokers + other.brokers,
            self.racks + other.racks,
            self.topics + other.topics,
            self.numbers + other.numbers,
        )

    def by_kind(self) -> dict[str, tuple[int | str, ...]]:
        return {BROKERS: self.brokers.all, RACKS: self.racks.all, TOPICS: self.topics.all}

    def loads_at_limits(self, most: int) -> list[tuple[int, int, int]]:
        """Returns each number with its two neighbours, up to `most`."""
        return [(number - 1, number, min(number + 1, most)) for number in self.numbers.all if 0 < number <= most]

    def other_ids(self, number: int) -> list[int]:
        """Returns `number` small ids that are not named, and as many above the named ones."""
        named = set(self.brokers.all)
        low = islice((broker for broker in count() if broker not in named), number)
        above = max(named, default=0) + 1
        return sorted({*low, *range(above, min(above + number, MAX_ID))})

    def pick_ids(self, rng: random.Random, number: int, others: Sequence[int]) -> list[int]:
        """Returns different broker ids in random order, most of them named if there are enough."""
        ids: dict[int, None] = {}
        while len(ids) < number:
            ids[self.brokers.pick(rng, others, 0.7)] = None
        return rng.sample(list(ids), number)

    def pick_cluster(self, rng: random.Random) -> list[int]:
        """Returns 1 to 12 different broker ids: named, small or sparse ones."""
        others = rng.choice((range(13), range(13), range(MAX_ID + 1)))
        size = rng.randint(1, rng.choice((4, 6, 12)))
        return list(dict.fromkeys(self.brokers.pick(rng, others, 0.5) for _ in range(size)))

    def pick_racks(self, rng: random.Random, brokers: Sequence[int]) -> dict[int, str]:
        """Returns a rack for none, all or some of the brokers."""
        others = rng.choice(((), ("a", "b", "c"), ("a", "b", "c", "d", "zone-1", "zone-2"), ("", "a", "zone-1")))
        return {broker: rack for broker in brokers if others and (rack := self.racks.pick(rng, others, 0.7))}

    def pick_topic(self, rng: random.Random, others: Sequence[str] = ("",)) -> str | None:
        """Returns a named topic or one of `others`. None stands for the builders' default."""
        return self.topics.pick(rng, others, 0.6) or None


NO_NAMES = Names()


def _items(values: object, where: str) -> list[object]:
    if isinstance(values, str | bytes) or not isinstance(values, Iterable):
        raise UsageError(f"{values!r} is not a list", where=where, hint=f"write [{values!r}]")
    return list(values)
