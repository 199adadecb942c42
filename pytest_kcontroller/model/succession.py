"""Counts the preferred leaders' successors, so that a strategy can take turns without reading every partition."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Succession:
    """Counts over a set of partitions. A partition's successor is its second replica."""

    pairs: Counter[tuple[int, ...]] = field(default_factory=Counter)
    """(preferred leader, successor) -> its partitions."""
    owed: Counter[int] = field(default_factory=Counter)
    """Broker id -> the leaderships that it gains, or loses if negative, once every preferred replica leads."""

    def add(self, replicas: Sequence[int], leader: int | None = None, *, sign: int = 1) -> None:
        """Counts a partition. A leader of None stands for the first replica. With a `sign` of -1, subtracts it."""
        self.pairs[tuple(replicas[:2])] += sign
        if replicas and leader is not None and leader != replicas[0]:
            self.owed[replicas[0]] += sign
            self.owed[leader] -= sign

    def copy(self) -> Succession:
        return Succession(self.pairs.copy(), self.owed.copy())
