"""The first screen's account of what clients saw during each kind of fault, and of the lost records."""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from kcontroller_chaos.analysis.clients.records.outages import outage_text
from kcontroller_chaos.analysis.tolerances import SLOW_ACK_US
from kcontroller_reports.aggregates.current import current_setups
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.outages import FaultOutage, OutageCoverage
from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.formatting import fault_name, seconds, shorten, with_plain_options, with_setup
from kcontroller_reports.output import fault_cells
from kcontroller_reports.output.limit_cells import UNTIL_HEALED
from kcontroller_reports.output.loss_lines import loss_lines
from kcontroller_reports.output.setup_labels import with_chosen_labels
from kcontroller_reports.output.summary_tables import NO_END_NOTE
from kcontroller_reports.output.table import Cell, Table, nonzero, shown
from kcontroller_reports.output.timeouts import timeout_lines
from pytest_kcontroller.utils.wording import abridge, inflect, pluralize

SHOWN_FAULTS = 5
_SHOWN_LINES = 4
_SHOWN_TOPICS = 5
_SHOWN_CAMPAIGNS = 3
_OUTSIDE = "outside all faults"
_ELECTION = "An election is timed from when the cluster notices the fault, so it excludes the session timeout."
_RECOVERY = "The time to recover lasts from a healing until the consumers have worked again in every partition."
_FAILOVER = "A failover is timed from the fault on a leader until the next leader, so it includes the session timeout."


@dataclass(frozen=True, slots=True)
class Impact:
    """Covers the current setups of one campaign."""

    outages: tuple[str, ...]  # the longest outage, its timeouts, and the totals of runs that recorded no single ones
    losses: tuple[Cell, ...]
    worst: Table
    others: Table  # the rows that are folded
    gaps: tuple[str, ...]  # what was not measured
    definitions: tuple[str, ...]  # of the table's columns


@dataclass(frozen=True, slots=True)
class _Row:
    outage: FaultOutage
    election: str  # empty if it was not measured
    failover: str
    leader_change_us: float  # the longest election or failover


def build_impact(summary: Summary) -> Impact:
    setups = with_chosen_labels(current_setups(summary))
    labels = {setup.name: with_plain_options(setup.label) for setup in setups}
    coverage = [entry for entry in summary.outages.coverage if entry.setup in labels]
    rows = sorted(_rows(summary, labels), key=_rank)
    table = _table(rows, labels, coverage)
    others = rows[SHOWN_FAULTS:]
    losses = loss_lines(summary, labels)
    if len(losses) > _SHOWN_LINES:
        losses[_SHOWN_LINES:] = [Cell("The sections Records and Writes have the other setups.", "soft")]
    return Impact(
        outages=(*_longest(rows, labels), *timeout_lines(coverage, labels), *_totals(coverage, labels)),
        losses=tuple(losses),
        worst=replace(table, rows=rows[:SHOWN_FAULTS]),
        others=replace(table, title=pluralize(len(others), "more row"), rows=others),
        gaps=tuple(_gaps(coverage, {})),
        definitions=tuple(_definitions(rows, coverage)),
    )


def impact_notes(view: Summary, campaigns: Mapping[str, str]) -> list[Cell]:
    """Returns what a table of campaigns cannot show: the causes of losses, timeouts, totals, and what was not measured.

    `campaigns` has the name of each setup of `view`.
    """
    labels = {setup: f"campaign {name}" for setup, name in campaigns.items()}
    coverage = view.outages.coverage
    losses = [line for line in loss_lines(view, labels) if line.style]
    lines = (*timeout_lines(coverage, campaigns), *_totals(coverage, labels), *_gaps(coverage, campaigns))
    return [*losses[:_SHOWN_LINES], *map(Cell, lines)]


def _rows(summary: Summary, labels: Mapping[str, str]) -> Iterator[_Row]:
    services = {entry.setup for entry in summary.outages.coverage if entry.is_service}
    untimed = summary.outages.untimed_setups
    elections = grouped(summary.recovery, lambda row: (row.setup, row.fault))
    failovers = grouped(summary.service.failovers, lambda row: (row.setup, row.fault))
    for outage in summary.outages.by_fault:
        if outage.setup not in labels:
            continue
        key = (outage.setup, outage.fault or "")
        is_service = outage.setup in services
        changes = failovers.get(key, []) if is_service else elections.get(key, [])
        longest_us = max((row.max_us for row in changes if row.max_us is not None), default=None)
        if not changes or outage.setup in untimed:
            yield _Row(outage, "", "", 0)
        elif is_service:
            claimed_us = max((row.claimed_max_us or 0 for row in failovers[key]), default=0)
            late = f", successor leads after {seconds(claimed_us)}" if claimed_us > (longest_us or math.inf) else ""
            yield _Row(outage, "", (seconds(longest_us) or "no failover") + late, longest_us or 0)
        else:
            yield _Row(outage, seconds(longest_us) or "no election", "", longest_us or 0)


def _rank(row: _Row) -> tuple[int, bool, bool, float]:
    """Orders outages first, then errors, then the faults that may have had an outage."""
    outage = row.outage
    return -(outage.longest_us or 0), not outage.errors, outage.measured == outage.applied, -row.leader_change_us


def _has_clients(rows: Sequence[_Row], coverage: Sequence[OutageCoverage]) -> bool:
    return any(entry.measured or entry.only_total for entry in coverage) or any(row.outage.recorded for row in rows)


def _table(rows: Sequence[_Row], labels: Mapping[str, str], coverage: Sequence[OutageCoverage]) -> Table:
    columns = [
        shown("fault", lambda row: _fault_cell(row.outage.fault), "first"),
        shown("parameters", lambda row: fault_cells.parameters_text(row.outage), "soft"),
        shown("applied", lambda row: nonzero(row.outage.applied), "number"),
    ]
    if any(entry.measured for entry in coverage):
        columns.append(shown("longest outage", lambda row: _outage_cell(row.outage), "number"))
    if _has_clients(rows, coverage):
        columns.append(shown("errors", lambda row: fault_cells.errors_cell(row.outage), "labelled"))
        columns.append(shown("slowest write", lambda row: fault_cells.latency_cell(row.outage), "number"))
    columns += [
        shown("time to recover", lambda row: _recovery_cell(row.outage), "number"),
        shown("longest election", lambda row: row.election, "number"),
        shown("longest failover", lambda row: row.failover, "number"),
        shown("setup", lambda row: labels[row.outage.setup], "soft wide"),
    ]
    return Table("", columns, rows)


def _fault_cell(fault: str | None) -> Cell:
    return Cell(_OUTSIDE) if fault is None else Cell(fault_name(fault), subject=("fault", fault))


def _recovery_cell(outage: FaultOutage) -> Cell:
    return fault_cells.recovery_cell(outage.consumer_recovery_s, outage.unrecovered)


def _outage_cell(outage: FaultOutage) -> Cell:
    if outage.longest_us is None:
        return Cell("not measured", "soft")
    text = outage_length(outage) if outage.longest_us else "none"
    if outage.measured < outage.applied:
        text += f" ({outage.measured:,} of {outage.applied:,} measured)"
    return Cell(text, "outage" if outage.longest_us else "")


def outage_length(outage: FaultOutage, exact: str = "") -> str:
    """Returns `7.9 s` or `at least 7.9 s`. `exact` replaces the rounded time."""
    time = exact or outage_text(outage.longest_us or 0)
    if outage.unfinished:
        return f"at least {time}"
    return time + (UNTIL_HEALED if outage.until_healed else "")


def _longest(rows: Sequence[_Row], labels: Mapping[str, str]) -> Iterator[str]:
    if not rows or not rows[0].outage.longest_us:
        return
    worst = rows[0].outage
    same = (worst.setup, worst.longest_us, worst.partition)
    faults = []
    for outage in (row.outage for row in rows):
        if outage.fault and (outage.setup, outage.longest_us, outage.partition) == same:
            faults.append(fault_name(outage.fault))
    when = f"during {abridge(faults, limit=SHOWN_FAULTS)}" if faults else _OUTSIDE
    title = with_setup("Longest outage", labels[worst.setup])
    end = " They had not resumed when the run ended." if worst.unfinished else ""
    if worst.until_healed:
        end = " Healing ended it, so a longer fault may cause a longer outage."
    yield f"{title}: writes to {worst.partition} stopped for {outage_length(worst)} {when}.{end}"


def _totals(coverage: Sequence[OutageCoverage], labels: Mapping[str, str]) -> Iterator[str]:
    entries = sorted((entry for entry in coverage if entry.only_total), key=lambda entry: -(entry.total_max_us or 0))
    for entry in entries[:_SHOWN_LINES]:
        title = with_setup("Total of a run's outages", labels[entry.setup])
        total = f"{outage_text(entry.total_max_us)} in the worst run" if entry.total_max_us else "no outage"
        yield f"{title}: {total}. {entry.only_total:,} of {pluralize(entry.runs, 'run')} recorded only a total."


def _gaps(coverage: Sequence[OutageCoverage], campaigns: Mapping[str, str]) -> Iterator[str]:
    """Yields what was not measured. With `campaigns`, which has a name for each setup, a line names those it is about."""

    def where(affected: Callable[[OutageCoverage], int]) -> str:
        entries = [entry for entry in coverage if affected(entry) or not campaigns]
        runs = sum(entry.runs for entry in entries)
        share = f"{sum(map(affected, entries)):,} of {pluralize(runs, 'run')}"
        if not campaigns:
            return share
        names = [campaigns[entry.setup] for entry in entries]
        return f"{share} of {inflect(len(names), 'campaign')} {abridge(names, limit=_SHOWN_CAMPAIGNS)}"

    if unmeasured := sum(entry.unmeasured for entry in coverage):
        is_all = not campaigns and unmeasured == sum(entry.runs for entry in coverage)
        share = "" if is_all else f" in {where(lambda entry: entry.unmeasured)}"
        line = f"Outages were not measured{share}."
        if any(entry.unmeasured and not entry.is_service for entry in coverage):
            line += " To measure them, add a produce workload that waits for acknowledgements."
        yield line
    if topics := sorted({topic for entry in coverage for topic in entry.idle_topics}):
        names = abridge([shorten(topic, 40) for topic in topics], limit=_SHOWN_TOPICS)
        share = where(lambda entry: entry.runs_with_idle_topics)
        yield f"Topics or partitions without a producer, in {share}: {names}. Their outages are unknown."


def _definitions(rows: Sequence[_Row], coverage: Sequence[OutageCoverage]) -> Iterator[str]:
    if rows and any(entry.measured for entry in coverage):
        resolution_us = max(entry.resolution_us or 0 for entry in coverage)
        accuracy = f", to within {outage_text(resolution_us)}" if resolution_us else ""
        threshold = f"A wait of up to {SLOW_ACK_US / 1e6:g} s without a failure is none."
        yield f"An outage is a producer's wait for an acknowledgement{accuracy}. {threshold}"
    if any(row.outage.with_writes for row in rows):
        yield fault_cells.DEFINITION
    if any(row.outage.consumer_recovery_s is not None for row in rows):
        yield _RECOVERY
    if any(row.election for row in rows):
        yield _ELECTION
    if any(row.election and math.isinf(row.leader_change_us) for row in rows):
        yield NO_END_NOTE
    if any(row.failover for row in rows):
        yield _FAILOVER
