"""Chooses the files of the user's project that the runner's container gets."""

import hashlib
import os
import re
import tarfile
from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path

from pytest_kcontroller.cli.container.lifetime import Upload
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import peek_text

STATE = ".kcontroller-runner"
"""The project's folder for pytest's temporary directories, which have the logs of failed tests."""
CACHES = (".pytest_cache", ".hypothesis", ".ruff_cache", STATE)
"""Folders in which the last writer wins."""
NEVER_COPIED = re.compile(r"\.git|\.tox|\.nox|\.mypy_cache|__pycache__|.*\.egg-info")
OUTPUT_OPTIONS = (
    "-o",
    "--out",
    "--output",
    "--store",
    "--keep",
    "--junitxml",
    "--junit-xml",
    "--basetemp",
    "--log-file",
)
PYTEST_FILES = ("pytest.ini", ".pytest.ini", "pytest.toml", ".pytest.toml")
SHARED_FILES = ("pyproject.toml", "tox.ini", "setup.cfg")
PYTEST_SECTION = re.compile(r"\[(tool[.:])?pytest[].]")

Digests = dict[Path, bytes]
"""Maps a path in the project to the SHA-256 of its content."""


class Project:
    def __init__(self, root: Path, command: Sequence[str], excluded: Sequence[str] = ()) -> None:
        """Raises UsageError if `root` is no project, or if the command's results would be outside it."""
        if str(root) in ("/", "/tmp", os.environ.get("HOME")):
            hint = "change to your project's directory"
            raise UsageError("the runner would copy all of this directory", where=str(root), hint=hint)
        _check_has_settings(root)
        _check_outputs(root, command)
        self.root = root
        self._excluded = [os.path.relpath(root / pattern, root) for pattern in excluded]
        self.left_out: Collection[Path] = ()
        """The paths that a remote engine does not get."""

    @property
    def paths(self) -> list[Path]:
        return [path for path in self._walk(self.root) if path not in self.left_out]

    def add_to(self, upload: Upload, target: Path) -> Digests:
        """Adds the project as `target`, a relative path. Raises UsageError."""
        for parent in reversed(target.parents[:-1]):  # read-only, so that no result is lost there
            upload.add_directory(parent, 0o1777 if parent.name == "tmp" else 0o555)
        upload.add_directory(target)
        upload.add_directory(target / STATE)
        sent = {}
        for path in self.paths:
            name = path.relative_to(self.root)
            if path.is_symlink():
                upload.add(target / name, type=tarfile.SYMTYPE, linkname=self._link_target(path))
            elif path.is_dir():
                upload.add_directory(target / name)
            elif path.is_file():
                content = path.read_bytes()
                status = path.stat()
                upload.add(target / name, content, mode=status.st_mode & 0o777, mtime=int(status.st_mtime))
                sent[name] = hashlib.sha256(content).digest()
        return sent

    def _walk(self, folder: Path) -> Iterator[Path]:
        for path in sorted(folder.iterdir()):
            if any(fnmatchcase(str(path.relative_to(self.root)), pattern) for pattern in self._excluded):
                continue
            if NEVER_COPIED.fullmatch(path.name) or (path / "pyvenv.cfg").exists() or (path / "conda-meta").exists():
                continue
            yield path
            if path.is_dir() and not path.is_symlink():
                yield from self._walk(path)

    def _link_target(self, link: Path) -> str:
        target = Path(os.path.realpath(link))
        if not target.is_relative_to(self.root):
            hint = "replace it with a copy, or omit it with --exclude"
            raise UsageError("the link leads out of the project", where=str(link), hint=hint)
        return os.path.relpath(target, link.parent)


def _check_has_settings(root: Path) -> None:
    """Without its settings or a conftest.py, a failing test could pass."""
    if _configures_pytest(root):
        return
    for parent in root.parents:
        if _configures_pytest(parent) or (parent / "conftest.py").exists():
            hint = "start the runner there, or create an empty pytest.ini here"
            raise UsageError("the runner would not copy pytest's settings", where=str(parent), hint=hint)


def _configures_pytest(folder: Path) -> bool:
    if any((folder / name).exists() for name in PYTEST_FILES):
        return True
    files = [folder / name for name in SHARED_FILES]
    return any(file.is_file() and PYTEST_SECTION.search(peek_text(file)) for file in files)


def _check_outputs(root: Path, command: Sequence[str]) -> None:
    words = [part for word in command for part in word.split("=", 1)]
    for option, value in pairwise(words):
        if option in OUTPUT_OPTIONS and not Path(os.path.normpath(root / value)).is_relative_to(root):
            hint = f"name a path in {root}, the only directory that the runner copies"
            raise UsageError(f"{value} would be lost with the container", where=option, hint=hint)
