"""Installs a user's project for a test."""

import subprocess
import sys
from pathlib import Path


def install(project: Path, site: Path) -> None:
    """Installs a project into `site`, which the caller puts on PYTHONPATH, and not into the tests' environment."""
    subprocess.run(
        [sys.executable, "-m", "pip", "install", "-q", "--no-index", "--no-build-isolation", "--target", site, project],
        check=True,
    )
