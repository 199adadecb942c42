"""Walks local directories for runs, shard summaries and comparisons. The driver and the executors share this code."""

import os
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from kcontroller_chaos.history.shard_summary import SUFFIX
from pytest_kcontroller.utils import file_kinds

RUN = "run"
SUMMARY = "summary"
COMPARISON = "comparison"
REMARK = "remark"
REPEATED = "repeated"
COMPARISON_FILE = "comparison.json"
HIDDEN_NAME = "its name starts with a dot; skipped"


class Folder(NamedTuple):
    """A directory to visit, below input number `top`, whose real path is `root`. `links` were followed to reach it."""

    top: int
    links: int
    shown: str
    path: str
    root: str


class Found(NamedTuple):
    """`path` is absolute, with links resolved. `shown` is the path as the user would write it, or a remark's text.

    Of several ways to one path, the preferred one sorts first.
    """

    top: int
    links: int
    shown: str
    path: str
    kind: str
    source: str = ""


def expand(inputs: Sequence[Path], limit: float) -> tuple[list[Found], list[Folder]]:
    """Walks breadth first until there are more than `limit` findings and folders. Returns both."""
    found: list[Found] = []
    folders: deque[Folder] = deque()
    for top, given in enumerate(inputs):
        if given.is_dir():
            root = os.path.realpath(given)
            folders.append(Folder(top, 0, str(given), root, root))
            if (error := file_kinds.without_runs(given)) is not None:
                found.append(_remark(folders[-1], "", f"{error.what}; {error.hint}"))
        else:
            parent = os.path.realpath(given.parent)
            found.append(_summary(Folder(top, 0, str(given.parent), parent, parent), given.name))
    seen = set[tuple[int, str]]()
    while folders and len(found) + len(folders) <= limit:
        found += _visit(folders.popleft(), folders, seen)
    return found, list(folders)


def walk(starts: Iterable[Folder]) -> Iterator[Found]:
    """Yields everything in and below these folders."""
    folders = deque(starts)
    seen = set[tuple[int, str]]()
    while folders:
        yield from _visit(folders.popleft(), folders, seen)


def identity(found: Found) -> tuple[str, str]:
    return found.kind, found.path


def choose(copies: Iterable[Found]) -> Iterator[Found]:
    """Yields the preferred one of findings with one `identity`, and a remark for each other input that has it too."""
    first, *others = sorted(copies)
    yield first
    if first.kind != REMARK:
        by_top = {other.top: other for other in reversed(others) if other.top != first.top}
        for other in by_top.values():
            yield other._replace(kind=REPEATED, shown=f"{other.shown}: given twice; counted once")


def distinct(found: Iterable[Found]) -> list[Found]:
    """Applies `choose` to each identity, and sorts by path."""
    copies: dict[tuple[str, str], list[Found]] = defaultdict(list)
    for entry in found:
        copies[identity(entry)].append(entry)
    return sorted((entry for same in copies.values() for entry in choose(same)), key=lambda entry: (entry.path, entry))


def _visit(folder: Folder, queue: deque[Folder], seen: set[tuple[int, str]]) -> Iterator[Found]:
    """Yields what the folder holds, and appends its subdirectories to `queue`."""
    if folder.links:  # only links can form a cycle
        if (folder.top, folder.path) in seen:
            return
        seen.add((folder.top, folder.path))
    try:
        with os.scandir(folder.path) as listing:
            entries = sorted((entry.name, _is_dir(entry), entry.is_symlink()) for entry in listing)
    except OSError as error:
        yield _remark(folder, "", f"cannot be read ({error.strerror}); skipped")
        return
    files = {name for name, is_dir, _ in entries if not is_dir}
    yield from (_summary(folder, name) for name in sorted(files) if name.endswith(SUFFIX))
    if COMPARISON_FILE in files:
        yield _found(folder, COMPARISON_FILE, COMPARISON)
    if "run.json" in files:  # runs are not nested
        states = (_state(f"{folder.path}/{name}") for name in ("run.json", "verdicts.json", "history"))
        yield _found(folder, "", RUN)._replace(source=" ".join((_printable(folder.path), *states)))
    elif "verdicts.json" in files or "schedule.jsonl" in files:
        yield _remark(folder, "", "looks like a run but has no run.json; skipped")
    else:
        queue.extend(_children(folder, entries))


def _children(folder: Folder, entries: Iterable[tuple[str, bool, bool]]) -> Iterator[Folder]:
    """Leaves out links into the input, so that a run keeps its real name, and links to the input's parents."""
    for name, is_dir, is_link in entries:
        if not is_dir or name == "lost+found":  # only root can read it
            continue
        path = _join(folder.path, name)
        if is_link:
            path = os.path.realpath(path)
            if Path(path).is_relative_to(folder.root) or Path(folder.root).is_relative_to(path):
                continue
        yield Folder(folder.top, folder.links + is_link, _join(folder.shown, name), path, folder.root)


def _is_dir(entry: os.DirEntry[str]) -> bool:
    try:
        return entry.is_dir()
    except OSError:
        return False


def _summary(folder: Folder, name: str) -> Found:
    if name.startswith("."):  # such as macOS's ._NAME
        return _remark(folder, name, HIDDEN_NAME)
    found = _found(folder, name, SUMMARY)
    return found._replace(source=f"{_printable(found.path)} {_state(found.path)}")


def _state(path: str) -> str:
    try:
        status = os.stat(path)  # noqa: PTH116 - faster
    except OSError:
        return "-"
    return f"{status.st_size}@{status.st_mtime_ns}"


def _printable(path: str) -> str:
    """Escapes bytes that are not UTF-8, so that a source is the same string after a trip through Spark."""
    return os.fsencode(path).decode(errors="backslashreplace")


def _found(folder: Folder, name: str, kind: str) -> Found:
    return Found(folder.top, folder.links, _join(folder.shown, name), _join(folder.path, name), kind)


def _remark(folder: Folder, name: str, text: str) -> Found:
    found = _found(folder, name, REMARK)
    return found._replace(shown=f"{found.shown}: {text}")


def _join(folder: str, name: str) -> str:
    if not name:
        return folder
    return name if folder == "." else os.path.join(folder, name)  # noqa: PTH118 - faster
