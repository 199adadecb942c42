"""Words for a limit of `[thresholds]` and its results."""

from collections.abc import Sequence

from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_reports.aggregates.limits import LimitResult
from kcontroller_reports.formatting import rounded_beside, shorten
from kcontroller_reports.output.table import Cell
from pytest_kcontroller.utils.wording import pluralize

#: The mark and the CSS class of each result of a limit.
LIMIT_MARKS = {
    "missed": ("✗", "violated"), "unknown": ("?", "unknown"), "not measured": ("?", "unknown"),
    "known": ("≈", "known"), "met": ("✓", "held"),
}  # fmt: skip
UNTIL_HEALED = " (until its fault was healed)"
_TIME_UNITS = {limit.name: f" {limit.unit}" for limit in LIMITS if limit.unit in ("ms", "s")}


def amount_text(row: LimitResult, value: float) -> str:
    """Returns a value in the limit's unit."""
    return f"{value:,.12g}{_TIME_UNITS.get(row.limit, '')}"


def limit_cell(row: LimitResult) -> Cell:
    """Returns `✓ max_recovery_ms ≤ 500 ms`."""
    mark, style = LIMIT_MARKS[row.result]
    text = f"{mark} {row.limit} {'≥' if row.is_minimum else '≤'} {amount_text(row, row.bound)}"
    return Cell(text, style, subject=("invariant", row.limit))


def worst_text(row: LimitResult) -> str:
    """Returns the worst value, or why there is none."""
    if row.worst is None:
        return "not recorded" if row.met else "not measured"
    remark = UNTIL_HEALED if row.until_healed and row.result == "met" else ""
    return amount_text(row, rounded_beside(row.worst, row.bound)) + remark


def runs_text(row: LimitResult) -> str:
    """Returns `missed in 1 of 4 runs, met in 3`."""
    counts = {"missed": row.missed, "missed as expected": row.known, "met": row.met, "unknown": row.unknown}
    counts["never exercised"] = row.never_exercised
    first, *others = (f"{words} in {n:,}" for words, n in counts.items() if n)
    return ", ".join((f"{first} of {pluralize(row.runs, 'run')}", *others))


def missed_text(rows: Sequence[LimitResult]) -> str:
    """Returns `488 in total over 4 runs of gate (limit: 0 per run)` for one campaign's bound. A time gives its worst."""
    worst = max(rows, key=lambda row: row.worst or 0)
    runs = sum(row.missed + row.known for row in rows)
    campaign = shorten(worst.campaign, 40) + ("" if any(row.missed for row in rows) else ", as expected")
    bound = amount_text(worst, worst.bound)
    if runs == 1:
        return f"{worst_text(worst)} in 1 run of {campaign} (limit: {bound})"
    if worst.limit in _TIME_UNITS:
        return f"{worst_text(worst)} at worst over {runs:,} runs of {campaign} (limit: {bound})"
    total = amount_text(worst, sum(row.total or 0 for row in rows))
    return f"{total} in total over {runs:,} runs of {campaign} (limit: {bound} per run)"
