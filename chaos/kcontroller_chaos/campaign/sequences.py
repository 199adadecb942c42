"""Sequences that do not store their items, so that a large range of seeds costs nothing until a seed runs."""

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate
from typing import overload


class LazySequence[T](Sequence[T]):
    """A sequence that computes an item from its index each time the item is read."""

    def __init__(self, indexes: range, item: Callable[[int], T]) -> None:
        self._indexes = indexes
        self._item = item

    def __len__(self) -> int:
        return len(self._indexes)

    @overload
    def __getitem__(self, index: int) -> T: ...
    @overload
    def __getitem__(self, index: slice) -> LazySequence[T]: ...
    def __getitem__(self, index: int | slice) -> T | LazySequence[T]:
        if isinstance(index, slice):
            return LazySequence(self._indexes[index], self._item)
        return self._item(self._indexes[index])


class Chain[T](LazySequence[T]):
    """Several sequences as one, without a copy of their items."""

    def __init__(self, parts: Iterable[Sequence[T]]) -> None:
        self.parts = tuple(parts)
        self._starts = [0, *accumulate(map(len, self.parts))]
        super().__init__(range(self._starts[-1]), self._find)

    def _find(self, index: int) -> T:
        part = bisect_right(self._starts, index) - 1
        return self.parts[part][index - self._starts[part]]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Chain) and self.parts == other.parts

    def __hash__(self) -> int:
        return hash(self.parts)


def in_turns[T](parts: Sequence[Sequence[T]]) -> Sequence[T]:
    """Returns the first item of each part, then the second of each that has one, and so on."""
    stages = []
    start = 0
    for end in sorted({len(part) for part in parts}):
        stages.append(_interleaved([part[start:end] for part in parts if len(part) >= end]))
        start = end
    return Chain(stages)


def _interleaved[T](parts: Sequence[Sequence[T]]) -> Sequence[T]:
    """The parts have the same length."""
    count = len(parts)
    return LazySequence(range(count * len(parts[0])), lambda index: parts[index % count][index // count])
