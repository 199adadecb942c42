"""Notices the changes to named paths that running nodes cannot see."""

from __future__ import annotations

from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker import contents
from pytest_kcontroller.cluster.hosts.docker.layout import Layout
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode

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
        self._inodes = {path: _inode(path) for path in pinned}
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
            remedy = file if file in self._copied else package.parent
            notes.append(_note(f"{file} changed", f"they have a copy of the package {package.name}", remedy))
        replaced = [path for path, inode in self._inodes.items() if _inode(path) != inode]
        replaced += [path for path, target in self._targets.items() if path.resolve() != target]
        if replaced:
            path = replaced[0]
            notes.append(_note(f"{path} was replaced", "a running node keeps what it has mounted", path.parent))
        return notes


def _note(change: str, reason: str, remedy: Path) -> str:
    return f"{change} while the cluster ran, and the nodes missed it: {reason}; name {remedy} in the node requirements"


def _version(file: Path) -> _Version:
    try:
        state = file.stat()
    except OSError:
        return None
    return state.st_ino, state.st_size, state.st_mtime_ns


def _inode(path: Path) -> int | None:
    return path.stat().st_ino if path.exists() else None
