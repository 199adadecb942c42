"""Reads the lines of a run's schedule.jsonl, which users may edit."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.upgrade import upgrade_action
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import parse_json, read_text, stored_size

SCHEDULE_HINT = "restore it, or run the campaign file: kcontroller replay FILE --seed N"


def read_actions(path: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields FILE:LINE and the action, in the current format, for each non-blank line. Raises UsageError."""
    for number, line in enumerate(
        read_text(path, max_bytes=stored_size(path), hint=SCHEDULE_HINT).split("\n"), start=1
    ):
        if not line.strip():
            continue
        where = f"{path}:{number}"
        entry = parse_json(line, path, first_line=number)
        if not isinstance(entry, dict):
            raise UsageError("is not a JSON object", where=where, hint=f"each line is an action; {SCHEDULE_HINT}")
        yield where, upgrade_action(entry)
