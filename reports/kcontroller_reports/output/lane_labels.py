"""Shortens the names in a plot's margin, and keeps them distinct."""

import re
from collections.abc import Mapping, Sequence
from itertools import takewhile

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.formatting import shorten


def distinct_labels(names: Sequence[str], letters: int) -> dict[str, str]:
    """Returns a label of at most `letters` characters for each name. No two names get the same."""
    labels = {name: shorten(name, letters) for name in names}
    # Labels that differ in a single letter next to the cut look alike too.
    outlines = {name: shorten(name, letters * 2 // 3) for name in names if len(name) > letters}
    for alike in _alike(outlines):
        start = _first_difference(alike, letters)
        for name in alike:
            label = f"…{name[start:]}"
            labels[name] = shorten(label if len(label) <= letters else f"{label[: letters - 1]}…", letters)

    still_alike = [name for alike in _alike(labels) for name in alike]
    for number, name in enumerate(still_alike, start=1):
        suffix = f"#{number}"
        labels[name] = shorten(labels[name], letters - len(suffix)) + suffix
    return labels


def _alike(labels: Mapping[str, str]) -> list[Sequence[str]]:
    """Returns the groups of names that share a label."""
    return [names for names in grouped(labels, lambda name: labels[name]).values() if len(names) > 1]


def _first_difference(names: Sequence[str], letters: int) -> int:
    """Returns the start of the first word that differs, unless the label would then lack room for the difference."""
    same_columns = takewhile(lambda column: len(set(column)) == 1, zip(*names, strict=False))
    shared = "".join(column[0] for column in same_columns)
    word_start = len(re.sub(r"[A-Za-z0-9]+$", "", shared))
    return max(word_start, len(shared) - letters // 2)
