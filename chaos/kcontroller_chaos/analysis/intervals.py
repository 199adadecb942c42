"""The arithmetic of periods of run time, and the deadline of work within them. Times are in microseconds."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import NodeReady, RunEnded, ZkTree

FOREVER = 2**62

Span = tuple[int, int]
"""A start and an end."""


def end_us(history: History) -> int:
    """Returns the time of the final check of the run or test. Events after it belong to the teardown."""
    checks = history.of(RunEnded) or history.of(ZkTree, NodeReady)[-1:]
    return max((int(event["t_us"]) for event in checks or history.events), default=0)


def merged(periods: Iterable[Span]) -> list[Span]:
    """Returns the periods in order, with those that overlap or touch joined."""
    result: list[Span] = []
    for from_us, to_us in sorted(periods):
        if result and from_us <= result[-1][1]:
            result[-1] = result[-1][0], max(result[-1][1], to_us)
        else:
            result.append((from_us, to_us))
    return result


class Slowdown(NamedTuple):
    """A slow link, which adds `extra_us` to the bound of work that lies wholly between `start_us` and `end_us`.

    With an `extra_us` of FOREVER it is a standstill, which adds its own length.
    """

    start_us: int
    end_us: int
    extra_us: int
    cause: str = ""


class Block(NamedTuple):
    """A period in which the fault `cause` prevents work or can be why it is prevented."""

    start_us: int
    end_us: int
    cause: str
    aftermath_us: int = 0
    """For how long afterwards it can still be the reason."""


class Overdue(NamedTuple):
    """Work that nothing hindered from `start_us` on, and that was not done by `deadline_us`."""

    start_us: int
    deadline_us: int


@dataclass(frozen=True, slots=True)
class Stretches:
    """Sorted, disjoint spans. Spans that touch stay apart, because a bound starts anew in each."""

    spans: tuple[Span, ...] = ()
    slowdowns: tuple[Slowdown, ...] = ()
    blocks: tuple[Block, ...] = ()
    """The faults behind the gaps."""

    @classmethod
    def joined(cls, parts: Iterable[Stretches]) -> Stretches:
        """Joins stretches that do not overlap. A slowdown applies only within the part that it came with."""
        parts = list(parts)
        slowdowns = [
            Slowdown(max(start, part.spans[0][0]), min(end, part.spans[-1][1]), extra, cause)
            for part in parts
            if part.spans
            for start, end, extra, cause in part.slowdowns
        ]
        spans = sorted(span for part in parts for span in part.spans)
        blocks = tuple(dict.fromkeys(block for part in parts for block in part.blocks))
        return cls(tuple(spans), tuple(one for one in slowdowns if one.start_us < one.end_us), blocks)

    def __and__(self, other: Stretches) -> Stretches:
        spans = [
            (max(start, other_start), min(end, other_end))
            for start, end in self.spans
            for other_start, other_end in other.spans
            if other_start < end and start < other_end
        ]
        return Stretches(
            tuple(spans),
            tuple(dict.fromkeys(self.slowdowns + other.slowdowns)),
            tuple(dict.fromkeys(self.blocks + other.blocks)),
        )

    def within(self, spans: Iterable[Span]) -> Stretches:
        """Returns the parts that lie in `spans`, which must be disjoint."""
        return self & Stretches(tuple(sorted(span for span in spans if span[0] < span[1])))

    def without(self, spans: Iterable[Span]) -> Stretches:
        """Returns the parts outside `spans`, which may overlap. A span of no length splits a stretch."""
        gaps = list[Span]()
        at = -FOREVER
        for start, end in sorted(spans):
            gaps.append((at, start))
            at = max(at, end)
        return self.within([*gaps, (at, FOREVER)]) if gaps else self

    def blocked(self, blocks: Iterable[Block]) -> Stretches:
        """Like `without`, for spans that have a cause."""
        added = tuple(blocks)
        return replace(self.without(block[:2] for block in added), blocks=self.blocks + added)

    def covers(self, at_us: int, or_within_us: int = 0) -> bool:
        return any(start - or_within_us <= at_us < end for start, end in self.spans)

    def overdue(self, since_us: int, until_us: int, bound_us: int, resume_us: int | None = None) -> Overdue | None:
        """Returns the first deadline that work missed if it was due at `since_us` and not done before `until_us`.

        With `resume_us`, the work is on a timer. Its bound does not start anew in a later stretch: it gets the rest, and at
        least that time. Each slowdown adds its whole extra time, because it may affect only the step after the timer.
        """
        if until_us - since_us <= bound_us:
            return None
        for start_us, end_us in self._parts(since_us, until_us):
            if resume_us is None:
                deadline_us = self._deadline(start_us, bound_us) if end_us - start_us > bound_us else FOREVER
            else:
                deadline_us = max(since_us + bound_us, start_us + resume_us * (start_us > since_us))
                deadline_us += sum(
                    end - start if extra == FOREVER else extra
                    for start, end, extra, _ in self._slowdowns(since_us, until_us)
                )
            if deadline_us < end_us:
                return Overdue(start_us, deadline_us)
        return None

    def _slowdowns(self, since_us: int, until_us: int) -> list[Slowdown]:
        return [one for one in self.slowdowns if one.start_us <= until_us and since_us <= one.end_us]

    def hindrance(self, since_us: int, until_us: int) -> str:
        """Names the fault that covers most of the longest gap that has any, or else the largest slowdown."""
        ends = sorted({since_us, *(end_us for _, end_us in self._parts(since_us, until_us) if end_us < until_us)})
        resumptions = [*(start_us for start_us, _ in self._parts(since_us, until_us)), until_us]
        pauses = [(t_us, min(start_us for start_us in resumptions if start_us >= t_us)) for t_us in ends]
        for from_us, to_us in sorted(pauses, key=lambda pause: pause[0] - pause[1]):
            found = [one for one in self.blocks if one.start_us <= to_us and from_us <= one.end_us + one.aftermath_us]
            if found and (from_us < to_us or from_us > since_us):
                return max((min(one.end_us, to_us) - max(one.start_us, from_us), one) for one in found)[1].cause
        slow = self._slowdowns(since_us, until_us)
        return max(slow, key=lambda one: one.extra_us).cause if slow else ""

    def done_by(self, begun_us: int, work_us: int) -> int:
        """Returns the time by which work that began at `begun_us` has had `work_us` without interruption."""
        parts = self._parts(begun_us, FOREVER)
        return next((start + work_us for start, end in parts if end - start >= work_us), FOREVER)

    def begun_by(self, from_us: int, to_us: int, work_us: int) -> int | None:
        """Returns the latest start of work that takes `work_us` and was complete within this period, if any."""
        return max(
            (end - work_us for start, end in self._parts(from_us, to_us) if end - start >= work_us), default=None
        )

    def delay_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period the slowdowns can have taken."""
        return sum(max(0, min(extra, min(end, to_us) - max(start, from_us))) for start, end, extra, _ in self.slowdowns)

    def free_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period was certainly available for work, in all stretches together."""
        return max(0, sum(end - start for start, end in self._parts(from_us, to_us)) - self.delay_us(from_us, to_us))

    def _parts(self, since_us: int, until_us: int) -> Iterator[Span]:
        for start, end in self.spans:
            if start < until_us and since_us < end:
                yield max(start, since_us), min(end, until_us)

    def _deadline(self, start_us: int, bound_us: int) -> int:
        """While slowdowns are active, work advances as if its bound were longer by their `extra_us`."""
        edges = sorted({edge for one in self.slowdowns for edge in one[:2] if edge > start_us})
        at_us = start_us
        left_us = bound_us
        for edge_us in edges:
            stretched_us = bound_us + sum(extra for start, end, extra, _ in self.slowdowns if start <= at_us < end)
            done_us = (edge_us - at_us) * bound_us // stretched_us
            if done_us >= left_us:
                return at_us + left_us * stretched_us // bound_us
            at_us, left_us = edge_us, left_us - done_us
        return at_us + left_us


ALWAYS = Stretches(((-FOREVER, FOREVER),))


def seconds(t_us: int) -> str:
    return f"{t_us / 1e6:.3f} s"
