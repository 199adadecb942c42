"""The coverage of a hunt, as lines and for `--json`."""

from typing import Any

from pytest_kcontroller.cli.output.text import labelled
from pytest_kcontroller.utils.wording import abridge
lazy from kcontroller_chaos.search.coverage import Coverage

MAX_NAMES = 5
"""The most names of one list that are printed."""


def coverage_lines(coverage: Coverage) -> list[str]:
    """Returns the number of combinations and the start of each list of what was never reached. Empty if nothing ran."""
    if not coverage.combinations:
        return []
    rows = [(kind.replace("_", " "), _shortened(names)) for kind, names in coverage.never_reached.items() if names]
    reached = f"coverage: {len(coverage.combinations):,} combinations of controller event, transition and active fault"
    return [f"{reached}{'; never reached:' if rows else ''}", *labelled(rows, indent="    ")]


def coverage_document(coverage: Coverage) -> dict[str, Any]:
    """Returns the value of `coverage` in docs/cli.schema.json."""
    return {"combinations": len(coverage.combinations), "never_reached": coverage.never_reached}


def _shortened(names: list[str]) -> str:
    return abridge(names, limit=MAX_NAMES) + (" (see --json)" if len(names) > MAX_NAMES else "")
