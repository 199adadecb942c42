"""Which records of a consumer's input have been handled, as one of its `expect` entries or its `consume` steps show."""

from bisect import bisect_left, bisect_right, insort
from collections import defaultdict
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation
from kcontroller_chaos.analysis.intervals import FOREVER
from pytest_kcontroller.model.cluster import TopicPartition

_OFFSET = attrgetter("offset")
_WRITTEN = attrgetter("written_us")


class Input(NamedTuple):
    """A message in a committed record."""

    offset: int
    identity: bytes
    written_us: int
    """When the run first saw it. The records of one read have the same time."""


class Stall(NamedTuple):
    """The moment at which a consumer's patience ran out in one partition."""

    t_us: int
    progress_us: int | None
    """Its last progress there."""
    waiting: Input
    patience_us: int


@dataclass(slots=True)
class Position:
    """What is known of a consumer in one partition."""

    starts: list[int] = field(default_factory=list)
    """The offsets at which connections began to fetch, before the first fault."""
    committed: int = 0
    """The highest offset that it has committed."""
    last_commit: int = 0
    progress_us: int | None = None


@dataclass(slots=True, eq=False)
class Lane:
    """One partition of a channel."""

    partition: TopicPartition
    position: Position
    inputs: list[Input] = field(default_factory=list)
    """In the order of their times."""
    pending: list[Input] = field(default_factory=list)
    """Those that have not been handled, by offset."""
    trail: list[tuple[int, int]] = field(default_factory=list)
    """The time and the offset of each handling."""
    lowest: int = FOREVER
    highest: int = -1
    stall: Stall | None = None

    def add(self, message: Input, *, is_handled: bool) -> None:
        self.inputs.append(message)
        if not is_handled:
            insort(self.pending, message)

    def settle(self, message: Input) -> None:
        index = bisect_left(self.pending, message)
        if self.pending[index : index + 1] == [message]:
            del self.pending[index]

    def visit(self, t_us: int, offset: int) -> None:
        self.trail.append((t_us, offset))
        self.lowest = min(self.lowest, offset)
        self.highest = max(self.highest, offset)

    def start(self, first_fault_us: int) -> int:
        """Returns the first offset that is due. A fetch from beyond a handled record was another consumer's."""
        if starts := [offset for offset in self.position.starts if offset <= self.lowest]:
            return max(starts)
        if self.trail and self.trail[0][0] < first_fault_us:
            return self.lowest
        if first_fault_us == FOREVER:
            return 0
        first = self.first_after(first_fault_us)
        return FOREVER if first is None else first.offset

    @property
    def reached(self) -> int:
        """The offset up to which the consumer has gone past all records."""
        return max(self.highest + 1, self.position.committed)

    def first_after(self, t_us: int) -> Input | None:
        index = bisect_right(self.inputs, t_us, key=_WRITTEN)
        return self.inputs[index] if index < len(self.inputs) else None

    def first_written_after(self, t_us: int) -> Input | None:
        """The first read after this time may return older records, because a fault can blind the run too."""
        first = self.first_after(t_us)
        return None if first is None else self.first_after(first.written_us)

    def written_us(self, offset: int, default_us: int) -> int:
        """Returns when the first record from this offset on was written."""
        index = bisect_left(self.inputs, offset, key=_OFFSET)
        return self.inputs[index].written_us if index < len(self.inputs) else default_us

    def index_of(self, offset: int) -> int:
        """Returns the place in `pending` from which all records have at least this offset."""
        return bisect_left(self.pending, offset, key=_OFFSET)


class Channel:
    """The topic `source`, and the evidence that a consumer has handled its messages. Without an `entry`, steps are."""

    def __init__(self, source: str, entry: Expectation | None) -> None:
        self.source = source
        self.entry = entry
        self.lanes: dict[int, Lane] = {}
        self.places = defaultdict[bytes, list[tuple[Lane, Input]]](list)
        """The records of each message."""
        self.handled = defaultdict[bytes, list[int]](list)
        """The times of each output or step, by its message."""
        self.outputs = 0
        """The number of outputs or steps, with those that stand for no message."""
        self.late: dict[bytes, tuple[int, TopicPartition]] = {}
        """When and where the run saw each message that appeared only once the consumer was being stopped."""
        self.since_healing: set[bytes] = set()
        """The messages that it has handled since the last healing. Repeating one of those is no progress."""

    def forget(self, identity: bytes) -> None:
        if self.handled.pop(identity, None):
            self.since_healing.discard(identity)
            for lane, message in self.places.get(identity, ()):
                insort(lane.pending, message)

    @property
    def has_match(self) -> bool:
        return any(lane.trail for lane in self.lanes.values())
