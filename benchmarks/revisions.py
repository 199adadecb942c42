"""Runs the current benchmark scripts against older revisions of the repository."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

ROOT = Path(__file__).parents[1]
RELEASES = {
    "0.1.0": "824345e",
    "0.2.0": "10768fa",
    "0.3.0": "7e1b4917",
    "0.4.0": "8246fa7b",
    "0.5.0": "4b555234",
    "0.6.0": "f1a90a74",
    "0.7.0": "b18b24e0",
    "0.8.0": "7470fca0",
    "0.9.0": "0a9c5e6a",
    "1.0.0": "a211bfde",
    "1.1.0": "26776c91",
    "1.1.1": "dd0d9420",
    "1.2.0": "58914a6b",
    "1.2.1": "0e6769cf",
    "1.3.0": "a37f35be",
    "2.0.0": "8e899139",
    "2.1.0": "fa783c83",
}
"""The commit of each release. The commits up to 0.3.0 all report the version 0.1.0."""


def commit_of(revision: str) -> str:
    """The commit of a release. Any other revision is returned unchanged."""
    return RELEASES.get(revision, revision)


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
