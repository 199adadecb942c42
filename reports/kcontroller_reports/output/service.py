"""The tables about a user's service, shared by report.html and report.md."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeVar

from kcontroller_reports.aggregates.summary import Failovers, Respawns, Summary, Writes
from kcontroller_reports.formatting import seconds, shorten
from kcontroller_reports.output.overview import Overview

_SHOWN_ROWS, _NAME_LENGTH = 50, 60
_Row = TypeVar("_Row", bound=Failovers | Writes | Respawns)


@dataclass(frozen=True, slots=True)
class ServiceTable:
    """Each row has a cell for each of `names` and then for each of `numbers`."""

    title: str
    note: str
    names: tuple[str, ...]
    numbers: tuple[str, ...]
    rows: list[tuple[str, ...]]


def service_tables(summary: Summary, overview: Overview) -> list[ServiceTable]:
    """Returns the tables that have a row for a setup that is shown in detail."""
    labels = {setup.name: setup.label for setup in overview.detailed}
    named = any(labels.values())

    def table(
        title: str,
        note: str,
        names: tuple[str, ...],
        numbers: tuple[str, ...],
        entries: Sequence[_Row],
        cells: Callable[[_Row], tuple[str, ...]],
    ) -> ServiceTable:
        rows = [
            (*[labels[entry.setup]] * named, shorten(entry.campaign, _NAME_LENGTH), *cells(entry))
            for entry in entries
            if entry.setup in labels
        ]
        if len(rows) > _SHOWN_ROWS:
            note += f" {len(rows) - _SHOWN_ROWS} more rows are in summary.json."
        return ServiceTable(title, note, (*["setup"] * named, "campaign", *names), numbers, rows[:_SHOWN_ROWS])

    tables = (
        table(
            "Failover",
            "A failover lasts from a fault on the owner of a leader znode until the znode has its next owner, so it "
            "includes the session timeout. Kept counts the faults that did not cost the owner its znode.",
            ("fault",),
            ("failovers", "unfinished", "kept", "p50", "p95", "max"),
            summary.service.failovers,
            _failover_cells,
        ),
        table(
            "Writes",
            "A lost write was acknowledged but is missing from the final read. Unavailable is the time in one run in "
            "which no node acknowledged a write.",
            (),
            ("runs", "acknowledged", "lost", "runs with unknown loss", "unavailable, max"),
            summary.service.writes,
            _write_cells,
        ),
        table(
            "Reads",
            "Reads returned these values twice, without a write, or after a write that failed. A stale read lacks a "
            "value that was stored before it began. The sums leave out the runs that could not measure them.",
            (),
            ("duplicated values", "values never written", "failed writes stored", "stale reads"),
            [row for row in summary.service.writes if set(_read_cells(row)) != {"unknown"}],
            _read_cells,
        ),
        table(
            "Respawns",
            "These nodes exited by themselves and were restarted. An exit is unexplained if no fault was active then "
            "or shortly before.",
            (),
            ("node", "exit status", "respawns", "unexplained"),
            summary.service.respawns,
            lambda row: (str(row.node), str(row.status), f"{row.n:,}", f"{row.unexplained:,}"),
        ),
    )
    return [each for each in tables if each.rows]


def _failover_cells(row: Failovers) -> tuple[str, ...]:
    counts = (f"{count:,}" for count in (row.n, row.not_ended, row.kept))
    return (shorten(row.fault, _NAME_LENGTH), *counts, *map(seconds, (row.p50_us, row.p95_us, row.max_us)))


def _read_cells(row: Writes) -> tuple[str, ...]:
    counts = (row.values_duplicated, row.values_never_written, row.failed_writes_stored, row.stale_reads)
    return tuple("unknown" if count is None else f"{count:,}" for count in counts)


def _write_cells(row: Writes) -> tuple[str, ...]:
    lost = "unknown" if row.uncounted == row.runs else f"{row.lost:,}"
    return f"{row.runs:,}", f"{row.acknowledged:,}", lost, f"{row.uncounted:,}", seconds(row.unavailable_max_us)
