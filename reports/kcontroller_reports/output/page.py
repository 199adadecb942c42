"""report.html: a single file without scripts or network access.

All text from runs is made printable, truncated and escaped. The page's Content-Security-Policy also forbids loading or
running anything.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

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
from kcontroller_reports.output.overview import RECOVERY_ENDS, Overview, RecoveryLines
from kcontroller_reports.output.plots import nearest_rank, recovery_svg
from kcontroller_reports.output.run_details import SHOWN_FAILING_RUNS, build_run_details
from kcontroller_reports.output.templating import render
from kcontroller_reports.tables import PARTS

#: Row limits that keep the page readable and small enough for a phone. The Parquet tables have every row.
SHOWN_RUNS, SHOWN_SPANS, SHOWN_LINES, SHOWN_REMARKS = 500, 120, 100, 50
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


def page_html(summary: Summary, overview: Overview, comparisons: Sequence[Comparison] = ()) -> str:
    """Renders the page. This reads the timeline of each run that is shown."""
    kinds = FaultStyles([row.fault.partition(":")[0] for row in summary.fault_kinds])
    selected = build_run_details(summary, overview, kinds)
    return render(
        "report.html.j2",
        comparisons=comparisons_html(comparisons),
        title=f"{overview.title}: " + ", ".join(text for _, text in overview.verdicts),
        overview=overview,
        summary=summary,
        kinds=kinds,
        cards=selected.cards,
        open_cards=_OPEN_CARDS,
        lines=overview.failures[len(selected.cards) :][:SHOWN_LINES],
        more_failures=max(0, len(overview.failures) - len(selected.cards) - SHOWN_LINES),
        plots=selected.plots,
        anchor_of={plot.run.directory: plot.anchor for plot in selected.plots},
        failing=selected.failing,
        shown_failing=min(selected.failing, SHOWN_FAILING_RUNS),
        shown_spans=SHOWN_SPANS,
        figures=[_figures(summary, overview, setup, kinds) for setup in summary.setups],
        of={setup.name: setup for setup in summary.setups},
        differences=[*DIFFERENCES.values()],
        groups=_groups(summary),
        shown_runs=min(SHOWN_RUNS, len(summary.runs)),
        remarks=overview.remarks[:SHOWN_REMARKS],
        recovery_ends=RECOVERY_ENDS,
        needed=(NEEDED_FOR_P50, NEEDED_FOR_P95, NEEDED_FOR_P99),
        facts=_facts(summary),
        overloaded=sum(run.overloaded > 0 for run in summary.runs),
        noted=[run for run in summary.runs if run.notes],
        part_names=PARTS,
        verdict_words=VERDICTS,
        pluralize=pluralize,
        describe=describe,
        descriptions=descriptions(summary),
        node_hues=node_hues(NODE_COLOURS),
        kind_count=KIND_COLOURS,
    )


def _figures(summary: Summary, overview: Overview, setup: Setup, kinds: FaultStyles) -> SetupFigures:
    recovery = [row for row in summary.recovery if row.setup == setup.name]
    times = {row.fault: row.times for row in recovery if row.times}
    of_kinds = tuple(row for row in summary.fault_kinds if row.setup == setup.name)
    return SetupFigures(
        setup=setup,
        invariants=tuple(row for row in summary.invariants if row.setup == setup.name),
        recovery=next((lines for lines in overview.recovery if lines.setup == setup.label), None),
        recovery_plot=recovery_svg(times, kinds) if times else "",
        spread=tuple((name, len(values), _five_numbers(values)) for name, values in times.items()),
        kinds=of_kinds,
        skipped=", ".join(f"{row.fault} ({row.skipped})" for row in of_kinds if row.skipped),
        failures=tuple(row for row in summary.fault_failures if row.setup == setup.name),
    )


def node_hues(count: int) -> list[int]:
    """Returns hues in degrees, with consecutive ones far apart."""
    return [round(205 + 137.5 * number) % 360 for number in range(count)]


def _groups(summary: Summary) -> list[tuple[str, list[Run]]]:
    """Groups the runs by outcome, worst first, up to the row limit."""
    remaining, groups = SHOWN_RUNS, []
    for outcome in OUTCOMES:
        runs = [run for run in summary.runs if run.outcome == outcome]
        if runs and remaining:
            groups.append((outcome, runs[:remaining]))
            remaining -= len(groups[-1][1])
    return groups


def _facts(summary: Summary) -> list[tuple[str, list[tuple[str, int]]]]:
    """Returns each property of the runs' environment, with its values and the number of runs that had each."""
    rows = []
    for title, name in _FACTS:
        values = Counter(str(value) for run in summary.runs if (value := getattr(run, name)) is not None)
        if values:
            rows.append((title, sorted(values.items(), key=lambda item: (-item[1], item[0]))))
    return rows


def _five_numbers(values: Sequence[float]) -> tuple[float, ...]:
    """Returns the minimum, quartiles and maximum of sorted values, by nearest rank."""
    return (values[0], *(nearest_rank(values, part) for part in (0.25, 0.5, 0.75)), values[-1])
