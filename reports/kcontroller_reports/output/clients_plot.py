"""Plots the latency and errors of a run's produce or write operations, on the time axis of its timeline."""

import math
from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.ticker import FuncFormatter, MaxNLocator, NullLocator

from kcontroller_chaos.evaluation.recovery import SKIPPED
from kcontroller_reports.formatting import milliseconds
from kcontroller_reports.output.drawing import LINE, SOFT, TEXT, VIOLATED, FaultStyles, figure, svg
from kcontroller_reports.output.gantt import WIDE, FaultLayout
from kcontroller_reports.output.timelines import Requests, Timeline

# Sizes in inches.
_HEIGHT = 2.7
_BOTTOM = 0.45
_ERRORS = 0.55
_GAP = 0.18
_TOP = 0.25

#: The logarithmic axis cannot show zero.
_MIN_MS = 0.1


def clients_svg(timeline: Timeline, kinds: FaultStyles, *, label: str) -> str:
    """Draws latency above errors, with the faults shaded. An interval without an acknowledgement is a gap."""
    with figure(WIDE.width, _HEIGHT, left=WIDE.left, bottom=_BOTTOM + _ERRORS + _GAP, top=_TOP) as latency:
        height = _HEIGHT - _BOTTOM - _ERRORS - _GAP - _TOP
        errors = latency.inset_axes((0, -(_ERRORS + _GAP) / height, 1, _ERRORS / height), facecolor="none")
        for axes in (latency, errors):
            _draw_time(axes, timeline, kinds)
        _draw_latency(latency, timeline.clients)
        _draw_errors(errors, timeline.clients)
        return svg(latency, label=label)


def _draw_time(axes: Axes, timeline: Timeline, kinds: FaultStyles) -> None:
    layout = FaultLayout(timeline.from_us, timeline.to_us)
    axes.set_xlim(layout.from_us / 1e6, layout.to_us / 1e6)
    axes.xaxis.set_major_locator(MaxNLocator(WIDE.ticks))
    axes.ticklabel_format(axis="x", useOffset=False, style="plain")
    axes.grid(color=LINE, linewidth=0.5)
    axes.set_axisbelow(True)
    for fault in timeline.faults:
        if fault.status != SKIPPED:
            begin, end = layout.bar(fault)
            axes.axvspan(begin / 1e6, end / 1e6, facecolor=kinds.colour(fault.kind), alpha=0.16, linewidth=0, zorder=0)


def _steps(buckets: Sequence[Requests], values: Sequence[float | None]) -> tuple[list[float], list[float]]:
    """Returns the values and edges for `Axes.stairs`. A missing value becomes NaN, which is not drawn."""
    edges = [buckets[0].from_us / 1e6, *(bucket.to_us / 1e6 for bucket in buckets)]
    return [math.nan if value is None else max(value, _MIN_MS) for value in values], edges


def _draw_latency(axes: Axes, buckets: Sequence[Requests]) -> None:
    series = (
        ("max", SOFT, 0.7, [bucket.max_ms for bucket in buckets]),
        ("p50", TEXT, 1.5, [bucket.p50_ms for bucket in buckets]),
    )
    shown = [max(ms, _MIN_MS) for *_, values in series for ms in values if ms is not None] or [1]
    least = math.floor(math.log10(min(shown)))
    most = math.floor(math.log10(max(shown))) + 1
    axes.set_ylim(0.8 * 10**least, 10**most)
    axes.set_yscale("log")
    for name, colour, width, values in series:
        axes.stairs(*_steps(buckets, values), baseline=None, color=colour, linewidth=width, label=name)
    _mark_slowest(axes, buckets)
    axes.yaxis.set_major_formatter(FuncFormatter(lambda ms, _: f"{ms:g} ms" if ms < 1000 else f"{ms / 1000:g} s"))
    axes.yaxis.set_minor_locator(NullLocator())
    axes.tick_params(axis="x", labelbottom=False)
    axes.set_ylabel("write\nlatency", rotation=0, ha="right", va="center")
    axes.legend(loc="lower right", bbox_to_anchor=(1, 1), ncols=3, frameon=False, borderaxespad=0, fontsize=7.5)


def _mark_slowest(axes: Axes, buckets: Sequence[Requests]) -> None:
    slowest = max(buckets, key=lambda bucket: bucket.max_ms or 0)
    if slowest.max_ms:
        middle_s = (slowest.from_us + slowest.to_us) / 2e6
        label = f"slowest write, {milliseconds(slowest.max_ms * 1000)}"
        axes.plot([middle_s], [max(slowest.max_ms, _MIN_MS)], "o", color=TEXT, markersize=5, label=label, clip_on=False)


def _draw_errors(axes: Axes, buckets: Sequence[Requests]) -> None:
    counts = [max(bucket.errors, bucket.rejected) for bucket in buckets]  # a rejected request may also fail its write
    axes.stairs(*_steps(buckets, [count or None for count in counts]), fill=True, color=VIOLATED, linewidth=0)
    axes.set_ylim(0, max(1, *counts))
    axes.set_yticks([0, max(1, *counts)])
    axes.set_ylabel("errors", rotation=0, ha="right", va="center")
    axes.set_xlabel("seconds since the start of the run", fontsize=8)
