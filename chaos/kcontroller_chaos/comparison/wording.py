"""Describes a comparison, so that the terminal and the report show the same words and numbers."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from typing import Any

from kcontroller_chaos.checking import Outcome
from kcontroller_chaos.comparison.result import Comparison, ExcludedRun, FigureComparison
from pytest_kcontroller.model.text import without_numbers

COLUMNS = ("figure", "median A", "median B", "mean B - A", "95 % interval", "B wins/losses/ties", "conclusion")


def assignments(settings: Mapping[str, Any]) -> list[str]:
    """Returns each setting as KEY=VALUE, as on the command line."""
    return [f"{key}={value if isinstance(value, str) else json.dumps(value)}" for key, value in settings.items()]


def variant_lines(comparison: Comparison) -> list[str]:
    variants = (("A", comparison.a), ("B", comparison.b))
    return [f"{name}: {', '.join(assignments(settings)) or 'the campaign as it is'}" for name, settings in variants]


def pairs_line(comparison: Comparison) -> str:
    total, pairs = len(comparison.seeds), comparison.pairs
    diverged = f"{len(comparison.diverged)} diverged" + (
        " (a fault affected different nodes)" if comparison.diverged else ""
    )
    compared = f"{pairs} of {total} pair{'' if total == 1 else 's'} compared on {comparison.backend}"
    return f"{compared}, {total - pairs} excluded; {diverged}"


def warning(comparison: Comparison) -> str:
    """Returns the warning that must precede the figures if a variant is unsafe, or an empty string."""
    if not comparison.unsafe:
        return ""
    return f"{' and '.join(comparison.unsafe)} violated an invariant. The figures leave those pairs out."


def title(figure: FigureComparison) -> str:
    return f"{figure.label} ({figure.unit})" if figure.unit not in figure.label.split() else figure.label


def conclusion(comparison: Comparison, figure: FigureComparison) -> str:
    if figure.better is None:
        return "no clear difference"
    return f"{figure.better} is better" + (", but unsafe" if figure.better in comparison.unsafe else "")


def rows(comparison: Comparison) -> list[tuple[str, ...]]:
    """Returns the cells of `COLUMNS` for each figure."""
    return [
        (
            title(figure),
            number(figure.median_a),
            number(figure.median_b),
            number(figure.difference, signed=True),
            interval(figure),
            f"{figure.wins}/{figure.losses}/{figure.ties}",
            conclusion(comparison, figure),
        )
        for figure in comparison.figures
    ]


def interval(figure: FigureComparison) -> str:
    if figure.interval is None:
        return "too few pairs"
    return " to ".join(number(end, signed=True) for end in figure.interval)


def number(value: float, *, signed: bool = False) -> str:
    """Formats three significant digits without an exponent, so that only 0 is shown as 0."""
    if value == 0:
        return "0"
    decimals = max(0, 2 - math.floor(math.log10(abs(value))))
    text = f"{value:{'+' if signed else ''}.{decimals}f}"
    return text.rstrip("0").rstrip(".") if decimals else text


def exclusions(comparison: Comparison) -> list[tuple[str, str]]:
    """Returns a description and a command for each cause of an exclusion, with violations first."""
    groups: dict[tuple[str, str, str], list[ExcludedRun]] = {}
    for run in sorted(comparison.excluded, key=lambda run: run.verdict != Outcome.VIOLATED):
        cause = run.cause if run.verdict == Outcome.VIOLATED else without_numbers(run.cause)
        groups.setdefault((run.variant, run.verdict, cause), []).append(run)
    return [
        (
            f"{first.variant}: {first.verdict} in {1 + len(others)} of {len(comparison.seeds)} runs, "
            f"first with seed {first.seed}: {first.cause}",
            first.command,
        )
        for first, *others in groups.values()
    ]


def notes(comparison: Comparison) -> list[str]:
    """Returns the remarks that follow the figures."""
    figures, lines = comparison.figures, list(comparison.notes)
    if any(figure.interval is None for figure in figures):
        lines.append(
            "Too few pairs can show neither a difference nor equality: run at least 10 seeds, and preferably 50."
        )
    if partial := [figure.label for figure in figures if len(figure.seeds) < comparison.pairs]:
        lines.append(f"Only the pairs in which both runs measured it count for: {', '.join(partial)}.")
    if any(figure.interval is not None for figure in figures):
        lines.append(f"The intervals are adjusted for multiple comparisons ({len(figures)}).")
    return lines
