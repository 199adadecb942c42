"""The arithmetic of periods of run time, and the deadline of work within them. Times are in microseconds."""

from collections import defaultdict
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
            last_from_us, last_to_us = result[-1]
            result[-1] = (last_from_us, max(last_to_us, to_us))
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

    def reaches(self, from_us: int, to_us: int) -> bool:
        """Whether it can be the reason at some time in this period."""
        return self.start_us <= to_us and from_us <= self.end_us + self.aftermath_us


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
        spans: list[Span] = []
        slowdowns: list[Slowdown] = []
        blocks: list[Block] = []
        for part in parts:
            blocks += part.blocks
            if not part.spans:
                continue
            spans += part.spans
            first_us, _ = part.spans[0]
            _, last_us = part.spans[-1]
            for slowdown in part.slowdowns:
                from_us = max(slowdown.start_us, first_us)
                to_us = min(slowdown.end_us, last_us)
                if from_us < to_us:
                    slowdowns.append(Slowdown(from_us, to_us, slowdown.extra_us, slowdown.cause))
        return cls(tuple(sorted(spans)), tuple(slowdowns), tuple(dict.fromkeys(blocks)))

    def __and__(self, other: Stretches) -> Stretches:
        spans = []
        for start, end in self.spans:
            for other_start, other_end in other.spans:
                if other_start < end and start < other_end:
                    spans.append((max(start, other_start), min(end, other_end)))
        return Stretches(
            tuple(spans),
            tuple(dict.fromkeys(self.slowdowns + other.slowdowns)),
            tuple(dict.fromkeys(self.blocks + other.blocks)),
        )

    def within(self, spans: Iterable[Span]) -> Stretches:
        """Returns the parts that lie in `spans`, which must be disjoint."""
        return self & Stretches(tuple(sorted((start, end) for start, end in spans if start < end)))

    def without(self, spans: Iterable[Span]) -> Stretches:
        """Returns the parts outside `spans`, which may overlap. A span of no length splits a stretch."""
        gaps: list[Span] = []
        at = -FOREVER
        for start, end in sorted(spans):
            gaps.append((at, start))
            at = max(at, end)
        return self.within([*gaps, (at, FOREVER)]) if gaps else self

    def blocked(self, blocks: Iterable[Block]) -> Stretches:
        """Like `without`, for spans that have a cause."""
        added = tuple(blocks)
        remaining = self.without((block.start_us, block.end_us) for block in added)
        return replace(remaining, blocks=self.blocks + added)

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
            if resume_us is not None:
                least_us = resume_us if start_us > since_us else 0
                deadline_us = max(since_us + bound_us, start_us + least_us) + self._extra_us(since_us, until_us)
            elif end_us - start_us > bound_us:
                deadline_us = self._deadline(start_us, bound_us)
            else:
                deadline_us = FOREVER
            if deadline_us < end_us:
                return Overdue(start_us, deadline_us)
        return None

    def _slowdowns(self, since_us: int, until_us: int) -> list[Slowdown]:
        return [slow for slow in self.slowdowns if slow.start_us <= until_us and since_us <= slow.end_us]

    def _extra_us(self, since_us: int, until_us: int) -> int:
        """Returns the whole extra time of the slowdowns that touch this period."""
        total_us = 0
        for slowdown in self._slowdowns(since_us, until_us):
            if slowdown.extra_us == FOREVER:
                total_us += slowdown.end_us - slowdown.start_us
            else:
                total_us += slowdown.extra_us
        return total_us

    def hindrance(self, since_us: int, until_us: int) -> str:
        """Names the fault that covers most of the longest gap that has any, or else the largest slowdown."""
        for from_us, to_us in sorted(self._gaps(since_us, until_us), key=_length_us, reverse=True):
            overlaps = []
            for block in self.blocks:
                if block.reaches(from_us, to_us):
                    overlap_us = min(block.end_us, to_us) - max(block.start_us, from_us)
                    overlaps.append((overlap_us, block))
            if overlaps:
                _, longest = max(overlaps)
                return longest.cause

        slowdowns = self._slowdowns(since_us, until_us)
        if not slowdowns:
            return ""
        return max(slowdowns, key=lambda slowdown: slowdown.extra_us).cause

    def _gaps(self, since_us: int, until_us: int) -> Iterator[Span]:
        """Yields the interruptions in this period. The one between two spans that touch has no length."""
        stops_us = {since_us}
        resumptions_us = [until_us]
        for start, end in self._parts(since_us, until_us):
            resumptions_us.append(start)
            if end < until_us:
                stops_us.add(end)

        for from_us in sorted(stops_us):
            to_us = min(t_us for t_us in resumptions_us if t_us >= from_us)
            if to_us > since_us:
                yield from_us, to_us

    def done_by(self, begun_us: int, work_us: int) -> int:
        """Returns the time by which work that began at `begun_us` has had `work_us` without interruption."""
        parts = self._parts(begun_us, FOREVER)
        return next((start + work_us for start, end in parts if end - start >= work_us), FOREVER)

    def begun_by(self, from_us: int, to_us: int, work_us: int) -> int | None:
        """Returns the latest start of work that takes `work_us` and was complete within this period, if any."""
        parts = self._parts(from_us, to_us)
        return max((end - work_us for start, end in parts if end - start >= work_us), default=None)

    def delay_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period the slowdowns can have taken."""
        total_us = 0
        for slowdown in self.slowdowns:
            overlap_us = min(slowdown.end_us, to_us) - max(slowdown.start_us, from_us)
            total_us += max(0, min(slowdown.extra_us, overlap_us))
        return total_us

    def free_us(self, from_us: int, to_us: int) -> int:
        """Returns how much of this period was certainly available for work, in all stretches together."""
        unblocked_us = sum(end - start for start, end in self._parts(from_us, to_us))
        return max(0, unblocked_us - self.delay_us(from_us, to_us))

    def _parts(self, since_us: int, until_us: int) -> Iterator[Span]:
        for start, end in self.spans:
            if start < until_us and since_us < end:
                yield max(start, since_us), min(end, until_us)

    def _deadline(self, start_us: int, bound_us: int) -> int:
        """Returns when work that starts at `start_us` has used up its bound.

        While slowdowns are active, work advances as if its bound were longer by their `extra_us`.
        """
        changes_us = defaultdict[int, int](int)  # time -> by how much the extra time changes then
        for slowdown in self.slowdowns:
            extra_us = slowdown.extra_us if slowdown.start_us < slowdown.end_us else 0
            changes_us[max(slowdown.start_us, start_us)] += extra_us
            changes_us[max(slowdown.end_us, start_us)] -= extra_us

        at_us = start_us
        left_us = bound_us
        stretched_us = bound_us + changes_us.pop(start_us, 0)
        for edge_us, change_us in sorted(changes_us.items()):
            done_us = (edge_us - at_us) * bound_us // stretched_us
            if done_us >= left_us:
                return at_us + left_us * stretched_us // bound_us
            at_us = edge_us
            left_us -= done_us
            stretched_us += change_us
        return at_us + left_us


ALWAYS = Stretches(((-FOREVER, FOREVER),))


def _length_us(span: Span) -> int:
    start, end = span
    return end - start


def seconds(t_us: int) -> str:
    return f"{t_us / 1e6:.3f} s"
