"""Examines local inputs in this process, without Spark.

A run directory is one that has a run.json (docs/4-internals/formats.md).
"""

import errno
import math
import os
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from kcontroller_chaos.comparison import storage
from kcontroller_chaos.comparison.result import Comparison
from kcontroller_chaos.history.shard_summary import SUFFIX
from kcontroller_reports.inputs import walk
from kcontroller_reports.inputs.run_files import read_run
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils import file_kinds

DRIVER_LIMIT = 300
"""The driver reads up to this many runs itself, because that is faster than starting Python on the executors."""


@dataclass(frozen=True, slots=True)
class RunLocation:
    """A run directory. `path` is absolute, with links resolved. `shown` is the path as the user would write it.

    `read_error` names a history file that cannot be read. `remarks` describe other problems of the history.
    """

    path: str
    shown: str
    read_error: str | None = None
    remarks: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ScanResult:
    """Run directories and shard summaries, sorted by path, and a remark for each thing that could not be used."""

    places: tuple[RunLocation, ...]
    remarks: tuple[str, ...]
    comparisons: tuple[Comparison, ...] = ()
    summaries: tuple[Path, ...] = ()


@dataclass(frozen=True, slots=True)
class Preview:
    """`runs` is an estimate. If it is 0, there are certainly no runs, and the other fields are complete."""

    runs: int
    remarks: tuple[str, ...]
    comparisons: tuple[Comparison, ...]


def check_directories(directories: Iterable[Path]) -> None:
    """Raises UsageError if one of the paths is neither a readable directory nor a shard summary."""
    for top in directories:
        try:
            os.scandir(top).close()
        except OSError as error:
            if error.errno == errno.ENOTDIR and top.name.endswith(SUFFIX) and top.is_file():
                continue
            message = _ERRNO_MESSAGES.get(error.errno or 0, f"this directory cannot be read ({error.strerror})")
            unreadable = UsageError(message, where=str(top), hint="pass directories that contain runs, at any depth")
            raise file_kinds.wrong_kind(top, "a directory with runs, or a shard summary") or unreadable from None


_ERRNO_MESSAGES = {errno.ENOENT: "there is no such directory", errno.ENOTDIR: "this is not a directory"}


def preview(directories: Sequence[Path]) -> Preview:
    """Walks just far enough to tell whether a report needs Spark. Raises as `check_directories`."""
    check_directories(directories)
    found, folders = walk.expand(directories, DRIVER_LIMIT)
    if runs := len(folders) + sum(entry.kind in (walk.RUN, walk.SUMMARY) for entry in found):
        return Preview(runs, (), ())
    return Preview(0, *remarks_and_comparisons(directories, walk.distinct(found)))


def find_runs(directories: Sequence[Path]) -> ScanResult:
    """Finds and checks every run. Problems inside the directories become remarks. Raises as `check_directories`."""
    check_directories(directories)
    found = walk.distinct(walk.expand(directories, math.inf)[0])
    runs = (read_run(entry.source, entry.path, entry.shown) for entry in found if entry.kind == walk.RUN)
    places = tuple(RunLocation(run.location, run.directory, run.read_error, tuple(run.remarks)) for run in runs)
    remarks, comparisons = remarks_and_comparisons(directories, found)
    summaries = tuple(Path(entry.shown) for entry in found if entry.kind == walk.SUMMARY)
    return ScanResult(places, (*(text for run in places for text in run.remarks), *remarks), comparisons, summaries)


def remarks_and_comparisons(
    directories: Sequence[Path], found: Sequence[walk.Found], used: Collection[int] = ()
) -> tuple[tuple[str, ...], tuple[Comparison, ...]]:
    """Reads the comparisons among `found`. `used` numbers the directories that have runs which `found` leaves out."""
    used = {*used, *(entry.top for entry in found if entry.kind != walk.REMARK)}
    remarks = [entry.shown for entry in sorted(found) if entry.kind in (walk.REMARK, walk.REPEATED)]
    remarks += [no_runs(top) for number, top in enumerate(directories) if number not in used]
    comparisons = []
    for entry in found:
        if entry.kind == walk.COMPARISON:
            try:
                comparisons.append(storage.read_comparison(Path(entry.path)))
            except UsageError as error:
                remarks.append(f"{entry.shown}: {error.what}; skipped")
    return tuple(remarks), tuple(comparisons)


def no_runs(top: object) -> str:
    return f"{top}: contains no runs (no run.json at any depth)"
