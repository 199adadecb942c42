"""The lanes of a timeline's applications: one for each copy, and below them the lag."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import pairwise

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.output.applications.names import short_name
from kcontroller_reports.output.drawing import APPLICATION, LINE, SOFT, TEXT
from kcontroller_reports.output.gantt import LETTER, Gantt, Lane, Layout
from kcontroller_reports.output.timelines import Application, Assignment, Cause, Span
from pytest_kcontroller.utils.wording import pluralize

MAX_COPIES = 8
_LAG_ROWS = 4
_HEADING_SHARE = 0.7
"""Of the plot's width. Bold letters are wider than the average."""


class ApplicationLanes:
    """`groups` has the headings and the labels of the lanes for this time. `cause` gives the last progress to mark."""

    def __init__(self, applications: Sequence[Application], span: Span, layout: Layout, cause: Cause | None) -> None:
        self._span = span
        self._cause = cause
        letters = int(layout.width * _HEADING_SHARE / LETTER)
        names = [short_name(one, letters) for one in applications]
        if len(set(names)) < len(names):
            names = [f"{one.workload}: {name}" for one, name in zip(applications, names, strict=True)]
        self._by_name = dict(zip(names, applications, strict=True))

    @property
    def groups(self) -> Iterator[tuple[str, list[str]]]:
        for name, application in self._by_name.items():
            yield name, ["some copy" if copy is None else f"copy {copy}" for copy in _copies(application)]
            if lags := self._lags(application):
                yield self._lag_heading(name), [pluralize(_peak(lags), "message"), *[""] * (_LAG_ROWS - 2), "0"]

    def draw(self, gantt: Gantt, lanes: Mapping[str, Sequence[Lane]]) -> None:
        for name, application in self._by_name.items():
            for copy, lane in zip(_copies(application), lanes[name], strict=True):
                _draw_copy(gantt, lane, application, copy)
            if lags := self._lags(application):
                top, *_, bottom = lanes[self._lag_heading(name)]
                _draw_lag(gantt, top, bottom, lags)
                if self._cause is not None and self._cause.progress_us is not None and len(self._by_name) == 1:
                    _mark_progress(gantt, top, bottom, self._cause.progress_us)

    def _lag_heading(self, name: str) -> str:
        return "LAG" if len(self._by_name) == 1 else f"LAG OF {self._by_name[name].workload}"

    def _lags(self, application: Application) -> list[tuple[int, int]]:
        """Returns the changes in this time, from the value at its start to the value at its end."""
        earlier = [lag for t_us, lag in application.lags if t_us < self._span.from_us]
        lags = [(self._span.from_us, lag) for lag in earlier[-1:]]
        lags += [(t_us, lag) for t_us, lag in application.lags if self._span.from_us <= t_us <= self._span.to_us]
        return [*lags, (self._span.to_us, lags[-1][1])] if lags else []


def _copies(application: Application) -> list[int | None]:
    copies = sorted({process.copy for process in application.processes if process.copy < MAX_COPIES})
    has_unplaced = any(assignment.copy is None for assignment in application.assignments)
    return [*copies, None] if has_unplaced else [*copies]


def _draw_copy(gantt: Gantt, lane: Lane, application: Application, copy: int | None) -> None:
    assignments = [one for one in application.assignments if one.copy == copy and gantt.visible(one)]
    for process in (one for one in application.processes if one.copy == copy and gantt.visible(one)):
        gantt.block(lane, process, "none", "" if application.assignments else "running", edge=SOFT)
        for t_us, marker in ((process.from_us, ">"), (process.to_us, "s")):
            if gantt.from_us <= t_us < gantt.to_us:
                gantt.axes.plot([t_us / 1e6], [lane.y], marker=marker, color=TEXT, markersize=4.5, zorder=5)
    for span, partitions in _unions(assignments):
        text = partition_list(partitions)
        gantt.block(lane, span, APPLICATION, text, brief="" if ";" in text else text.partition(" ")[2], edge=SOFT)


def _unions(assignments: Sequence[Assignment]) -> Iterator[tuple[Span, set[str]]]:
    """Yields all partitions between any two changes, because a process can have several members."""
    times_us = sorted({t_us for one in assignments for t_us in (one.from_us, one.to_us)})
    for from_us, to_us in pairwise(times_us):
        current = (one for one in assignments if one.from_us <= from_us < one.to_us)
        if partitions := {name for one in current for name in one.partitions}:
            yield Span(from_us, to_us), partitions


def partition_list(partitions: Collection[str]) -> str:
    """Returns `orders 0, 2; refunds 1`."""
    ordered = sorted((name.rpartition("-") for name in partitions), key=lambda name: (name[0], len(name[2]), name[2]))
    by_topic = grouped(ordered, lambda name: name[0])
    return "; ".join(f"{topic} {', '.join(number for _, _, number in names)}" for topic, names in by_topic.items())


def _peak(lags: Sequence[tuple[int, int]]) -> int:
    return max(1, *(lag for _, lag in lags))


def _draw_lag(gantt: Gantt, top: Lane, bottom: Lane, lags: Sequence[tuple[int, int]]) -> None:
    scale = (top.y - bottom.y) / _peak(lags)
    heights = [bottom.y + lag * scale for _, lag in lags[:-1]]
    edges = [t_us / 1e6 for t_us, _ in lags]
    gantt.axes.hlines([top.y, bottom.y], gantt.from_us / 1e6, gantt.to_us / 1e6, color=LINE, linewidth=0.5)
    gantt.axes.stairs(
        heights, edges, baseline=bottom.y, fill=True, facecolor=APPLICATION, edgecolor=TEXT, linewidth=0.8
    )


def _mark_progress(gantt: Gantt, top: Lane, bottom: Lane, t_us: int) -> None:
    gantt.axes.plot(
        [t_us / 1e6] * 2, [bottom.y, top.y], color=TEXT, linewidth=0.8, marker="o", markersize=3, markevery=[1]
    )
    is_early = t_us < (gantt.from_us + gantt.to_us) / 2
    shift_us = gantt.inch_us * (0.06 if is_early else -0.06)
    gantt.write(t_us + shift_us, top.y + 0.45, "last progress", "left" if is_early else "right")
