"""Recognises the files and directories that the commands write, to explain one that is given to the wrong command."""

import re
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from pytest_kcontroller import shell
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import to_text

_HEAD_BYTES = 4096
_INCIDENTAL = re.compile(
    r"\..*|lost\+found|thumbs\.db|desktop\.ini|\$recycle\.bin|system volume information|@eadir|#recycle|#snapshot"
    r"|__macosx|cachedir\.tag|.*_\$folder\$",
    re.IGNORECASE,
)


class FileKind(NamedTuple):
    """`hint` may have the field `{path}`: the file or directory that a command accepts."""

    name: str
    hint: str


_FROM_SEED = "to repeat a run, use its run directory, or: kcontroller replay CAMPAIGN_FILE --seed N"
_UNPACK = "unpack it, and pass a file or directory from it"

CAMPAIGN = FileKind("a campaign file", "to run it: kcontroller campaign run {path}")
RUN = FileKind(
    "a run directory", "to repeat the run: kcontroller replay {path}; to report it: kcontroller report {path}"
)
RUNS = FileKind("a directory of runs", "pass one of the run directories in it, or run: kcontroller report {path}")
STORE = FileKind("a report store", f"to report its runs: kcontroller report --store {{path}}; {_FROM_SEED}")
REPORT = FileKind("a report", f"open its report.html in a browser; {_FROM_SEED}")
_SHARD_SUMMARY = FileKind(
    "a shard summary, which has verdicts but no schedules",
    f"to report its runs: kcontroller report {{path}}; {_FROM_SEED}",
)
_PACKED = FileKind("a directory of packed runs", _SHARD_SUMMARY.hint)
_COMPARISON = FileKind("the result of a comparison", "to show it: kcontroller report {path}")
_WITHOUT_RUN = "pass the run directory that it came from to kcontroller replay, shrink or report"
_RUN_FILES = {
    "run.json": "the description of a run",
    "verdicts.json": "the verdicts of a run",
    "timeline.json": "the timeline of a run",
    "schedule.jsonl": "the schedule of a run",
    "operations.jsonl": "the client operations of a run",
}
_USERS_SUFFIXES = (".toml", ".json", ".txt")
"""Those of the files that users write. An error in such a file is reported as that, wherever the file is."""
_REPORT_FILES = ("report.html", "report.md", "junit.xml", "summary.json")

_CONTENTS = tuple(
    (re.compile(pattern, re.DOTALL), FileKind(name, hint))
    for pattern, name, hint in (
        (rb"\x1f\x8b", "a gzip archive", _UNPACK),
        (rb"PK\x03\x04|PK\x05\x06", "a zip archive", _UNPACK),
        (rb"\xfd7zXZ\0|BZh[1-9]1AY|\x28\xb5\x2f\xfd|7z\xbc\xaf", "a compressed archive", _UNPACK),
        (rb".{257}ustar", "a tar archive", _UNPACK),
        (rb"PAR1", "a Parquet table of a report or a report store", f"read it with Spark or pandas; {_FROM_SEED}"),
        (rb"ZKLG", "a ZooKeeper transaction log", _WITHOUT_RUN),
        (rb"ZKSN", "a ZooKeeper snapshot", _WITHOUT_RUN),
        (rb"\0{10}.{6}\x02", "the record log of a partition", "only a node reads it; " + _FROM_SEED),
        (rb'\{"writer":', "a history file", _WITHOUT_RUN),
        (rb'\{"seed":\d+,"id":', _RUN_FILES["schedule.jsonl"], _WITHOUT_RUN),
        (rb'\{"id":[^\n]*"workload":', _RUN_FILES["operations.jsonl"], _WITHOUT_RUN),
        (rb'\{\s*"schema": \d+,\s*"run":', _RUN_FILES["run.json"], _WITHOUT_RUN),
        (rb'\{\s*"schema": \d+,\s*"overall":', _RUN_FILES["verdicts.json"], _WITHOUT_RUN),
        (rb'\{\s*"schema": \d+,\s*"started_us":', _RUN_FILES["timeline.json"], _WITHOUT_RUN),
        (rb'\{\s*"schema": \d+,\s*"verdict":', "the summary of a report", REPORT.hint),
        (rb"(?i)<!doctype html", "an HTML page, such as a report", f"open it in a browser; {_FROM_SEED}"),
        (rb"(<\?xml[^>]*>\s*)?<testsuite", "a JUnit report", _FROM_SEED),
        (rb'"""A regression test from pytest-kcontroller', "a regression test", "to run it: pytest {path}"),
        (rb"(.*\n)?\[campaign\]", *CAMPAIGN),
    )
)
_BINARY = FileKind("a binary file", "check the path")


def wrong_kind(path: Path, wanted: str, *accepted: FileKind) -> UsageError | None:
    """Returns an error that says what `path` is, or None if it is an `accepted` kind or is not recognised.

    `wanted` is what the command needs, such as "a campaign file".
    """
    try:
        kind, use = _of_directory(path) if path.is_dir() else _of_file(path) if path.is_file() else (None, path)
    except OSError:
        return None
    if kind is None or kind in accepted:
        return None
    hint = kind.hint.format(path=shell.quote(str(use)))
    return UsageError(f"this is {kind.name}; expected {wanted}", where=str(path), hint=hint)


def is_incidental(name: str) -> bool:
    """Whether file systems and tools create such an entry in a directory that its user regards as empty."""
    return _INCIDENTAL.fullmatch(name) is not None


def is_empty_directory(path: Path) -> bool:
    """Whether `path` is a directory with only incidental entries. Raises OSError."""
    return path.is_dir() and all(is_incidental(entry.name) for entry in path.iterdir())


def without_runs(path: Path) -> UsageError | None:
    """Like `wrong_kind`, for a directory that is searched for runs."""
    return wrong_kind(path, "a directory with runs", RUN, RUNS, _PACKED, _COMPARISON)


@contextmanager
def expecting(path: Path, wanted: str, *accepted: FileKind) -> Iterator[None]:
    """Replaces a UsageError of the block, which reads `path`, with that of `wrong_kind` if there is one."""
    try:
        yield
    except UsageError:
        if (error := wrong_kind(path, wanted, *accepted)) is not None:
            raise error from None
        raise


def _of_directory(path: Path) -> tuple[FileKind | None, Path]:
    for patterns, kind in (
        (("run.json",), RUN),
        (("kcontroller-store-v*",), STORE),
        (("*.runs.jsonl.gz",), _PACKED),
        (("comparison.json",), _COMPARISON),
        (("*/run.json", "*/*/run.json"), RUNS),
        (("report.html",), REPORT),
    ):
        if any(next(path.glob(pattern), None) for pattern in patterns):
            return kind, path
    return _as_part(path, "a directory")


def _of_file(path: Path) -> tuple[FileKind | None, Path]:
    with path.open("rb") as file:
        head = file.read(_HEAD_BYTES)
    kind = next((kind for pattern, kind in _CONTENTS if pattern.match(head)), None)
    if head.startswith(b"\x1f\x8b") and _is_shard_summary(path, head):
        return _SHARD_SUMMARY, path
    if path.name == "comparison.json":
        return _COMPARISON, path.parent
    if kind is None and _is_binary(head, path):
        kind = _BINARY
    if kind is None and path.suffix.lower() in _USERS_SUFFIXES and path.name not in (*_RUN_FILES, *_REPORT_FILES):
        return None, path
    if "{path}" not in (kind.hint if kind else ""):
        part, whole = _as_part(path, kind.name if kind else _RUN_FILES.get(path.name, "a file"))
        if part is not None:
            return part, whole
    return kind, path


def _as_part(path: Path, name: str) -> tuple[FileKind | None, Path]:
    """Describes a path by the run directory, store or report that contains it."""
    for parent in (*path.parents, *path.absolute().parents):
        if (parent / "run.json").is_file() and (parent / "history").is_dir():
            return FileKind(f"{name} in a run directory", RUN.hint), parent
        if parent.name.startswith("kcontroller-store-v"):
            return FileKind(f"{name} in a report store", STORE.hint), parent.parent
    report = path.parent.parent if path.parent.name == "tables" else path.parent
    if (path.name in (*_REPORT_FILES, "tables") or report != path.parent) and (report / "report.html").is_file():
        return FileKind("a part of a report", REPORT.hint.replace("its ", "{path}/")), report
    return None, path


def _is_shard_summary(path: Path, head: bytes) -> bool:
    try:
        start = zlib.decompressobj(zlib.MAX_WBITS | 16).decompress(head, 20)
    except zlib.error:
        start = b""
    return path.name.endswith(".runs.jsonl.gz") or start.startswith(b'{"format":')


def _is_binary(head: bytes, path: Path) -> bool:
    """Whether the data has many control characters, in the encoding that a text with this start would have."""
    text = to_text(head, path, errors="replace")
    controls = sum(char < " " and char not in "\t\n\r\f\x1a\x1b" for char in text)
    undecodable = text.count("\ufffd")
    has_zeros = "\0" in text or (b"\0" in head and undecodable * 2 > len(text))  # leading zeros pass for UTF-32
    return controls * 20 > len(text) or (undecodable > 0 and has_zeros)
