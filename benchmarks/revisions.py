"""Runs the current benchmark scripts against older revisions of the repository."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]


def commit_of(revision: str) -> str:
    """The commit of a release in the table of docs/3-reference/compatibility.md.

    Any other revision is returned unchanged.
    """
    found = re.search(
        rf"(?m)^\| {re.escape(revision)} \| `(\w+)`", (ROOT / "docs/3-reference/compatibility.md").read_text()
    )
    return found[1] if found else revision


@contextmanager
def worktree(revision: str) -> Iterator[Path]:
    """Yields a temporary checkout of the revision, which may be the number of a release."""
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory) / "tree"
        git = ["git", "-C", str(ROOT), "worktree"]
        subprocess.run([*git, "add", "--quiet", "--detach", str(tree), commit_of(revision)], check=True)
        try:
            yield tree
        finally:
            subprocess.run([*git, "remove", "--force", str(tree)], check=True)


def environment_of(tree: Path) -> dict[str, str]:
    """The environment in which Python imports the packages of `tree`."""
    paths = [str(tree), *(str(tree / name) for name in ("plugins", "chaos", "reports"))]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(paths)}


def measured_in(tree: Path, script: str, *arguments: str) -> Any:
    """Runs `script --json` with the packages of `tree`, and returns its parsed output."""
    command = [sys.executable, script, "--json", *arguments]
    return json.loads(subprocess.run(command, env=environment_of(tree), check=True, stdout=subprocess.PIPE).stdout)
