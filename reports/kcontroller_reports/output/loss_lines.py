"""The first screen's line on a setup's acknowledged and lost records, or on the writes of a user's service."""

from collections.abc import Mapping, Sequence

from kcontroller_chaos.analysis.clients.programs.read_anomalies import ANOMALIES
from kcontroller_chaos.analysis.clients.records.terms import UNEXPLAINED
from kcontroller_chaos.evaluation.figures import ANOMALY_WORDS
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.programs import Writes
from kcontroller_reports.aggregates.records import SKIPPED, Records
from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.formatting import with_setup
from kcontroller_reports.output.table import Cell
from pytest_kcontroller.utils.wording import pluralize

_LIMIT = "max_records_lost"
_WORST_FIRST = ("violated", "unknown", "remark", "")
_ANOMALIES = {"abandoned": "failed and never repeated", **ANOMALY_WORDS}


def loss_lines(summary: Summary, labels: Mapping[str, str]) -> list[Cell]:
    """Returns the lines of the setups in `labels`, those with losses first."""
    over_limit = {row.setup for row in summary.limits if row.limit == _LIMIT and (row.missed or row.known)}
    lines = [
        _records_line(records, labels[records.setup], over_limit=records.setup in over_limit)
        for records in summary.records
        if records.setup in labels
    ]
    for setup, writes in grouped(summary.service.writes, lambda row: row.setup).items():
        if setup in labels:
            lost = sum(row.lost for row in writes)
            others = _anomalies({name: sum(getattr(row, name) or 0 for row in writes) for name in ANOMALIES})
            text = f"{with_setup('Writes', labels[setup])}: {_counts(writes, lost)}{others}."
            lines.append(Cell(text, "unknown" if lost else "remark" if others else ""))
    return sorted(lines, key=lambda line: _WORST_FIRST.index(line.style))


def count_lost(sums: Records | Writes) -> int:
    """Returns the number of losses. An incomplete final read can still prove a loss."""
    return max(sums.lost, sum(sums.lost_by_cause.values())) if isinstance(sums, Records) else sums.lost


def _records_line(records: Records, label: str, *, over_limit: bool) -> Cell:
    lost = count_lost(records)
    others = _anomalies(records.anomalies)
    text = f"{with_setup('Records', label)}: {_counts([records], lost)}{others}."
    if records.expected:
        loss = "losses unknown" if records.expected_lost is None else f"{records.expected_lost:,} lost"
        text += f" Messages: {records.expected:,} expected, {loss}."
    if not lost and (SKIPPED in records.anomalies or records.expected_lost):
        return Cell(text, "violated")
    if not lost:
        lacks_messages = records.expected and records.expected_lost != 0
        return Cell(text, "unknown" if lacks_messages else "remark" if others else "")
    allowed = {cause: count for cause, count in records.lost_by_cause.items() if cause != UNEXPLAINED}
    forbidden = lost - sum(allowed.values())
    causes = ", ".join(allowed)
    if not allowed:
        text += " The loss is not allowed by Kafka's protocol."
    elif forbidden:
        text += f" By Kafka's protocol, {forbidden:,} not allowed and {lost - forbidden:,} allowed ({causes})."
    else:
        text += f" The loss is allowed by Kafka's protocol ({causes})."
    if over_limit:
        text += f" The limit {_LIMIT} was exceeded."
    return Cell(text, "violated" if forbidden or over_limit else "unknown")


def _anomalies(counts: Mapping[str, int]) -> str:
    return "".join(f", {count:,} {_ANOMALIES[name]}" for name, count in counts.items() if count)


def _counts(rows: Sequence[Records | Writes], lost: int) -> str:
    runs = sum(row.runs for row in rows)
    uncounted = sum(row.uncounted for row in rows)
    acknowledged = f"{sum(row.acknowledged for row in rows):,} acknowledged"
    if not uncounted:
        return f"{acknowledged}, {lost:,} lost"
    if lost:
        return f"{acknowledged}, at least {lost:,} lost"
    if uncounted == runs:
        return f"{acknowledged}, losses unknown"
    return f"{acknowledged}, 0 lost in {pluralize(runs - uncounted, 'run')}, losses unknown in {uncounted:,}"
