"""Finds the spans in which a broker's view of something differed from ZooKeeper's."""

from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Any

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.analysis.judge import Obligation

Step = tuple[int, Any]
"""A run time, and the value from then on. In ZooKeeper's steps, None means that any view is right."""
NEVER = (0, 0)
"""The span of an obligation before `lags` sets it."""


def lags(catch_up: Obligation, truth: Iterable[Step], view: Iterable[Step]) -> Iterator[Obligation]:
    """Yields the obligation for each span in which the view lagged. Its `seen` has the fields `view` and `truth`."""
    # Both timelines in one, as (time, is_view, value).
    steps = [(t_us, False, value) for t_us, value in truth]
    steps += [(t_us, True, value) for t_us, value in view]
    steps.sort(key=itemgetter(0))
    for span in _differences(steps):
        seen = ""
        missed = catch_up.needs.overdue(*span, catch_up.bound_us)
        if missed is not None:
            seen = _describe_at(missed.deadline_us, steps, catch_up.seen)
        yield catch_up._replace(span=span, seen=seen)


def _describe_at(at_us: int, steps: list[tuple[int, bool, Any]], template: str) -> str:
    truth = view = None
    for t_us, is_view, value in steps:
        if t_us > at_us:
            break
        if is_view:
            view = value
        else:
            truth = value
    return template.format(view=view or "nothing", truth=truth)


def _differences(steps: list[tuple[int, bool, Any]]) -> Iterator[tuple[int, int]]:
    truth = view = since_us = None
    for t_us, is_view, value in steps:
        if is_view:
            view = value
        else:
            truth = value
        if truth is not None and truth != view:
            if since_us is None:
                since_us = t_us
        elif since_us is not None:
            yield since_us, t_us
            since_us = None
    if since_us is not None:
        yield since_us, FOREVER
