"""Kafka's round-robin broker arithmetic, shared by `striped` and `rack-aware`."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from pytest_kcontroller.model.assignment import AssignmentRequest


@dataclass(frozen=True, slots=True)
class Ring:
    """A ring of `size` brokers. `start` is the index of partition 0's first replica."""

    size: int
    start: int
    shift: int
    first_partition: int

    @classmethod
    def of(cls, request: AssignmentRequest, size: int, draw: Callable[[int], int]) -> Ring:
        """Uses the request's start index as both start and shift. Without one, chooses each at random."""
        fixed = request.start_index
        start = draw(size) if fixed is None else fixed
        shift = draw(size) if fixed is None else fixed
        return cls(size, start, shift, max(0, request.first_partition))

    def partitions(self, count: int) -> Iterator[tuple[int, int, int]]:
        """Yields (partition, index of its first replica, shift of its followers).

        The shift grows at every positive partition number that is a multiple of `size`, including the request's first.
        """
        shift = self.shift
        for partition in range(self.first_partition, self.first_partition + count):
            if partition > 0 and partition % self.size == 0:
                shift += 1
            yield partition, (partition + self.start) % self.size, shift

    def follower(self, first: int, shift: int, number: int) -> int:
        """Returns the index of follower candidate `number`, which is never `first`. Requires at least two brokers."""
        return (first + 1 + (shift + number) % (self.size - 1)) % self.size
