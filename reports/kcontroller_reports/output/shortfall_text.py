"""The words for what makes a night incomplete."""

from collections.abc import Sequence

from kcontroller_reports.aggregates.history.shortfalls import Shortfall
from kcontroller_reports.output.history_text import missing_text

_LABELS = {
    "missing": "planned runs missing",
    "unfinished": "a run did not finish",
    "unused": "a plugin or limit was never used",
    "plugin": "a report plugin failed",
}


def shortfall_text(shortfall: Shortfall) -> str:
    """Returns the problem. Any further lines are hints."""
    return missing_text(shortfall.missing) if shortfall.missing else shortfall.text


def shortfall_line(shortfall: Shortfall) -> str:
    return shortfall_text(shortfall).replace("\n  -> ", "; ")


def shortfall_labels(shortfalls: Sequence[Shortfall]) -> list[str]:
    """Returns a few words for each kind, to stand beside the verdict."""
    return list(dict.fromkeys(_LABELS[shortfall.kind] for shortfall in shortfalls))
