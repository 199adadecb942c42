"""report.html: a single file without scripts or network access.

All text from runs is made printable, truncated and escaped. The page's Content-Security-Policy also forbids loading or
running anything. The page is smaller than MAX_BYTES for any input.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from markupsafe import Markup

from kcontroller_chaos.comparison.result import Comparison
from kcontroller_reports.aggregates.figures import NEEDED_FOR_P50, NEEDED_FOR_P95, NEEDED_FOR_P99
from kcontroller_reports.aggregates.summary import (
    DIFFERENCES,
    OUTCOMES,
    FaultFailure,
    FaultKind,
    Invariant,
    Run,
    Setup,
    Summary,
)
from kcontroller_reports.columns import VERDICTS
from kcontroller_reports.formatting import pluralize
from kcontroller_reports.output.comparisons import comparisons_html
from kcontroller_reports.output.descriptions import describe, descriptions
from kcontroller_reports.output.drawing import KIND_COLOURS, NODE_COLOURS, FaultStyles
from kcontroller_reports.output.history import Section as HistorySection
from kcontroller_reports.output.history import history_sections
from kcontroller_reports.output.overview import RECOVERY_ENDS, Overview, RecoveryLines
from kcontroller_reports.output.plots import nearest_rank, recovery_svg
from kcontroller_reports.output.records import NUMBER_COLUMNS, records_lines
from kcontroller_reports.output.run_details import RunDetails, build_run_details
from kcontroller_reports.output.sections import Section
from kcontroller_reports.output.service import service_tables
from kcontroller_reports.output.templating import render
from kcontroller_reports.tables import PARTS

T = TypeVar("T")

MAX_BYTES = 5_000_000
#: Row limits that keep the page readable and small enough for a phone. The Parquet tables have every row.
SHOWN_SPANS, SHOWN_LINES, SHOWN_REMARKS, SHOWN_ROWS = 120, 100, 100, 100
SHOWN_COMPARISONS = 20
_MIN_LINES = 5
#: The share of each list that is kept, in successive attempts to stay below MAX_BYTES.
_SHARES = (1, 0.5, 0.25, 0.1, 0)
#: The number of failure cards that are expanded initially.
_OPEN_CARDS = 1

_FACTS = (
    ("backend", "backend"), ("ZooKeeper", "zookeeper"), ("kcontroller", "kcontroller"), ("Python", "python"),
    ("Java", "java"), ("system", "system"), ("CPUs", "cpus"), ("commit", "commit"), ("selectors", "selectors"),
    ("assignment", "assignment"), ("Kafka", "kafka_release"), ("kafka_compat", "kafka_compat"),
    ("program", "program"), ("plugins", "plugins"),
    ("mutant", "mutant"), ("without the fault", "noop_fault"),
)  # fmt: skip


@dataclass(frozen=True, slots=True)
class SetupFigures:
    """The report's figures for one setup: a group of runs with the same settings."""

    setup: Setup
    invariants: tuple[Invariant, ...]
    recovery: RecoveryLines | None
    recovery_plot: str
    spread: tuple[tuple[str, int, tuple[float, ...]], ...]  # the plot as a table: fault, n, five-number summary
    kinds: tuple[FaultKind, ...]
    skipped: str
    failures: tuple[FaultFailure, ...]


@dataclass(frozen=True, slots=True)
class _Lists:
    """The parts of the page that can be large, each with its most important entries first."""

    details: RunDetails
    figures: Sequence[SetupFigures]
    comparisons: Sequence[Markup]
    sections: Sequence[Section]
    history: Sequence[HistorySection]


def page_html(
    summary: Summary, overview: Overview, comparisons: Sequence[Comparison] = (), sections: Sequence[Section] = ()
) -> str:
    """Renders the page. This reads the timeline of each run that is shown."""
    kinds = FaultStyles([row.fault.partition(":")[0] for row in summary.fault_kinds])
    lists = _Lists(
        details=build_run_details(summary, overview, kinds),
        figures=[_figures(summary, overview, setup, kinds) for setup in overview.detailed],
        comparisons=[comparisons_html([one], first) for first, one in enumerate(comparisons[:SHOWN_COMPARISONS], 1)],
        sections=sections,
        history=history_sections(summary.history, summary.coverage),
    )
    values = _values(summary, overview) | {"kinds": kinds, "comparison_count": len(comparisons)}
    pages = (render("report.html.j2", **values, **_shown(summary, overview, lists, share)) for share in _SHARES)
    return next(page for page in pages if len(page.encode()) < MAX_BYTES)


def _values(summary: Summary, overview: Overview) -> dict[str, Any]:
    return {
        "title": f"{overview.title}: " + ", ".join(text for _, text in overview.verdicts),
        "overview": overview,
        "summary": summary,
        "open_cards": _OPEN_CARDS,
        "shown_spans": SHOWN_SPANS,
        "shown_rows": SHOWN_ROWS,
        "of": {setup.name: setup for setup in summary.setups},
        "differences": [*DIFFERENCES.values()],
        "recovery_ends": RECOVERY_ENDS,
        "needed": (NEEDED_FOR_P50, NEEDED_FOR_P95, NEEDED_FOR_P99),
        "facts": _facts(summary),
        "records": records_lines(summary, overview),
        "record_columns": NUMBER_COLUMNS,
        "service": service_tables(summary, overview),
        "part_names": PARTS,
        "verdict_words": VERDICTS,
        "pluralize": pluralize,
        "describe": describe,
        "descriptions": descriptions(summary),
        "node_hues": node_hues(NODE_COLOURS),
        "kind_count": KIND_COLOURS,
    }


def _shown(summary: Summary, overview: Overview, lists: _Lists, share: float) -> dict[str, Any]:
    """Returns the first `share` of each list. With a share of 0, what remains has a fixed maximum size."""

    def first(entries: Sequence[T]) -> Sequence[T]:
        return entries[: math.ceil(len(entries) * share)]

    cards, plots, runs = first(lists.details.cards), first(lists.details.plots), first(summary.runs)
    anchors = {plot.run.directory: plot.anchor for plot in plots}
    lines = overview.failures[len(cards) :][: max(_MIN_LINES, round(SHOWN_LINES * share))]
    return {
        "shortened": share < 1,
        "cards": [replace(card, anchor=anchors.get(card.failure.directory)) for card in cards],
        "lines": lines,
        "more_failures": overview.failure_count - len(cards) - len(lines),
        "plots": plots,
        "anchor_of": anchors,
        "shown_failing": sum(plot.run.outcome != "held" for plot in plots),
        "figures": first(lists.figures),
        "comparisons": first(lists.comparisons),
        "sections": first(lists.sections),
        "history": first(lists.history),
        "groups": _groups(runs),
        "shown_runs": len(runs),
        "remarks": first(overview.remarks[:SHOWN_REMARKS]),
    }


def _figures(summary: Summary, overview: Overview, setup: Setup, kinds: FaultStyles) -> SetupFigures:
    plotted = [row for row in summary.recovery if row.setup == setup.name and row.times][:SHOWN_ROWS]
    times, counts = {row.fault: row.times for row in plotted}, {row.fault: row.n for row in plotted}
    of_kinds = tuple(row for row in summary.fault_kinds if row.setup == setup.name)
    return SetupFigures(
        setup=setup,
        invariants=tuple(row for row in summary.invariants if row.setup == setup.name),
        recovery=next((lines for lines in overview.recovery if lines.setup == setup.label), None),
        recovery_plot=recovery_svg(times, counts, kinds) if times else "",
        spread=tuple((row.fault, row.n, _five_numbers(row.times)) for row in plotted),
        kinds=of_kinds,
        skipped=", ".join(f"{row.fault} ({row.skipped})" for row in of_kinds if row.skipped),
        failures=tuple(row for row in summary.fault_failures if row.setup == setup.name),
    )


def node_hues(count: int) -> list[int]:
    """Returns hues in degrees, with consecutive ones far apart."""
    return [round(205 + 137.5 * number) % 360 for number in range(count)]


def _groups(runs: Sequence[Run]) -> list[tuple[str, list[Run]]]:
    """Groups the runs by outcome, worst first."""
    groups = [(outcome, [run for run in runs if run.outcome == outcome]) for outcome in OUTCOMES]
    return [group for group in groups if group[1]]


def _facts(summary: Summary) -> list[tuple[str, list[tuple[str, int]]]]:
    """Returns each property of the runs' environment, with its values and the number of runs that had each."""
    return [
        (title, sorted(summary.facts[name].items(), key=lambda item: (-item[1], item[0])))
        for title, name in _FACTS
        if summary.facts[name]
    ]


def _five_numbers(values: Sequence[float]) -> tuple[float, ...]:
    """Returns the minimum, quartiles and maximum of sorted values, by nearest rank."""
    return (values[0], *(nearest_rank(values, part) for part in (0.25, 0.5, 0.75)), values[-1])
