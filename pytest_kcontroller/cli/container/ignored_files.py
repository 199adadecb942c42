"""Keeps the files that both git and .dockerignore ignore, such as `.env`, from a remote engine."""

import os
import subprocess
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from docker.utils import exclude_paths

from pytest_kcontroller.cli.container.project import CACHES, Project
from pytest_kcontroller.utils.text_files import read_text
from pytest_kcontroller.utils.wording import abridge

_MAX_NAMED = 10


def leave_out_ignored(project: Project, command: Sequence[str], included: Sequence[str]) -> Iterator[str]:
    """Sets `project.left_out`, and yields the notes. A word of `command` or a pattern of `included` keeps a path."""
    root = project.root
    by_git = _ignored_by_git(project)
    by_both = by_git - _build_context(root) if (root / ".dockerignore").is_file() else set()

    words = [part for word in command for part in word.partition("::")[0].split("=", 1)]
    named = by_both & {Path(os.path.normpath(root / word)) for word in words}
    patterns = [os.path.normpath(root / pattern) for pattern in included]
    named |= {path for path in project.paths if any(fnmatchcase(str(path), pattern) for pattern in patterns)}
    wanted = {path for path in by_git if not named.isdisjoint([path, *path.parents])}

    sent = (set(project.paths) - by_both) | wanted
    project.left_out = by_both - sent - {parent for path in sent for parent in path.parents}
    if names := _outermost(root, set(project.left_out)):
        yield f"the remote engine does not get what git and .dockerignore ignore: {names}; send it with --include"
    if names := _outermost(root, by_git - by_both - wanted):
        yield f"the remote engine gets files that git ignores: {names}\n  -> omit them with --exclude"


def _ignored_by_git(project: Project) -> set[Path]:
    git = ["git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"]
    try:
        output = subprocess.run(git, cwd=project.root, capture_output=True, check=False).stdout
    except OSError:
        return set()
    listed = {project.root / name for name in os.fsdecode(output).split("\0") if name}
    return {path for path in project.paths if not listed.isdisjoint([path, *path.parents])}


def _build_context(root: Path) -> set[Path]:
    lines = map(str.strip, read_text(root / ".dockerignore").splitlines())
    patterns = [line for line in lines if line and not line.startswith("#")]
    return {root / name for name in exclude_paths(str(root), patterns)}


def _outermost(root: Path, paths: set[Path]) -> str:
    names = sorted(path.relative_to(root) for path in paths if path.parent not in paths)
    return abridge([str(name) for name in names if name.parts[0] not in CACHES], limit=_MAX_NAMED)
