"""Chooses the files of the user's project that the runner's container gets."""

from __future__ import annotations

import hashlib
import os
import re
import tarfile
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Any

from pytest_kcontroller.cli.container.lifetime import Upload
from pytest_kcontroller.cli.container.requirements import read_text
from pytest_kcontroller.errors import UsageError

STATE = ".kcontroller-runner"
"""The project's folder for pytest's temporary directories, which have the logs of failed tests."""
NEVER_COPIED = re.compile(r"\.git|\.tox|\.nox|\.mypy_cache|__pycache__|.*\.egg-info")
OUTPUT_OPTIONS = ("-o", "--out", "--output", "--store", "--junitxml", "--junit-xml", "--basetemp")

Digests = dict[Path, bytes]
"""Maps a path in the project to the SHA-256 of its content."""


class Project:
    def __init__(self, root: Path, command: Sequence[str]) -> None:
        """Raises UsageError if `root` is no project, or if the command's results would be outside it."""
        if str(root) in ("/", "/tmp", os.environ.get("HOME")):
            hint = "change to your project's directory"
            raise UsageError("the runner would copy all of this directory", where=str(root), hint=hint)
        self.root = root
        self._results = [STATE, "runs", "report"]
        words = [part for word in command for part in word.split("=", 1)]
        for option, value in pairwise(words):
            if option in OUTPUT_OPTIONS:
                path = Path(os.path.normpath(root / value))
                if not path.is_relative_to(root):
                    hint = f"name a path in {root}, the only directory that the runner copies"
                    raise UsageError(f"{value} would be lost with the container", where=option, hint=hint)
                self._results.append(str(path.relative_to(root)))

    def add_to(self, upload: Upload, target: Path) -> Digests:
        """Adds the project as `target`, a relative path. Raises UsageError."""
        for parent in reversed(target.parents[:-1]):  # read-only, so that no result is lost there
            upload.add_directory(parent, 0o1777 if parent.name == "tmp" else 0o555)
        upload.add_directory(target)
        upload.add_directory(target / STATE)
        sent = {}
        for path in self._walk(self.root, self._ignored()):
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

    def _ignored(self) -> Any:
        """Earlier results are never ignored: the command reads or replaces them."""
        from docker.utils.build import PatternMatcher

        file = self.root / ".dockerignore"
        lines = read_text(file).splitlines() if file.exists() else []
        patterns = [line.strip() for line in lines if not line.startswith("#")]
        return PatternMatcher(patterns + [f"!{path}" for path in self._results])

    def _walk(self, folder: Path, ignored: Any) -> Iterator[Path]:
        exceptions = [pattern.cleaned_pattern for pattern in ignored.patterns if pattern.exclusion]
        for path in sorted(folder.iterdir()):
            name = str(path.relative_to(self.root))
            if ignored.matches(name) and not any(exception.startswith(f"{name}/") for exception in exceptions):
                continue
            if NEVER_COPIED.fullmatch(path.name) or (path / "pyvenv.cfg").exists() or (path / "conda-meta").exists():
                continue
            yield path
            if path.is_dir() and not path.is_symlink():
                yield from self._walk(path, ignored)

    def _link_target(self, link: Path) -> str:
        target = Path(os.path.realpath(link))
        if not target.is_relative_to(self.root):
            hint = "replace it with a copy, or list it in .dockerignore"
            raise UsageError("the link leads out of the project", where=str(link), hint=hint)
        return os.path.relpath(target, link.parent)
