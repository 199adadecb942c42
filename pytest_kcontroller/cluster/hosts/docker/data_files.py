"""Keeps the project's data files out of the node image, which outlasts the run and which any user can read.

Nodes mount a copy of each package that has such files. The original may be out of the engine's reach, as in the
runner's image, and its links may lead out of the mount.
"""

import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker.contents import Files
from pytest_kcontroller.cluster.hosts.docker.layout import Layout
from pytest_kcontroller.cluster.hosts.docker.mounts import Mode
from pytest_kcontroller.cluster.hosts.local import short_temp_dir
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.supervision.directories import new_directory

_idle: dict[int, list[Path]] = {}
"""The copies that no cluster uses, by process id, so that a fork takes none of its parent's."""


def take_copy() -> Path:
    """Returns the copy of a stopped cluster, or else an empty directory. It is removed when this process exits."""
    with suppress(LookupError):
        copy = _idle[os.getpid()].pop()
        if copy.is_dir():
            return copy
    return new_directory(short_temp_dir())


def release_copy(copy: Path) -> None:
    _idle.setdefault(os.getpid(), []).append(copy)


def refresh_copy(copy: Path, layout: Layout, directories: Sequence[Path]) -> dict[str, str]:
    """Updates `copy`, and maps its parts to their paths in a node, which also uses `directories`."""
    packages = layout.mounts.with_mode(Mode.COPY)
    prefixes = tuple(f"{package}/" for package in packages)
    files = {f"{copy}{name}": path for name, path in layout.files.items() if f"{name}/".startswith(prefixes)}
    links = {Path(f"{copy}{name}"): target for name, target in layout.links.items() if name.startswith(prefixes)}
    mount_parents = {mount.parent for mount in layout.mounts if str(mount).startswith(prefixes)}
    try:
        _remove_outdated(copy, files)
        for directory in (*directories, *mount_parents):  # the engine would create them as root
            Path(f"{copy}{directory}").mkdir(parents=True, exist_ok=True)
        for name, source in files.items():
            _copy_if_missing(source, Path(name))
        for link, target in links.items():
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(target)
    except OSError as error:
        hint = "make the file readable, or free space in the temporary directory"
        raise EnvironmentFailure(f"cannot copy the project's files for the nodes: {error}", hint=hint) from None
    return {f"{copy}{package}": str(package) for package in packages}


def _remove_outdated(directory: Path, files: Files) -> None:
    """Leaves only unchanged copies of `files`, and so also removes what earlier nodes wrote."""
    for entry in directory.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            _remove_outdated(entry, files)
            with suppress(OSError):  # not empty
                entry.rmdir()
        elif str(entry) not in files or not _is_current(entry, files[str(entry)]):
            entry.unlink()


def _is_current(copy: Path, source: Path) -> bool:
    try:
        original = source.stat()
    except FileNotFoundError:
        return False
    copied = copy.lstat()
    return (
        copied.st_size == original.st_size
        and copied.st_mode == original.st_mode
        and copied.st_mtime_ns == original.st_mtime_ns
        and copied.st_ctime_ns >= original.st_ctime_ns  # an edit may restore the modification time
    )


def _copy_if_missing(source: Path, target: Path) -> None:
    if not target.exists():
        target.parent.mkdir(parents=True, exist_ok=True)
        with suppress(FileNotFoundError):  # such as a rotated log
            shutil.copy2(source, target)
