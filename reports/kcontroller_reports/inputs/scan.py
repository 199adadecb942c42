"""Finds run directories, which are the directories that contain a `run.json` (docs/formats.md), and comparisons."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from kcontroller_chaos.comparison import storage
from kcontroller_chaos.comparison.result import Comparison
from kcontroller_chaos.history.lines import read_lines
from kcontroller_chaos.history.upgrade import NewerSchemaError, is_legacy_history
from kcontroller_reports.formatting import pluralize
from pytest_kcontroller.errors import UsageError


@dataclass(frozen=True, slots=True)
class RunLocation:
    """A run directory. `path` is absolute, with links resolved. `shown` is the path as the user would write it.

    `read_error` names a history file that cannot be read, in which case the verdict cannot be verified.
    """

    path: str
    shown: str
    read_error: str | None = None


@dataclass(frozen=True, slots=True)
class ScanResult:
    """The run directories, sorted by path, and a remark for each thing that could not be used."""

    places: tuple[RunLocation, ...]
    remarks: tuple[str, ...]
    comparisons: tuple[Comparison, ...] = ()


def check_directories(directories: Iterable[Path]) -> None:
    """Raises UsageError if one of the paths is not a readable directory."""
    for top in directories:
        try:
            os.scandir(top).close()
        except OSError as error:
            message = _ERRNO_MESSAGES.get(error.errno or 0, f"this directory cannot be read ({error.strerror})")
            raise UsageError(message, where=str(top), hint="pass directories that contain runs, at any depth") from None


_ERRNO_MESSAGES = {errno.ENOENT: "there is no such directory", errno.ENOTDIR: "this is not a directory"}


def find_runs(directories: Iterable[Path]) -> ScanResult:
    """Finds runs in the directories, recursively. Problems inside them become remarks. Raises as `check_directories`."""
    places: dict[str, RunLocation] = {}
    remarks: list[str] = []
    compared: dict[Path, Path] = {}
    tops = list(directories)
    check_directories(tops)
    for top in tops:
        files: list[Path] = []
        folders = _run_directories(top, remarks, files)
        compared |= {file.parent.resolve(): file for file in files}
        if not folders and not files:
            remarks.append(f"{top}: contains no runs (no run.json at any depth)")
        for folder in folders:
            path = str(folder.resolve())
            if path in places:
                remarks.append(f"{folder}: given twice; counted once")
                continue
            problems, read_error = _check_history(folder / "history")
            remarks.extend(problems)
            places[path] = RunLocation(path=path, shown=str(folder), read_error=read_error)
    comparisons = []
    for _, file in sorted(compared.items()):
        try:
            comparisons.append(storage.read_comparison(file))
        except UsageError as error:
            remarks.append(f"{file}: {error.what}; skipped")
    return ScanResult(tuple(places[path] for path in sorted(places)), tuple(remarks), tuple(comparisons))


def _run_directories(top: Path, remarks: list[str], comparisons: list[Path]) -> list[Path]:
    """Visits each directory once. Follows links last, so a run keeps its real name, and never to a parent of `top`.

    Appends each comparison.json on the way to `comparisons`.
    """
    result: list[Path] = []
    root, seen = Path(os.path.realpath(top)), set[str]()
    starts = [str(top)]

    def unreadable(error: OSError) -> None:
        remarks.append(f"{error.filename}: cannot be read ({error.strerror}); skipped")

    for start in starts:  # the loop appends to this list
        if seen and root.is_relative_to(os.path.realpath(start)):
            continue
        for folder, subdirs, files in os.walk(start, onerror=unreadable):
            real = os.path.realpath(folder)
            if real in seen:
                subdirs.clear()
                continue
            seen.add(real)
            subdirs.sort()
            if storage.FILE in files:
                comparisons.append(Path(folder, storage.FILE))
            if "run.json" in files:
                result.append(Path(folder))
                subdirs.clear()  # runs are not nested
            elif "verdicts.json" in files or "schedule.jsonl" in files:
                subdirs.clear()
                remarks.append(f"{folder}: looks like a run but has no run.json; skipped")
            paths = (os.path.join(folder, name) for name in subdirs)  # noqa: PTH118
            starts += [path for path in paths if os.path.islink(path)]  # noqa: PTH114 - Path raises without permission
    return result


def _check_history(history: Path) -> tuple[list[str], str | None]:
    """Returns remarks on invalid history lines, and an error if a file cannot be read at all.

    The report does not use the history, but a reader who looks there must know that it is incomplete.
    """
    result, read_error = [], None
    try:
        files = sorted(path for path in history.iterdir() if path.suffix == ".jsonl")
    except FileNotFoundError:
        files = []
    except OSError as error:
        return [], f"{history.name} cannot be read ({error.strerror})"
    try:
        legacy = is_legacy_history(history)
    except NewerSchemaError:  # reported when run.json is read
        return [], None
    if not files:
        result.append(f"{history}: there are no history files, so the verdict cannot be verified")
    for path in files:
        try:
            result += _check_lines(path, legacy=legacy)
        except OSError as error:
            read_error = f"{history.name}/{path.name} cannot be read ({error.strerror})"
    return result, read_error


def _check_lines(path: Path, *, legacy: bool) -> list[str]:
    file, result = read_lines(path, legacy=legacy), []
    if file.cut:
        why = "its writer was killed, or is still writing"
        result.append(f"{file.cut}: the last line is incomplete ({why}); ignored")
    if file.invalid:
        first, others = file.invalid[0], len(file.invalid) - 1
        more = f" (and {pluralize(others, 'more invalid line')})" if others else ""
        result.append(f"{first.where}: {first.what}{more}")
    return result
