"""A part of the suite: CI has two clones play one half each; what has real backends is played again and again."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import cycle
from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
REAL = "real"
NOT_REAL = (
    *("unit", "meta", "docs/test_site.py", "integration/reports"),
    *(
        f"integration/chaos/test_{name}.py"
        for name in ("every_fault", "hunt", "mutants", "sim_proof", "simulated_runs")
    ),
)
"""They take long, and start no ZooKeeper, node, proxy or container. All else is in the part REAL, so a new file is too."""


def files_of(part: str, files: Iterable[Path]) -> set[Path]:
    """Files dealt out like cards, by their names: those of one folder, and those about one thing, which take about as long,
    come into different parts. REAL is the suite of the real backends.

    Raises pytest.UsageError: `part` is not of this form.
    """
    if part == REAL:
        return {file for file in files if not any(file.is_relative_to(TESTS / other) for other in NOT_REAL)}
    found = re.fullmatch(r"([1-9]\d*)/([1-9]\d*)", part)
    if found is None or (number := int(found[1])) > (parts := int(found[2])):
        raise pytest.UsageError(f"--part: {part!r} is no part of the tests; 1/2 is the first of two; or {REAL}")
    named = sorted({*files}, key=lambda file: (file.name, file))
    turns = cycle(range(1, parts + 1))
    return {file for file, turn in zip(named, turns, strict=False) if turn == number}
