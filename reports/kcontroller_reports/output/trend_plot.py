"""Plots one figure of a trend. The plot is small enough for a phone, so a wide page shows two side by side."""

import math

from matplotlib.ticker import MaxNLocator

from kcontroller_reports.aggregates.history.trends import MIN_SEEDS, Trend
from kcontroller_reports.formatting import shorten, with_plain_options
from kcontroller_reports.output.drawing import LINE, PAGE, SOFT, TEXT, VIOLATED, figure, kind_colour, svg
from kcontroller_reports.output.history_text import TITLES

_LABELS = 5
_MARKS = {"higher": ("^", VIOLATED), "lower": ("v", TEXT)}


def trend_plot(trend: Trend, name: str) -> str:
    """Returns an SVG of the medians and quartiles of the figure `name`, which at least one point must have."""
    levels = {x: level for x, point in enumerate(trend.points) if (level := point.level(name))}
    top = max(level.p75 for level in levels.values())
    scale, unit = (1000, "ms") if name == "recovery_s" and top < 1 else (1, "s" if name.endswith("_s") else "")
    xs = list(levels)
    medians = [level.median * scale for level in levels.values()]
    lows, highs = ([getattr(level, end) * scale for level in levels.values()] for end in ("p25", "p75"))
    last = len(trend.points) - 1
    colour = kind_colour(1)
    with figure(4.3, 1.9, left=0.55, bottom=0.42) as axes:
        axes.fill_between(xs, lows, highs, color=colour, alpha=0.25, linewidth=0)
        axes.plot(xs, medians, color=colour, linewidth=1.4, marker="o", markersize=3, clip_on=False)
        few = {x: level.median * scale for x, level in levels.items() if level.seeds < MIN_SEEDS}
        axes.plot(list(few), list(few.values()), "o", color=colour, markerfacecolor=PAGE, markersize=4.5, clip_on=False)
        for x, level in levels.items():
            if level.change in _MARKS:
                marker, fill = _MARKS[level.change]
                axes.plot(
                    x,
                    level.median * scale,
                    marker=marker,
                    markersize=10,
                    color=fill,
                    markeredgecolor=PAGE,
                    clip_on=False,
                )
        for x, point in enumerate(trend.points):
            if point.campaign_changed:
                axes.axvline(x - 0.5, color=SOFT, linewidth=0.8, linestyle="--")
        ticks = range(last, -1, -math.ceil((last + 1) / _LABELS))  # from the latest, which always has a label
        points = [trend.points[x] for x in ticks]
        axes.set_xticks(ticks, [f"{point.day[5:]}\n{shorten((point.commit or '')[:7], 7)}".strip() for point in points])
        axes.set_xlim(-0.04 * last, 1.06 * last)
        axes.set_ylim(0, top * scale * 1.12 or 1)
        axes.yaxis.set_major_locator(MaxNLocator(4, integer=not unit))
        axes.set_ylabel(unit)
        axes.grid(axis="y", color=LINE, linewidth=0.5)
        axes.set_axisbelow(True)
        return svg(axes, label=f"{TITLES[name]} of {trend.campaign} by commit, with {with_plain_options(trend.setup)}")
