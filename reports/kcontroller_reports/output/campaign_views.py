"""Narrows a summary to some of its campaign rows, so that what displays a setup's figures can display a row's."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Protocol

from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.outages import Outages
from kcontroller_reports.aggregates.programs import Service
from kcontroller_reports.aggregates.summary import CampaignFigures, Setup, Summary


class _OfSetup(Protocol):
    @property
    def setup(self) -> str: ...


def view_of(summary: Summary, rows: Sequence[CampaignRow]) -> Summary:
    """Returns a summary with a setup for each row, named by its key, and with the `CampaignFigures` of these rows."""
    figures = summary.campaign_figures or CampaignFigures()
    keys = {row.key for row in rows}

    def own[T: _OfSetup](entries: Iterable[T]) -> tuple[T, ...]:
        return tuple(entry for entry in entries if entry.setup in keys)

    setups = {setup.name: setup for setup in summary.setups}
    return replace(
        summary,
        setups=tuple(_as_setup(row, setups[row.parts[0].setup]) for row in rows),
        outages=Outages(own(figures.outages.by_fault), own(figures.outages.coverage)),
        records=own(figures.records),
        limits=own(figures.limits),
        recovery=own(figures.recovery),
        service=Service(own(figures.service.failovers), own(figures.service.writes)),
    )


def _as_setup(row: CampaignRow, setup: Setup) -> Setup:
    return replace(setup, name=row.key, label=row.label, outcomes=row.outcomes)
