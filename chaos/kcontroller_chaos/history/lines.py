"""Reads one file of a history into valid events of the current format."""

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from kcontroller_chaos.history.upgrade import upgrade_event, with_codes
from kcontroller_chaos.history.validation import event_problem
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.history.event import TOPICS, BatchLine

_decode = json.JSONDecoder().raw_decode
_LINE_START = b'{"writer":"'

KnownLines = Mapping[str, Sequence[Any]]
"""For each writer, the event that each line of its file parses to, or None where the caller does not know it."""


@dataclass(slots=True)
class HistoryFile:
    """One history file. `invalid` has an error per invalid line; `cut` is FILE:LINE of a half-written last line."""

    events: list[dict[str, Any]] = field(default_factory=list)
    invalid: list[UsageError] = field(default_factory=list)
    cut: str | None = None


def read_lines(
    path: Path,
    *,
    legacy: bool = False,
    validated: dict[bytes, dict[str, Any]] | None = None,
    known: KnownLines | None = None,
) -> HistoryFile:
    """Reads one history file. `legacy` is the result of `upgrade.is_legacy_history`. Raises OSError.

    `validated` collects the events of valid lines, so that a repeated read of a growing history parses only new ones.
    The events in `known` are used as they are.
    """
    found = HistoryFile()
    known_events = iter((known or {}).get(path.stem, ()))
    for number, line in enumerate(_lines_of(path), start=1):
        if (event := next(known_events, None)) is not None:
            found.events.append(event)
            continue
        if validated and line in validated:
            found.events.append(validated[line])
            continue
        value = _parse(line.removesuffix(b"\n"))
        if not line.endswith(b"\n") and not isinstance(value, dict):
            found.cut = f"{path}:{number}"
            break
        if isinstance(value, dict):
            value = with_codes(upgrade_event(value) if legacy else value)
        if problem := event_problem(value):
            hint = "restore the file, or correct the line (see the source checkout's docs/4-internals/formats.md)"
            found.invalid.append(UsageError(problem, where=f"{path}:{number}", hint=hint))
        else:
            found.events.append(value)
            if validated is not None:
                validated[line] = as_line(value)
    return found


def _lines_of(path: Path) -> Iterator[bytes]:
    """Yields the lines with their newlines. One without a newline is the last, even if its writer has completed it since."""
    with path.open("rb") as file:
        for line in file:
            yield line
            if not line.endswith(b"\n"):
                return


def as_line[E: Mapping[str, Any]](event: E) -> E | BatchLine:
    """Returns the event as a history has it. An event of an earlier history stays the same object."""
    return BatchLine(event) if TOPICS in event and type(event) is not BatchLine else event


def looks_intact(path: str) -> bool:
    """Whether every line of a history file starts and ends as a recorder writes it. Nothing is parsed. Raises OSError."""
    with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - faster
        data = file.readall()
    framed = data.startswith(_LINE_START) and data.endswith(b"}\n")
    return framed and data.count(b"}\n" + _LINE_START) == data.count(b"\n") - 1


def _parse(line: bytes) -> Any:
    """Parses a line; None if it is not JSON. A fast path skips the encoding and whitespace handling of `json.loads`."""
    try:
        if line.startswith(b"{") and line.endswith(b"}"):
            text = line.decode()
            value, end = _decode(text)
            return value if end == len(text) else None
        return json.loads(line)
    except ValueError, RecursionError:
        return None
