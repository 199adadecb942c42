"""Draws bars and faults in the lanes of a timeline."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

from matplotlib.axes import Axes
from matplotlib.patches import Rectangle

from kcontroller_reports.formatting import fault_name, shorten
from kcontroller_reports.output.drawing import (
    PAGE,
    TEXT,
    VIOLATED,
    ZOMBIE,
    FaultStyles,
    NodeColours,
)
from kcontroller_reports.output.timelines import Fault, Span

LETTER = 0.068  # inches, average width
_MAX_FAULT_ROWS = 6
MIN_LETTERS = 8
_MARK_LAYER = 5.5
_TEXT_LAYER = 6
Side = Literal["right", "left", "inside"]
"""Where a label is placed, relative to its bar in the plot."""


@dataclass(frozen=True, slots=True)
class Layout:
    """The size of a plot in inches, and its maximum numbers of lanes and ticks."""

    width: float
    left: float
    partitions: int
    nodes: int
    ticks: int


WIDE = Layout(width=10.8, left=1.75, partitions=12, nodes=9, ticks=9)
#: For a screen that is 390 pixels wide, with the same text size.
NARROW = Layout(width=4.1, left=1.3, partitions=6, nodes=3, ticks=4)


@dataclass(slots=True)
class Lane:
    """A row of the plot, centred on `y`."""

    label: str
    y: float


class FaultLayout:
    """Lays out the bars and labels of faults horizontally. Times are microseconds of run time."""

    def __init__(self, from_us: int, to_us: int, layout: Layout = WIDE) -> None:
        self.from_us = from_us
        self.to_us = max(to_us, from_us + 1)
        self.inch_us = (self.to_us - self.from_us) / (layout.width - layout.left - 0.15)

    def bar(self, fault: Fault) -> tuple[float, float]:
        begin = max(fault.from_us, self.from_us)
        end = min(fault.to_us, self.to_us)
        return begin, max(end, begin + self.inch_us * 0.012)

    def label(self, fault: Fault) -> tuple[str, Side]:
        """Returns the label, shortened to fit, and its side: the first where it fits, else the one with most room."""
        begin, end = self.bar(fault)
        room: dict[Side, float] = {
            "right": (self.to_us - end) / self.inch_us,
            "left": (begin - self.from_us) / self.inch_us,
            "inside": (end - begin) / self.inch_us,
        }
        on_node = "" if fault.node is None else f" (node {fault.node})"
        without_id = fault_label(replace(fault, id=fault.kind))
        texts = fault_label(fault), without_id, fault.kind + on_node
        text = next((text for text in texts if len(text) * LETTER < max(room.values())), fault.kind)
        sides: list[Side] = sorted(room, key=lambda side: -room[side])
        fits: list[Side] = [side for side in room if room[side] > len(text) * LETTER]
        side = (fits or sides)[0]
        return shorten(text, max(MIN_LETTERS, int(room[side] / LETTER))), side

    def place(self, faults: Sequence[Fault]) -> list[tuple[int, bool]]:
        """Returns each fault's row and whether it gets a label. One that fits no row goes unlabelled into the last."""
        taken: list[list[tuple[float, float]]] = []
        placed = []
        for fault in faults:
            begin, end = self.bar(fault)
            text, side = self.label(fault)
            width = (len(text) * LETTER + 0.2) * self.inch_us
            extent = (begin - width if side == "left" else begin, end + width if side == "right" else end)
            free = [row for row, spans in enumerate(taken) if all(extent[1] <= a or b <= extent[0] for a, b in spans)]
            if not free and len(taken) < _MAX_FAULT_ROWS:
                free = [len(taken)]
                taken = [*taken, []]
            row = free[0] if free else _MAX_FAULT_ROWS - 1
            taken[row].append(extent if free else (begin, end))
            placed.append((row, bool(free)))
        return placed


class Gantt(FaultLayout):
    """Draws lanes from top to bottom, over seconds of run time."""

    def __init__(self, axes: Axes, span: Span, layout: Layout, colours: NodeColours, marks_us: Sequence[int]) -> None:
        """`marks_us` are the times at which failures began. Their lines pass over the bars, and under the labels."""
        super().__init__(span.from_us, span.to_us, layout)
        self.axes = axes
        self.colour = colours.colour
        self._marks_us = marks_us
        for mark_us in marks_us:
            axes.axvline(mark_us / 1e6, color=VIOLATED, linewidth=1.2, linestyle=(0, (4, 2)), zorder=_MARK_LAYER)

    def write(
        self, t_us: float, y: float, text: str, align: str = "center", *, behind: str = "", on: str = PAGE
    ) -> None:
        """Draws a label. It has the background `behind`, or else `on` if a failure's line would cross it."""
        width_us = len(text) * LETTER * self.inch_us
        left_us = t_us - width_us * {"left": 0, "center": 0.5, "right": 1}[align]
        if not behind and any(left_us <= mark_us <= left_us + width_us for mark_us in self._marks_us):
            behind = on
        box = {"facecolor": behind, "edgecolor": "none", "pad": 0.6} if behind else None
        self.axes.text(t_us / 1e6, y, text, ha=align, va="center_baseline", fontsize=7.5, zorder=_TEXT_LAYER, bbox=box)

    def visible(self, span: Span) -> bool:
        return span.to_us >= self.from_us and span.from_us <= self.to_us

    def block(
        self,
        lane: Lane,
        span: Span,
        fill: str,
        text: str = "",
        *,
        brief: str = "",
        hatch: str = "",
        edge: str = PAGE,
        height: float = 0.78,
    ) -> None:
        """Draws a bar. It is labelled with `text` if that fits, or else with `brief` if that does."""
        begin = max(span.from_us, self.from_us)
        end = min(span.to_us, self.to_us)
        width = max(end - begin, self.inch_us * 0.012) / 1e6
        box = Rectangle(
            (begin / 1e6, lane.y - height / 2),
            width,
            height,
            facecolor=fill,
            edgecolor=edge,
            hatch=hatch or None,
            linewidth=0.7,
        )
        self.axes.add_patch(box)
        letters = (width * 1e6 / self.inch_us - 0.06) / LETTER
        if len(text) >= letters:
            text = brief
        if text and len(text) < letters:
            background = PAGE if fill == "none" else fill
            self.write(begin + width * 1e6 / 2, lane.y, text, behind=PAGE if hatch else "", on=background)

    def disagreement(self, top: Lane, bottom: Lane, from_us: int, to_us: int) -> None:
        """Draws a frame around a period in which a node still claims what it has lost."""
        if to_us - from_us < self.inch_us * 0.02 or to_us < self.from_us or from_us > self.to_us:
            return  # too narrow to see; even an orderly close takes a moment to reach the client
        begin = max(from_us, self.from_us)
        end = min(to_us, self.to_us)
        corner = (begin / 1e6, min(top.y, bottom.y) - 0.46)
        height = abs(top.y - bottom.y) + 0.92
        frame = Rectangle(
            corner, (end - begin) / 1e6, height, facecolor="none", edgecolor=ZOMBIE, linewidth=1.4, zorder=5
        )
        self.axes.add_patch(frame)

    def fault(self, lane: Lane, fault: Fault, kinds: FaultStyles, *, named: bool) -> None:
        begin, end = self.bar(fault)
        colour = kinds.colour(fault.kind)
        if begin > self.from_us or end < self.to_us:  # shading the whole plot would add no information
            self.axes.axvspan(begin / 1e6, end / 1e6, facecolor=colour, alpha=0.16, linewidth=0, zorder=0)
        self.block(lane, Span(int(begin), int(end)), colour, hatch=kinds.hatch(fault.kind), edge=TEXT)
        for goes_on, edge_us, arrow in (
            (fault.from_us < self.from_us, begin, "<"),
            (fault.to_us > self.to_us, end, ">"),
        ):
            if goes_on:
                self.axes.plot([edge_us / 1e6], [lane.y], marker=arrow, color=TEXT, markersize=7, clip_on=False)
        if fault.observed_us is not None and self.from_us <= fault.observed_us <= self.to_us:
            self.axes.plot(
                [fault.observed_us / 1e6], [lane.y], marker="|", color=TEXT, markersize=11, markeredgewidth=1.6
            )
        if not named:
            return
        text, side = self.label(fault)
        shift = self.inch_us * 0.05
        place, align = {
            "right": (end + shift, "left"),
            "left": (begin - shift, "right"),
            "inside": ((begin + end) / 2, "center"),
        }[side]
        self.write(place, lane.y, text, align, behind=PAGE if side == "inside" else "")


def fault_label(fault: Fault) -> str:
    kind = f"{fault.kind}:{fault.mode}" if fault.mode else fault.kind
    name = fault_name(kind)
    if fault.id not in (fault.kind, kind):
        name = f"{shorten(fault.id, 24)}, {name}"
    if fault.workload:
        name += f" ({fault.workload})"
    return shorten(name if fault.node is None else f"{name} (node {fault.node})", 56)
