"""ruff skips the files that git ignores and some folder names, so a tracked file could escape `make lint`."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.tools.git import git

ROOT = Path(__file__).parents[2].resolve()


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="this is not a git checkout")
def test_ruff_sees_every_tracked_file():
    tracked = {ROOT / name for name in git("-C", ROOT, "ls-files", "*.py", "*.pyi").splitlines()}
    listing = subprocess.check_output([sys.executable, "-m", "ruff", "check", "--show-files"], cwd=ROOT, text=True)
    seen = {Path(line) for line in listing.splitlines()}
    assert Path(__file__).resolve() in seen
    assert [file for file in tracked - seen if file.exists()] == []
