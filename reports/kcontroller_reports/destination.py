"""A report's output directory, local or at a URL. Its contents are replaced completely or not at all."""

import errno
import os
import re
import tempfile
import uuid
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.tables import TABLE_NAMES
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils import paths
from pytest_kcontroller.utils.file_kinds import is_incidental

#: The files of a report. A directory that holds other files, except incidental ones, is never replaced.
PAGE = "report.html"
MARKDOWN = "report.md"
JUNIT = "junit.xml"
SUMMARY = "summary.json"
TABLES = "tables"
CAMPAIGNS = "campaigns-to-repeat"  # only if a command needs it
_REQUIRED = frozenset({PAGE, MARKDOWN, JUNIT, SUMMARY, TABLES})
_PARTS = _REQUIRED | {CAMPAIGNS}
_UNFINISHED = ".unfinished-report-"
#: What every release wrote near the start of these files. Other tools write files of the same names.
_MARKS = {
    PAGE: re.compile(rb"""content="default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none';"""),
    JUNIT: re.compile(rb'<testsuites name="kcontroller"'),
    SUMMARY: re.compile(rb'\A\{\s*"schema": ?\d+,'),
}
_HEAD_BYTES = 1024
_CONTENTS = {
    TABLES: re.compile(rf"({'|'.join(TABLE_NAMES)})\.parquet"),
    CAMPAIGNS: re.compile(r"[0-9a-f]{10}\.toml"),
}


def check_output(out: Location | Path) -> None:
    """Raises UsageError if `out` cannot be written or holds anything but an older report. A URL needs a Spark session."""
    at = Location.of(out)
    if at.local:
        _check_local(at.local)
    elif at.is_dir():
        _check_contents(at)
    elif at.exists():
        raise UsageError("not a directory", where=str(at), hint="choose another directory with -o")


def _check_contents(out: Location) -> None:
    foreign = sorted(_foreign_files(out))
    if foreign:
        raise UsageError(
            f"this directory contains files that are not part of a report ({', '.join(foreign[:3])})",
            where=str(out),
            hint="pass -o a new directory, or one that holds an older report",
        )


def _foreign_files(out: Location) -> Iterator[str]:
    """Yields the paths of the files that no report wrote. A file without a mark is known by the page or JUnit file."""
    has_report = any((out / name).exists() and _has_mark(out / name) for name in (PAGE, JUNIT))
    for entry in out.list():
        name = entry.name
        if is_incidental(name):
            continue
        if name in _CONTENTS and entry.is_dir():
            for file in entry.list():
                is_own = has_report and _CONTENTS[name].fullmatch(file.name)
                if not (is_own or is_incidental(file.name)):
                    yield f"{name}/{file.name}"
        elif name in _MARKS:
            if not _has_mark(entry):
                yield name
        elif not (name == MARKDOWN and has_report):
            yield name


def _has_mark(file: Location) -> bool:
    if file.is_dir():
        return False
    if file.local:
        with file.local.open("rb") as stream:
            head = stream.read(_HEAD_BYTES)
    else:
        head = file.read_bytes()[:_HEAD_BYTES]
    return _MARKS[file.name].search(head) is not None


def _check_local(out: Path) -> None:
    hint = "choose another directory with -o"
    try:
        if os.path.lexists(out) and not paths.is_dir(out):
            raise UsageError("not a directory or a link to one", where=str(out), hint=hint)
        parts = {entry.name for entry in out.iterdir()} if paths.exists(out) else set[str]()
        parent = next(folder for folder in (out.absolute(), *out.absolute().parents) if paths.exists(folder))
    except OSError as error:
        raise UsageError(f"cannot list this directory ({error.strerror})", where=str(out), hint=hint) from None
    try:
        if parts:
            _check_contents(Location.of(out))
    except OSError as error:
        raise UsageError(f"cannot read this file ({error.strerror})", where=str(error.filename), hint=hint) from None
    try:
        Path(tempfile.mkdtemp(prefix=_UNFINISHED, dir=parent)).rmdir()
    except OSError as error:
        raise _unwritable(parent, error) from None
    if TABLES in parts and not os.access(out / TABLES, os.W_OK):  # moving a directory needs write access to it
        raise UsageError("no permission to replace this part of the older report", where=str(out / TABLES), hint=hint)


def _unwritable(where: Path, error: OSError) -> UsageError:
    message = f"cannot write to this directory ({error.strerror})"
    return UsageError(message, where=str(where), hint="choose another directory with -o")


@contextmanager
def replacing(out: Location, written: Collection[str] = _REQUIRED) -> Iterator[Location]:
    """Yields a directory for the parts `written`, which replace `out` if the block succeeds. Its parent is temporary."""
    check_output(out)
    destination = Location.of(out.local.absolute()) if out.local else out
    unfinished = (destination if destination.exists() else destination.parent) / f"{_UNFINISHED}{uuid.uuid4().hex[:12]}"
    try:
        new = unfinished / "report"
        new.mkdirs()
        yield new
        _replace(destination, new, unfinished / "older", written)
    finally:
        with suppress(UsageError):
            unfinished.delete()


@contextmanager
def local_file(target: Location) -> Iterator[Path]:
    """Yields the path at which to write `target`. For a URL, the file is uploaded after the block."""
    try:
        if target.local:
            yield target.local
            return
        with tempfile.TemporaryDirectory(prefix="kcontroller-") as folder:
            yield Path(folder, target.name)
            target.upload(Path(folder, target.name))
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):  # the block also talks to Spark
            raise
        raise _unwritable(Path(target.parent.text if target.local else tempfile.gettempdir()), error) from None


def _replace(out: Location, new: Location, older: Location, written: Collection[str] = _REQUIRED) -> None:
    """Moves the report in `new` to `out`, and the old one to `older`. A failure or interrupt restores the old one.

    An existing directory is kept and only its contents move, because it may be the current directory, a mount point, or
    inside another user's directory. Raises UsageError.
    """
    moves = [(new, out)]
    if out.exists():
        older.mkdirs()
        moves = [(out / name, older / name) for name in sorted(_PARTS) if (out / name).exists()]
        moves += [(new / name, out / name) for name in sorted(written)]
        if (new / CAMPAIGNS).exists():
            moves.append((new / CAMPAIGNS, out / CAMPAIGNS))
    started: list[tuple[Location, Location]] = []
    try:
        for source, target in moves:
            started.append((source, target))
            source.rename(target)
    except BaseException:
        for source, target in reversed(started):
            if target.exists() and not source.exists():
                target.rename(source)
        raise
