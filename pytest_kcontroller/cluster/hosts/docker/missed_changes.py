"""Notices the changes to named paths that running nodes cannot see."""

import os
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.layout import Layout
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode, is_in_project
from pytest_kcontroller.plugin.importing import outermost

_Version = tuple[int, ...] | None
"""What tells the states of a file apart. None: the file does not exist."""


class MissedChanges:
    """Compares the named paths with their state at this object's creation."""

    def __init__(self, layout: Layout) -> None:
        self._mounts = mounts = layout.mounts
        self._packages = [package for package in contents.named_packages() if not mounts.shows(package)]
        self._copied = self._read_packages()
        originals = [path for path in mounts if mounts[path] is not Mode.COPY]
        pinned = [path for path in originals if path.is_symlink() or not mounts.shows(path.parent)]
        self._pinned = {path: _state(path) for path in pinned}
        """A mount keeps its file or directory when another one takes that name."""
        self._targets = {path: path.resolve() for path in contents.named_paths() if str(path) in layout.links}

    def _read_packages(self) -> dict[Path, _Version]:
        files = [file for package in self._packages for file in contents.files_in(package)]
        return {file: _version(file) for file in files if not self._mounts.shows(file)}

    def notes(self) -> list[str]:
        """Returns a note on the first changed file of a copy, and one on the first replaced path."""
        notes = []
        copied = self._read_packages()
        changed = sorted(file for file in copied | self._copied if copied.get(file) != self._copied.get(file))
        if changed:
            file = changed[0]
            package = next(package for package in self._packages if file.is_relative_to(package))
            remedy = file if _mount_would_show(file, self._copied.get(file)) else package.parent
            reason = f"they have a copy of the package {package.name}"
            notes.append(_note(f"{file} changed while the cluster ran, and", reason, remedy))
        replaced = [path for path, before in self._pinned.items() if _was_replaced(path, before)]
        replaced += [path for path, target in self._targets.items() if path.resolve() != target]
        touched = [path for path, before in self._pinned.items() if _was_touched(path, before)]
        if replaced:
            notes.append(_mount_note(replaced[0], "was renamed or replaced while the cluster ran, and"))
        elif touched:
            change = "got a new change time while the cluster ran. If it was moved aside and back,"
            notes.append(_mount_note(touched[0], change))
        return notes


def _note(change: str, reason: str, remedy: Path) -> str:
    return f"{change} the nodes missed it: {reason}; name {remedy} in the node requirements"


def _mount_note(path: Path, change: str) -> str:
    remedy = outermost(path).parent  # a named package would be a copy
    return _note(f"{path} {change}", "a running node keeps what it has mounted", remedy)


def _mount_would_show(file: Path, before: _Version) -> bool:
    """Whether naming the file shows its change. Outside the project, only an edit in place is seen."""
    now = _version(file)
    if before is None or now is None:
        return False
    return before[0] == now[0] or is_in_project(file.parent)


def _was_replaced(path: Path, before: os.stat_result | None) -> bool:
    """Whether the path leads to another file, or has appeared or disappeared."""
    now = _state(path)
    if before is None or now is None:
        return before != now
    return now.st_ino != before.st_ino


def _was_touched(path: Path, before: os.stat_result | None) -> bool:
    """Whether the times are those of a file that was moved aside and back. A `chmod` can leave the same times."""
    now = _state(path)
    if before is None or now is None:
        return False
    has_new_metadata = now.st_ctime_ns not in (before.st_ctime_ns, now.st_mtime_ns)  # a write sets both times
    return has_new_metadata and path.parent.stat().st_mtime_ns > before.st_ctime_ns


def _version(file: Path) -> _Version:
    state = _state(file)
    return None if state is None else (state.st_ino, state.st_size, state.st_mtime_ns, state.st_ctime_ns)


def _state(path: Path) -> os.stat_result | None:
    try:
        return path.stat()
    except OSError:
        return None
