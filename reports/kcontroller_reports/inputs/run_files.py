"""Reads and checks the files of one local run directory. Executors import this module, so it does not import Spark."""

import json
import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from kcontroller_chaos.history.lines import looks_intact, read_lines
from kcontroller_chaos.history.shard_summary import has_passed
from kcontroller_chaos.history.upgrade import NewerSchemaError, is_legacy_history, upgrade_document
from pytest_kcontroller.utils.text import json_or_none
from pytest_kcontroller.utils.wording import pluralize


class RunFiles(NamedTuple):
    """`run` and `verdicts` are JSON in the current format: None if the file is missing, and empty if it is damaged.

    `read_error` names a history file that cannot be read, in which case the verdict cannot be verified.
    """

    source: str
    location: str
    directory: str
    run: str | None
    run_unread: str | None
    verdicts: str | None
    verdicts_unread: str | None
    read_error: str | None
    remarks: list[str]


def read_run(source: str, path: str, shown: str) -> RunFiles:
    """Reads the run at the absolute `path`. Remarks call the directory `shown`."""
    _, run, run_unread = _document(Path(path, "run.json"))
    document, verdicts, verdicts_unread = _document(Path(path, "verdicts.json"))
    problems, read_error = _check_history(Path(path, "history"), fully=not has_passed(document))
    remarks = [f"{Path(shown)}{problem.removeprefix(path)}" for problem in problems]
    return RunFiles(source, path, shown, run, run_unread, verdicts, verdicts_unread, read_error, remarks)


def read_partition(runs: Iterable[Any]) -> Iterator[RunFiles]:
    """Reads each run, given as the arguments of `read_run`."""
    return (read_run(*run) for run in runs)


def _document(file: Path) -> tuple[dict[str, Any], str | None, str | None]:
    """Returns the file in the current format, both parsed and as text, and an error if it cannot be read."""
    try:
        document = json_or_none(file.read_bytes().decode("utf-8", "replace"))
    except FileNotFoundError:
        return {}, None, None
    except OSError as error:
        return {}, "", f"{file.name} cannot be read ({error.strerror})"
    if not isinstance(document, dict):
        return {}, "", None
    try:
        document = upgrade_document(document, file)
    except NewerSchemaError:
        document = {"schema": document["schema"]}  # its other keys may have another meaning
    return document, json.dumps(document, separators=(",", ":")), None


def _check_history(history: Path, *, fully: bool) -> tuple[list[str], str | None]:
    """Returns remarks on invalid history lines, and an error if a file cannot be read at all.

    The report does not use the history, but a reader who looks there must know that it is incomplete. Unless `fully`
    is set, only files that do not look intact are parsed.
    """
    try:
        names = sorted(name for name in os.listdir(history) if name.endswith(".jsonl"))  # noqa: PTH208 - faster
    except FileNotFoundError:
        names = []
    except OSError as error:
        return [], f"{history.name} cannot be read ({error.strerror})"
    try:
        legacy = is_legacy_history(history)
    except NewerSchemaError:  # reported as damage to run.json
        return [], None
    result = []
    read_error = None
    if not names:
        result.append(f"{history}: there are no history files, so the verdict cannot be verified")
    for name in names:
        try:
            if fully or not looks_intact(f"{history}/{name}"):
                result += _check_lines(history / name, legacy=legacy)
        except OSError as error:
            read_error = f"{history.name}/{name} cannot be read ({error.strerror})"
    return result, read_error


def _check_lines(path: Path, *, legacy: bool) -> list[str]:
    file = read_lines(path, legacy=legacy)
    result = []
    if file.cut:
        why = "its writer was killed, or is still writing"
        result.append(f"{file.cut}: the last line is incomplete ({why}); ignored")
    if file.invalid:
        first = file.invalid[0]
        others = len(file.invalid) - 1
        more = f" (and {pluralize(others, 'more invalid line')})" if others else ""
        result.append(f"{first.where}: {first.what}{more}")
    return result
