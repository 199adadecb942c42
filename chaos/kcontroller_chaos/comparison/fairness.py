"""Withholds the wins that a variant owes to doing less work, or that do not last.

docs/4-internals/figures.md (Comparisons) defines the conclusions.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

from kcontroller_chaos.comparison.result import (
    ALPHA,
    CLIENTS,
    ENDS_WORSE,
    LESS_WORK,
    OFFLINE,
    FigureComparison,
    Shortfall,
)
from kcontroller_chaos.comparison.statistics import compare_figure
from kcontroller_chaos.evaluation.figures import FIGURES, IMPROVED_BY_OUTAGES, PlacementFigure
from kcontroller_chaos.figures import Figure

MIN_SHARE = 0.5
"""Below this share of the work, a run cannot win its pair. Above it, its costs are scaled up to the whole work."""


def withhold_unfair(
    results: Sequence[FigureComparison],
    figures: Sequence[Figure],
    shortfalls: Sequence[Shortfall],
    unfinished: Mapping[tuple[str, str | None], Sequence[int]] | None = None,
) -> tuple[FigureComparison, ...]:
    """Sets `withheld` where it applies. This only removes conclusions, so the error rate still holds.

    `unfinished` maps a figure and a variant to the seeds in which only that variant failed to give the figure a value.
    """
    declared = {figure.name: figure for figure in figures}
    alpha = ALPHA / max(1, len(results))
    earned = [
        replace(result, withheld=LESS_WORK)
        if _needs_less_work(
            result, declared[result.name], shortfalls, (unfinished or {}).get((result.name, result.ahead), ()), alpha
        )
        else result
        for result in results
    ]
    better = {result.name: result.better for result in earned if isinstance(declared[result.name], PlacementFigure)}

    def ends_worse(result: FigureComparison) -> bool:
        figure = declared[result.name]
        later = figure.outlasted_by if isinstance(figure, PlacementFigure) else ()
        return result.better is not None and any(better.get(name) not in (None, result.better) for name in later)

    return tuple(replace(result, withheld=ENDS_WORSE) if ends_worse(result) else result for result in earned)


def _needs_less_work(
    result: FigureComparison, figure: Figure, shortfalls: Sequence[Shortfall], unfinished: Sequence[int], alpha: float
) -> bool:
    """Whether the win disappears once the values of the runs that did less are discounted."""
    shares: dict[int, float] = {}
    for shortfall in shortfalls:
        if shortfall.variant == result.ahead and _can_improve(shortfall.kind, figure):
            shares[shortfall.seed] = min(shortfall.share, shares.get(shortfall.seed, 1))
    if not shares and not unfinished:
        return False
    largest = max(abs(b - a) for a, b in zip(result.a, result.b, strict=True))
    b_higher = (result.ahead == "B") == figure.lower_is_better
    pairs = dict.fromkeys(unfinished, (0.0, largest) if b_higher else (largest, 0.0))
    for seed, a, b in zip(result.seeds, result.a, result.b, strict=True):
        discount = partial(_discounted, share=shares.get(seed, 1), lower_is_better=figure.lower_is_better)
        pairs[seed] = (discount(a, b), b) if result.ahead == "A" else (a, discount(b, a))
    return compare_figure(figure, pairs, alpha).ahead != result.ahead


def _can_improve(kind: str, figure: Figure) -> bool:
    """Whether a shortfall of this kind can improve the figure. Any kind can improve the figure of a plugin."""
    if kind == OFFLINE:
        return figure.name in IMPROVED_BY_OUTAGES or figure not in FIGURES
    return kind != CLIENTS or not isinstance(figure, PlacementFigure)


def _discounted(own: float, other: float, *, share: float, lower_is_better: bool) -> float:
    """Returns the value that counts for a run with this share of the work. A win becomes a tie at worst."""
    if (own < other) != lower_is_better:
        return own
    if share < MIN_SHARE:
        return other
    return min(other, own + abs(own) * (1 / share - 1)) if lower_is_better else own
