"""The first screen's table of drills: each one's verdict and figures, and since when it fails."""

from collections.abc import Sequence
from dataclasses import dataclass

from kcontroller_chaos.campaign.drill_tables import NOT_APPLICABLE
from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.drills import DrillFigures
from kcontroller_reports.aggregates.history.values import History
from kcontroller_reports.output.fault_cells import recovery_cell
from kcontroller_reports.output.table import Cell, Table, count, shown


@dataclass(frozen=True, slots=True)
class DrillLine:
    figures: DrillFigures
    campaign: str  # whose drill it is
    setup: str  # empty if the name is enough
    verdict: Cell
    since: Cell

    @property
    def warns(self) -> bool:
        return self.verdict.style not in ("held", "soft")


def drill_line(row: CampaignRow, setup: str, runs: Cell, history: History) -> DrillLine:
    """`runs` counts its verdicts. One word is enough for a single run."""
    assert row.drill is not None
    campaign = row.title.replace(f"-{row.drill.name}", "", 1)
    verdict = Cell(runs.text.removeprefix("1 of 1 run "), runs.style)
    if row.drill.not_applicable == row.total and runs.style == "held":
        return DrillLine(DrillFigures(row.drill.name), campaign, setup, Cell(NOT_APPLICABLE, "soft"), Cell(""))
    if row.drill.not_applicable:
        verdict = Cell(f"{verdict.text} ({row.drill.not_applicable} {NOT_APPLICABLE})", verdict.style)
    return DrillLine(row.drill, campaign, setup, verdict, _since(row, history))


def drill_table(lines: Sequence[DrillLine]) -> Table:
    has_several = len({line.campaign for line in lines}) > 1
    columns = [
        shown("drill", lambda line: line.figures.name, "first"),
        shown("campaign", lambda line: line.campaign if has_several else "", "soft"),
        shown("setup", lambda line: line.setup, "soft"),
        shown("verdict", lambda line: line.verdict),
        shown(
            "time to recover", lambda line: recovery_cell(line.figures.recovery_s, line.figures.unrecovered), "number"
        ),
        shown("greatest lag", lambda line: count(line.figures.lag), "number"),
        shown("lost", _lost, "number"),
        shown("repeated", lambda line: count(line.figures.repeated), "number"),
        shown("fails since", lambda line: line.since, "labelled"),
    ]
    ordered = sorted(lines, key=lambda line: (not line.warns, line.verdict.style != "violated"))
    return Table("Drills", columns, ordered, source="tables/runs.parquet", warns=lambda line: line.warns)


def _lost(line: DrillLine) -> Cell:
    """Nothing says which messages a producer without input owes."""
    if line.figures.lost is None and line.verdict.style == "held":
        return Cell("not checked", "soft")
    return Cell(count(line.figures.lost), "violated" if line.figures.lost else "")


def _since(row: CampaignRow, history: History) -> Cell:
    """Returns the first bad revision of its oldest failure. A report of one night knows nothing about that."""
    own = {(part.setup, part.campaign) for part in row.parts}
    origins = [
        origin
        for origin in history.by_site.origins
        if origin.first_bad and any((origin.setup, one.campaign) in own for one in origin.occurrences)
    ]
    if not origins or len(history.nights) < 2:
        return Cell("")
    origin = min(origins, key=lambda origin: (origin.first_day, origin.last_held is not None))
    first = origin.first_bad
    assert first is not None
    text = f"commit {first.commit[:10]}" if first.commit else first.day
    return Cell(text if origin.last_held else f"{text} or earlier", href=first.url)
