"""The first screen of several campaigns: a row for each, with its verdicts, outage, lost records and limits."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.current import current_campaigns
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.shortfalls import Shortfall
from kcontroller_reports.aggregates.limits import LOSS_LIMITS, LimitResult
from kcontroller_reports.aggregates.programs import Writes
from kcontroller_reports.aggregates.records import SKIPPED, Records
from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.formatting import rounded_beside, shorten, with_plain_options
from kcontroller_reports.output.campaign_views import view_of
from kcontroller_reports.output.drill_table import DrillLine, drill_line, drill_table
from kcontroller_reports.output.impact import Impact, build_impact, impact_notes, outage_length
from kcontroller_reports.output.limit_cells import LIMIT_MARKS, amount_text, limit_cell, runs_text, worst_text
from kcontroller_reports.output.loss_lines import count_lost
from kcontroller_reports.output.setup_labels import own_settings, shared_settings
from kcontroller_reports.output.shortfall_text import shortfall_labels
from kcontroller_reports.output.status import banner_outcome, verdicts
from kcontroller_reports.output.summary_tables import Tables
from kcontroller_reports.output.table import Cell, Table, shown
from pytest_kcontroller.utils.wording import pluralize

OTHER_LIMITS = "other limits"
_OUTAGE_LIMIT = "max_longest_outage_s"
_NOT_MEASURED = Cell("not measured", "soft")
_BUILTIN = (
    "Built-in campaigns may stop writes and lose records on purpose, so the table of campaigns has only their verdicts."
)
_MAX_DETAILS = 100
_EMPTY = Cell("")


@dataclass(frozen=True, slots=True)
class CampaignLine:
    """A row of the table. A built-in campaign has no figures."""

    title: str
    setup: str  # empty if the title is enough
    runs: Cell
    outage: Cell = _EMPTY
    outage_limit: Cell = _EMPTY
    lost: Cell = _EMPTY
    loss_limit: Cell = _EMPTY
    other_limits: tuple[Cell, ...] = ()

    @property
    def fails_job(self) -> bool:
        return self.runs.style not in ("held", "known")

    @property
    def warns(self) -> bool:
        cells = self.runs, self.outage_limit, self.lost, self.loss_limit, *self.other_limits
        return any(cell.style not in ("", "soft", "held") for cell in cells)


@dataclass(frozen=True, slots=True)
class CampaignDetails:
    """The folded figures of one row."""

    title: str
    impact: Impact
    limits: Table


@dataclass(frozen=True, slots=True)
class Campaigns:
    table: Table
    drills: Table
    notes: tuple[Cell, ...]  # the losses and gaps of the user's campaigns, and why the built-in ones have no figures
    details: tuple[CampaignDetails, ...]  # of the first rows

    @property
    def tables(self) -> list[Table]:
        return [table for table in (self.drills, self.table) if table.rows]

    @property
    def lines(self) -> list[CampaignLine | DrillLine]:
        return [*self.drills.rows, *self.table.rows]


def build_campaigns(summary: Summary, shortfalls: Sequence[Shortfall] = ()) -> Campaigns:
    """Returns the table of the current setups: the rows that fail the job, red ones first, then the user's others."""
    rows = current_campaigns(summary)
    drills = [row for row in rows if row.drill]
    own = [row for row in rows if not (row.is_builtin or row.drill)]
    builtin = _by_command([row for row in rows if row.is_builtin and not row.drill])
    listed = [*drills, *own, *builtin]
    shown_setups = _setup_labels(listed)
    runs = {row.key: _runs(row, _lacks(row, listed, shortfalls)) for row in listed}
    drill_lines = [drill_line(row, shown_setups[row.key], runs[row.key], summary.history) for row in drills]
    lines = [_line(row, shown_setups[row.key], runs[row.key], view_of(summary, [row])) for row in own]
    lines.sort(key=lambda line: not line.warns)
    lines += [CampaignLine(row.title, shown_setups[row.key], runs[row.key]) for row in builtin]
    lines += _absent(rows, shortfalls)
    lines.sort(key=lambda line: (not line.fails_job, line.runs.style != "violated"))

    setups = _setup_labels(rows)
    names = {row.key: shorten(row.title, 80) + (f" ({setups[row.key]})" if setups[row.key] else "") for row in rows}
    notes = impact_notes(view_of(summary, own), {row.key: names[row.key] for row in own})
    if builtin:
        notes.append(Cell(_BUILTIN, "soft"))
    details = (_details(names[row.key], view_of(summary, [row])) for row in rows[:_MAX_DETAILS])
    return Campaigns(_table(lines), drill_table(drill_lines), tuple(notes), tuple(details))


def _details(title: str, view: Summary) -> CampaignDetails:
    return CampaignDetails(title, build_impact(view), Tables(view).shown_limits())


def _by_command(rows: Sequence[CampaignRow]) -> list[CampaignRow]:
    """Adds up the rows that one command ran of a built-in campaign. Its `[vary]` chose their setups, not the user."""
    added: list[CampaignRow] = []
    for row in rows:
        for place, other in enumerate(added):
            if other.title == row.title and other.batches & row.batches:
                added[place] = replace(
                    other,
                    label=shared_settings((other.label, row.label)),
                    outcomes=Counter(other.outcomes) + Counter(row.outcomes),
                    known=other.known + row.known,
                    batches=other.batches | row.batches,
                )
                break
        else:
            added.append(row)
    return added


def _setup_labels(rows: Sequence[CampaignRow]) -> dict[str, str]:
    """Returns each row's backend if those differ, and the settings that distinguish the rows of one campaign."""
    has_backends = len({own_settings(row.label, ()) for row in rows}) > 1
    labels = {}
    for alike in grouped(rows, lambda row: row.title).values():
        for row in alike:
            label = own_settings(row.label, (other.label for other in alike))
            labels[row.key] = with_plain_options(label) if has_backends or len(alike) > 1 else ""
    return labels


def _table(lines: Sequence[CampaignLine]) -> Table:
    columns = [
        shown("campaign", lambda line: line.title, "first"),
        shown("setup", lambda line: line.setup, "soft"),
        shown("runs", lambda line: line.runs),
        shown("longest outage", lambda line: line.outage, "number"),
        shown("outage limit", lambda line: line.outage_limit, "labelled"),
        shown("lost records", lambda line: line.lost, "number"),
        shown("loss limit", lambda line: line.loss_limit, "labelled"),
        shown(OTHER_LIMITS, lambda line: _joined(line.other_limits)),
    ]
    return Table("Campaigns", columns, lines, source="tables/runs.parquet", warns=lambda line: line.warns)


def _runs(row: CampaignRow, lacks: Sequence[str]) -> Cell:
    counts = verdicts(row.outcomes, row.known)
    texts = [text for _, text in counts]
    style = banner_outcome(counts, missing=bool(lacks))
    return Cell(", ".join([*texts, *lacks]), "unknown" if style == "unfinished" else style)


def _lacks(row: CampaignRow, rows: Sequence[CampaignRow], shortfalls: Sequence[Shortfall]) -> list[str]:
    """Returns what makes the row's campaign incomplete. A missing run has no setup, so several rows may share it."""
    lacks = []
    for shortfall in shortfalls:
        for campaign, runs in shortfall.lacking:
            if _has_runs_of(row, shortfall.batch, campaign):
                is_shared = sum(_has_runs_of(other, shortfall.batch, campaign) for other in rows) > 1
                lacks.append(f"{runs} missing over all setups" if is_shared else f"{runs} missing")
    files = {part.file for part in row.parts}
    return lacks + shortfall_labels([shortfall for shortfall in shortfalls if files.intersection(shortfall.files)])


def _has_runs_of(row: CampaignRow, batch: str, campaign: str) -> bool:
    return batch in row.batches and row.parts[0].campaign == campaign


def _absent(rows: Sequence[CampaignRow], shortfalls: Sequence[Shortfall]) -> Iterator[CampaignLine]:
    """Yields a row for each planned campaign that has no run."""
    for shortfall in shortfalls:
        for campaign, runs in shortfall.lacking:
            if not any(_has_runs_of(row, shortfall.batch, campaign) for row in rows):
                yield CampaignLine(campaign, "", Cell(f"{pluralize(runs, 'run')} missing", "unknown"))


def _line(row: CampaignRow, setup: str, runs: Cell, view: Summary) -> CampaignLine:
    limits = Tables(view).limits().rows
    on_outage = [limit for limit in limits if limit.limit == _OUTAGE_LIMIT]
    on_loss = [limit for limit in limits if limit.limit in LOSS_LIMITS]
    others = [limit for limit in limits if limit not in (*on_outage, *on_loss)]
    return CampaignLine(
        title=row.title,
        setup=setup,
        runs=runs,
        outage=_outage(view, on_outage),
        outage_limit=_joined([_beside_figure(limit) for limit in on_outage]),
        lost=_lost(view, on_loss),
        loss_limit=_joined([_beside_figure(limit) for limit in on_loss]),
        other_limits=tuple(map(_with_figure, others)),
    )


def _outage(view: Summary, limits: Sequence[LimitResult]) -> Cell:
    by_fault = view.outages.by_fault
    measured = [outage for outage in by_fault if outage.longest_us is not None]
    if not measured:
        return _NOT_MEASURED
    worst = max(measured, key=lambda outage: (outage.longest_us, outage.unfinished, outage.until_healed))
    longest_s = (worst.longest_us or 0) / 1e6
    text = outage_length(worst) if longest_s else "none"
    for limit in limits:
        if (round(longest_s, 1) > limit.bound) != (longest_s > limit.bound):  # rounding would contradict the mark
            text = outage_length(worst, amount_text(limit, rounded_beside(longest_s, limit.bound)))
    runs = sum(entry.measured for entry in view.outages.coverage)
    faults = sum(outage.measured for outage in by_fault)
    applied = sum(outage.applied for outage in by_fault)
    return Cell(text + (_share(runs, view.total, "run") or _share(faults, applied, "fault")))


def _lost(view: Summary, limits: Sequence[LimitResult]) -> Cell:
    sums: list[Records | Writes] = [*view.records, *view.service.writes]
    if not sums:
        return _NOT_MEASURED
    acknowledged = sum(entry.acknowledged for entry in sums)
    lost = sum(map(count_lost, sums))
    counted = sum(entry.runs - entry.uncounted for entry in sums)
    if messages := sum(entry.expected_lost or 0 for entry in view.records):
        expected = sum(entry.expected for entry in view.records)
        return Cell(f"{messages:,} of {expected:,} expected", "violated")
    if skipped := sum(entry.anomalies.get(SKIPPED, 0) for entry in view.records):
        return Cell(f"{lost:,} lost and {skipped:,} skipped" if lost else f"{skipped:,} skipped", "violated")
    if any(entry.expected and entry.expected_lost is None for entry in view.records) and not lost:
        return Cell("unknown", "unknown")
    if lost:
        style = "violated" if any(limit.missed for limit in limits) else "unknown"
        return Cell(f"{'at least ' if counted < view.total else ''}{lost:,} of {acknowledged:,}", style)
    if not counted:
        return Cell("unknown", "unknown")
    if not acknowledged:
        return Cell("none acknowledged", "soft")
    share = _share(counted, view.total, "run")
    return Cell(f"0{share}" if share else f"0 of {acknowledged:,}")


def _share(measured: int, total: int, noun: str) -> str:
    return f" ({measured:,} of {pluralize(total, noun)} measured)" if measured < total else ""


def _beside_figure(limit: LimitResult) -> Cell:
    """Returns a limit whose figure is in the previous column. That column sums the losses, but a limit is per run."""
    mark, style = LIMIT_MARKS[limit.result]
    bound = amount_text(limit, limit.bound)
    text = f"at most {bound}" if limit.result == "known" else f"{mark} ≤ {bound}"  # "≈ ≤" would read as a formula
    if limit.limit in LOSS_LIMITS and limit.bound:
        text += f" per run, worst {worst_text(limit)}"
    return Cell(text + _exceptions(limit), style, subject=("invariant", limit.limit))


def _with_figure(limit: LimitResult) -> Cell:
    cell = limit_cell(limit)
    worst = worst_text(limit) if limit.worst is None else f"worst {worst_text(limit)}"
    return Cell(f"{cell.text}, {worst}{_exceptions(limit)}", cell.style)


def _exceptions(limit: LimitResult) -> str:
    return "" if limit.met == limit.runs else f": {runs_text(limit)}"


def _joined(limits: Sequence[Cell]) -> Cell:
    """Returns one cell with the style of the first limit, which is the worst."""
    if len(limits) < 2:
        return limits[0] if limits else _EMPTY
    return Cell("; ".join(limit.text for limit in limits), limits[0].style)
