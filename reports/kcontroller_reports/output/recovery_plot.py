"""Plots the times of elections."""

import math
from collections.abc import Mapping, Sequence

from matplotlib.axes import Axes
from matplotlib.patches import Rectangle

from kcontroller_reports.formatting import fault_name, shorten
from kcontroller_reports.output.drawing import (
    LINE,
    TEXT,
    FaultStyles,
    figure,
    svg,
)
from kcontroller_reports.output.gantt import WIDE

_MIN_US = 1_000.0


def recovery_svg(times: Mapping[str, Sequence[float]], counts: Mapping[str, int], kinds: FaultStyles) -> str:
    """Plots recovery times on a logarithmic axis, one row per fault kind and mode. Five or more values get a box.

    `times` has every value, or evenly spaced quantiles of the number of values in `counts`.
    """
    rows = list(times.items())
    finite = [value for values in times.values() for value in values if not math.isinf(value)]
    low = max(min(finite, default=_MIN_US), _MIN_US) / 1e6
    high = max(max(finite, default=_MIN_US), _MIN_US) / 1e6
    first = math.floor(math.log10(low))
    last = math.ceil(math.log10(high * 1.05))
    last = max(last, first + 1)
    not_ended = any(math.isinf(value) for values in times.values() for value in values)
    with figure(WIDE.width, len(rows) * 0.42 + 0.75, left=2.3) as axes:
        edge = 10.0**last
        axes.set_xscale("log")
        axes.set_xlim(10.0**first * 0.9, edge * (9 if not_ended else 1.1))
        axes.set_ylim(-len(rows) + 0.5, 0.5)
        for index, (name, values) in enumerate(rows):
            kind = name.partition(":")[0]
            _box(axes, -index, sorted(value for value in values if not math.isinf(value)), kinds, kind)
            points = sorted(values)
            heights = [-index + 0.24 * (number % 5 - 2) / 2 for number in range(len(points))]
            inner = [(max(p, _MIN_US) / 1e6, h) for p, h in zip(points, heights, strict=True) if not math.isinf(p)]
            outer = [(edge * 4, h) for p, h in zip(points, heights, strict=True) if math.isinf(p)]
            for marker, places in (("o", inner), (">", outer)):
                axes.plot(
                    [x for x, _ in places], [y for _, y in places], marker, markersize=5.5,
                    markerfacecolor=kinds.colour(kind) if marker == "o" else "none", markeredgecolor=TEXT,
                    markeredgewidth=0.6,
                )  # fmt: skip
        axes.set_yticks(
            [-index for index in range(len(rows))],
            [f"{shorten(fault_name(name), 30)}  n={counts[name]}" for name, _ in rows],
        )
        ticks = [10.0**power for power in range(first, last + 1)]
        axes.set_xticks(
            [*ticks, *([edge * 4] if not_ended else [])],
            [*map(_tick_label, ticks), *(["no end seen"] if not_ended else [])],
        )
        axes.minorticks_off()
        axes.tick_params(axis="y", length=0)
        axes.grid(axis="x", color=LINE, linewidth=0.5)
        axes.set_axisbelow(True)
        axes.spines["left"].set_visible(False)
        return svg(
            axes, label="election time by fault kind, logarithmic: " + ", ".join(shorten(name, 40) for name, _ in rows)
        )


def _box(axes: Axes, y: float, values: Sequence[float], kinds: FaultStyles, kind: str) -> None:
    if len(values) < 5:
        return
    q1, q2, q3 = (max(nearest_rank(values, q), _MIN_US) / 1e6 for q in (0.25, 0.5, 0.75))
    box = Rectangle(
        (q1, y - 0.33), q3 - q1, 0.66, facecolor=kinds.colour(kind), alpha=0.35, edgecolor=TEXT,
        hatch=kinds.hatch(kind) or None, linewidth=0.8,
    )  # fmt: skip
    axes.add_patch(box)
    axes.plot([q2, q2], [y - 0.33, y + 0.33], color=TEXT, linewidth=2)


def nearest_rank(values: Sequence[float], part: float) -> float:
    """Returns the `part` quantile of sorted values, by nearest rank."""
    return values[max(0, math.ceil(part * len(values)) - 1)]


def _tick_label(value: float) -> str:
    return f"{value * 1000:.0f} ms" if value < 1 else f"{value:.0f} s"
