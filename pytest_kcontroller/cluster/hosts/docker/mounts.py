"""Decides what a node mounts. A named path is mounted at its own path, and a file in the project with its directory."""

import os
from collections.abc import Iterator, Sequence
from enum import StrEnum
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker.contents import INSTALL_DIR
from pytest_kcontroller.plugin.importing import current_directory, root


class Mode(StrEnum):
    READ_ONLY = "read-only"
    WRITABLE = "writable"
    COPY = "a writable copy"


class Mounts(dict[Path, Mode]):
    """The bind mounts of a node, by their path here and in the node."""

    def around(self, path: Path) -> Path | None:
        """Returns the innermost mount that contains the path."""
        return next((mount for mount in (path, *path.parents) if mount in self), None)

    def mode_at(self, path: Path) -> Mode | None:
        mount = self.around(path)
        return None if mount is None else self[mount]

    def shows(self, path: Path) -> bool:
        """Whether a node finds the original at this path. A symbolic link must not lead out of the mounts."""
        mount = self.around(path)
        if mount is None or self[mount] is Mode.COPY:
            return False
        real = path.resolve()
        return real.is_relative_to(mount.resolve()) or self.around(real) is not None

    def add(self, path: Path, mode: Mode) -> None:
        """Mounts the path, unless a node already has that access to it."""
        if not self.shows(path) or self.mode_at(path) not in (mode, Mode.WRITABLE):
            self[path] = mode

    def with_mode(self, mode: Mode) -> list[Path]:
        return [path for path in self if self[path] is mode]


def is_in_project(path: Path) -> bool:
    """Whether the path is in pytest's rootdir or the working directory. The home directory and `/` are no project."""
    excluded = {Path("/"), Path("~").expanduser().resolve()}
    projects = {root().resolve(), current_directory()} - excluded
    real = path.resolve()
    hides_image = real == Path(INSTALL_DIR).parent
    return real not in excluded and not hides_image and is_within(real, list(projects))


def link_targets(directory: Path, *, may_leave_project: bool) -> Iterator[Path]:
    """Yields the files to which the symbolic links in a directory lead. A target may be another link.

    No link leads out of the project to a program, which could replace the image's Python.
    """
    for link in sorted(filter(os.path.islink, directory.rglob("*"))):
        is_readable = os.access(link, os.R_OK) and link.is_file()
        if not is_readable or not (target := follow(link)).is_file():
            continue
        is_data = not os.access(link, os.X_OK)
        if is_in_project(link) or (may_leave_project and is_data):
            yield target


def follow(link: Path) -> Path:
    """Returns the path that a symbolic link contains, as an absolute path."""
    return Path(os.path.normpath(link.parent / link.readlink()))


def is_within(path: Path, directories: Sequence[Path]) -> bool:
    return any(map(path.is_relative_to, directories))
