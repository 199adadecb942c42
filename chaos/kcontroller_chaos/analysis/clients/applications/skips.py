"""How far an application's consumer got in one partition, and whether it skipped a record or has not reached it."""

from bisect import bisect_right
from collections.abc import Iterable
from itertools import accumulate, islice, takewhile
from typing import NamedTuple

from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.history.read import History


class Skip(NamedTuple):
    """A consumer passed a record between these times, and went on at `offset`."""

    from_us: int
    to_us: int
    offset: int
    is_start: bool
    """Whether the consumer had processed nothing in the partition before."""

    def describe(self, history: History, since_us: int = -FOREVER) -> str:
        went = f"{'started' if self.is_start else 'went on'} at offset {self.offset} at {seconds(self.to_us)}"
        return f"it {went}, {describe_faults(history, self.from_us, self.to_us, since_us)}"


class Trail:
    """How far a consumer got in one partition.

    `processed` has the time and the offset of each record that the consumer processed.
    """

    def __init__(self, processed: Iterable[tuple[int, int]]) -> None:
        self._processed = sorted(processed, key=lambda step: step[0])
        self._highest = list(accumulate((offset for _, offset in self._processed), max))

    def skip_of(self, offset: int) -> Skip | None:
        """Returns when the consumer passed a record that it did not process, or None if it may still reach it."""
        if not self._processed:
            return None
        _, current_offset = self._processed[-1]
        if current_offset < offset:
            return None

        index = bisect_right(self._highest, offset)  # the first step beyond the record
        if index == len(self._processed):
            return None
        to_us, _ = self._processed[index]
        # One read of an output returns its partitions one after another, not in the order of their writes.
        same_read = takewhile(lambda step: step[0] == to_us, islice(self._processed, index, None))
        later_offset = min(later for _, later in same_read if later > offset)
        if index == 0:
            return Skip(0, to_us, later_offset, is_start=True)
        from_us, _ = self._processed[index - 1]
        return Skip(from_us, to_us, later_offset, is_start=False)
