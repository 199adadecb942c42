"""Turns the entries of a campaign file that can never take effect into notes, each with its line and key."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.feasibility import Feasibility
from kcontroller_chaos.campaign.tables import InvalidEntryError
from pytest_kcontroller.model.wording import pluralize

MAX_NOTES = 20
"""Every run stores and prints the notes, and a generated file can have thousands of such entries."""
_EXEMPT = "accepted only because line 1 marks this file as shrunk"

Alternatives = Mapping[tuple[str, str], Campaign]
"""The campaign with each single option of `[vary]`, by group and name."""


def entry_notes(campaign: Campaign, alternatives: Alternatives, *, shrunk: bool) -> tuple[str, ...]:
    """Raises InvalidEntryError for a limit or invariant without its client, unless the file is `shrunk`."""
    feasibility = Feasibility([campaign, *alternatives.values()])
    notes = []
    for entry in feasibility.entries_without_client():
        if not shrunk:
            raise entry
        notes.append(f"{_note(entry, campaign)} ({_EXEMPT})")
    entries = list(_ineffective_entries(feasibility, campaign, alternatives))
    notes += [_note(entry, campaign) for entry in entries[:MAX_NOTES]]
    if omitted := len(entries[MAX_NOTES:]):
        notes.append(f"{campaign.file}: {pluralize(omitted, 'more entry', 'more entries')} can never take effect")
    return tuple(notes)


def _ineffective_entries(
    feasibility: Feasibility, campaign: Campaign, alternatives: Alternatives
) -> Iterator[InvalidEntryError]:
    """Yields the file's own entries once, although every option inherits them, and then those of the options."""
    variations = campaign.variations
    inherited = set()
    for entry in feasibility.ineffective_entries(campaign, variations.base):
        inherited.add((entry.place, entry.index, entry.what))
        yield entry
    for (group, name), alternative in alternatives.items():
        for entry in feasibility.ineffective_entries(alternative, variations.document({group: name})):
            if (entry.place, entry.index, entry.what) not in inherited:
                yield variations.relocated(entry, group, name)


def _note(entry: InvalidEntryError, campaign: Campaign) -> str:
    error = entry.located(campaign.text, Path(campaign.file))
    problem = f"{error.where}: {error.what}"
    return f"{problem} -> {error.hint}" if error.hint else problem
