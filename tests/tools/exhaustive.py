"""Reads tests/data/exhaustive.txt, the list of slow tests that `.ci/run` runs only with --all."""

from __future__ import annotations

from pathlib import Path

FILE = Path(__file__).parents[1] / "data" / "exhaustive.txt"
SEPARATOR = "  # covered by "


def read_entries() -> dict[str, str]:
    """Maps each listed test to the test in CI that covers its feature."""
    entries = {}
    for line in FILE.read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            test, _, covering = line.partition(SEPARATOR)
            entries[test] = test.partition("::")[0] + covering if covering.startswith("::") else covering
    return entries


def names_of(test_id: str) -> set[str]:
    """The names by which the list can refer to a test: its id, and its function."""
    return {test_id, test_id.partition("[")[0]}
