"""Selects the setups and campaigns of the last tested commit, which the first screen describes."""

from kcontroller_reports.aggregates.campaigns import CampaignRow
from kcontroller_reports.aggregates.summary import Setup, Summary


def current_setups(summary: Summary) -> list[Setup]:
    """Returns the setups of the last tested commit, and those without a commit."""
    latest = latest_setup(summary)
    return [setup for setup in summary.setups if latest is None or setup.commit in (None, latest.commit)]


def current_campaigns(summary: Summary) -> list[CampaignRow]:
    """Returns the rows of the current setups."""
    current = {setup.name for setup in current_setups(summary)}
    return [row for row in summary.campaigns if row.parts[0].setup in current]


def needs_campaign_rows(summary: Summary) -> bool:
    """Returns whether the current setups ran a drill, or more than one campaign."""
    rows = current_campaigns(summary)
    return len({row.title for row in rows}) > 1 or any(row.drill for row in rows)


def newest_first(summary: Summary) -> list[Setup]:
    """Returns the setups in the order of the history, after those without a commit."""
    place = {commit: number for number, commit in enumerate(summary.history.commits)}
    return sorted(summary.setups, key=lambda setup: -place.get(setup.commit or "", len(place)))


def latest_setup(summary: Summary) -> Setup | None:
    """Returns a setup of the newest commit, or None if there are fewer than two commits. A rerun makes none newer."""
    with_commit = [setup for setup in newest_first(summary) if setup.commit]
    return with_commit[0] if len({setup.commit for setup in with_commit}) > 1 else None
