"""Shard summaries: gzipped JSON lines that stand for the directories of passing runs (docs/4-internals/formats.md)."""

import gzip
import json
import re
import zlib
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from pytest_kcontroller.errors import UsageError, writing
from pytest_kcontroller.runtime.atomic_files import write_atomically
from pytest_kcontroller.utils.text import json_or_none
from pytest_kcontroller.utils.text_files import MIB

FORMAT = 1
SUFFIX = ".runs.jsonl.gz"
MAX_LINE_BYTES = 2048 * MIB
"""A small gzip file can expand to any size. No report can read a longer line, which exceeds a Java array."""
_CHUNK_BYTES = 16 * MIB
_OBJECT_START = re.compile(rb'(?:\xef\xbb\xbf)?\s*\{\s*"')
_DAMAGED_LINE = "restore the file, or remove the line"


@dataclass(frozen=True, slots=True)
class PackedRun:
    """One line. `directory` is unique in the file, such as `CAMPAIGN/RUN`. The others are run.json and verdicts.json."""

    directory: str
    run: Mapping[str, Any]
    verdicts: Mapping[str, Any]


class CorruptSummaryError(UsageError):
    """A shard summary cannot be decompressed to its end, so an unknown number of runs is missing."""

    def __init__(self, file: str) -> None:
        what = "this shard summary is truncated, corrupt or unreadable"
        super().__init__(what, where=file, hint="copy it again, or remove it to go on without its runs")


class _NoRunsError(Exception):
    """Discards the unfinished file."""


def has_passed(verdicts: Mapping[str, Any]) -> bool:
    """Whether a verdicts.json in the current format belongs to a run that finished and held."""
    return verdicts.get("overall") == verdicts.get("unexpected") == "held" and verdicts.get("ended", True) is True


class SummaryWriter:
    """Streams runs into the file `path`, whose name ends in SUFFIX. The same runs give the same bytes.

    The file appears when the block ends, even by an exception, unless it has no runs. Raises OSError.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.count = 0
        self._unfinished = ExitStack()

    def __enter__(self) -> Self:
        file = self._unfinished.enter_context(write_atomically(self.path))
        self._lines = gzip.GzipFile(filename="", mode="wb", compresslevel=6, fileobj=file, mtime=0)
        return self

    def add(self, directory: str, run: Mapping[str, Any], verdicts: Mapping[str, Any]) -> None:
        """Appends a run. The arguments are the fields of `PackedRun`."""
        line = {"format": FORMAT, "directory": directory, "run": run, "verdicts": verdicts}
        with writing(self.path):
            self._lines.write(json.dumps(line, separators=(",", ":")).encode() + b"\n")
        self.count += 1

    def __exit__(self, *raised: object) -> None:
        with writing(self.path), suppress(_NoRunsError), self._unfinished:
            self._lines.close()
            if not self.count:
                raise _NoRunsError


def read_summary(path: Path) -> Iterator[PackedRun]:
    """Yields the runs of a shard summary. Raises UsageError for a damaged file or line, and for a newer format."""
    number = 0
    try:
        with gzip.open(path) as lines:
            while line := _read_line(lines, f"{path}:{number + 1}"):
                number += 1
                if not line.isspace():
                    yield _parse(line, f"{path}:{number}")
    except OSError, EOFError, zlib.error:
        raise CorruptSummaryError(str(path)) from None
    if not number:
        raise CorruptSummaryError(str(path))


def _read_line(file: gzip.GzipFile, where: str) -> bytearray:
    """Reads a long line to its end only if it can be a packed run."""
    line = bytearray()
    while not line.endswith(b"\n") and (chunk := file.readline(_CHUNK_BYTES)):
        if line and not _OBJECT_START.match(line):
            what = f"this line is larger than {_CHUNK_BYTES // MIB} MiB, and is not a packed run"
            raise UsageError(what, where=where, hint=_DAMAGED_LINE)
        line += chunk
        if len(line) > MAX_LINE_BYTES:
            what = f"this line is larger than the limit of {MAX_LINE_BYTES // MIB} MiB"
            raise UsageError(what, where=where, hint=_DAMAGED_LINE)
    return line


def _parse(line: bytearray, where: str) -> PackedRun:
    match json_or_none(line):
        case {"format": int(number)} if number > FORMAT:
            what = f"has format {number}, but this version reads only up to format {FORMAT}"
            raise UsageError(what, where=where, hint="upgrade pytest-kcontroller")
        case {"format": 1, "directory": str(directory), "run": dict(run), "verdicts": dict(verdicts)}:
            return PackedRun(directory, run, verdicts)
        case _:
            raise UsageError("this line is not a packed run", where=where, hint=_DAMAGED_LINE)
