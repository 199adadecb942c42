"""The rows of the Records section, shared by report.html and report.md."""

from __future__ import annotations

from dataclasses import dataclass

from kcontroller_reports.aggregates.summary import Records, Summary
from kcontroller_reports.formatting import pluralize, seconds
from kcontroller_reports.output.overview import Overview

NUMBER_COLUMNS = ("runs", "acknowledged", "lost", "unavailable, max")


@dataclass(frozen=True, slots=True)
class RecordsLine:
    """One setup. `numbers` has a cell for each of NUMBER_COLUMNS."""

    setup: str
    numbers: tuple[str, ...]
    causes: str


def records_lines(summary: Summary, overview: Overview) -> list[RecordsLine]:
    """Returns a row for each setup that is shown in detail and has records."""
    by_setup = {row.setup: row for row in summary.records}
    return [_line(setup.label, by_setup[setup.name]) for setup in overview.detailed if setup.name in by_setup]


def _line(label: str, row: Records) -> RecordsLine:
    lost = "unknown" if row.uncounted == row.runs else f"{row.lost:,}"
    causes = [f"{cause}: {count:,}" for cause, count in row.lost_by_cause.items()]
    if row.uncounted:
        causes.append(f"{pluralize(row.uncounted, 'run')} without a final read")
    numbers = f"{row.runs:,}", f"{row.acknowledged:,}", lost, seconds(row.unavailable_max_us)
    return RecordsLine(label, numbers, "; ".join(causes))
