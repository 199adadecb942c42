"""Finds the spans in which a broker's view of something differed from ZooKeeper's."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Any

from kcontroller_chaos.analysis.intervals import FOREVER, Stretches
from kcontroller_chaos.analysis.liveness.deadlines import Deadlines

Step = tuple[int, Any]
"""A run time, and the value from then on. In ZooKeeper's steps, None means that any view is right."""


def check_lag(
    deadlines: Deadlines,
    able: Stretches,
    truth: Iterable[Step],
    view: Iterable[Step],
    template: str,
    **witness: Any,
) -> None:
    """Checks that the view catches up in time. `template` describes a lag, with the fields `view` and `truth`."""
    steps = [(t_us, False, value) for t_us, value in truth] + [(t_us, True, value) for t_us, value in view]
    steps.sort(key=itemgetter(0))
    for since_us, until_us in _differences(steps):
        if (missed := able.overdue(since_us, until_us, deadlines.bound_us)) is None:
            deadlines.checks += 1
            continue
        values = {is_view: value for t_us, is_view, value in steps if t_us <= missed.deadline_us}
        seen = template.format(view=values.get(True) or "nothing", truth=values[False])
        deadlines.check(able, since_us, until_us, seen, **witness)


def _differences(steps: list[tuple[int, bool, Any]]) -> Iterator[tuple[int, int]]:
    truth = view = since_us = None
    for t_us, is_view, value in steps:
        if is_view:
            view = value
        else:
            truth = value
        if truth is not None and truth != view:
            since_us = t_us if since_us is None else since_us
        elif since_us is not None:
            yield since_us, t_us
            since_us = None
    if since_us is not None:
        yield since_us, FOREVER
