"""The cache directory. It holds only files that can be rebuilt, named after their inputs."""

import os
import shutil
from pathlib import Path

from pytest_kcontroller.runtime.atomic_files import write_atomically

CACHE_VARIABLE = "KCONTROLLER_CACHE"
"""Overrides the cache directory. An empty value disables caching."""


def cache_directory() -> Path | None:
    """Returns $KCONTROLLER_CACHE, or `pytest-kcontroller` in the user's cache (XDG_CACHE_HOME, ~/.cache).

    Returns None if caching is disabled or there is no home directory. The directory may not exist yet.
    """
    if (override := os.environ.get(CACHE_VARIABLE)) is not None:
        return Path(override).absolute() if override else None
    try:
        base = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    except RuntimeError:  # no home directory
        return None
    return base.absolute() / "pytest-kcontroller"


def copy_atomically(source: Path, target: Path) -> None:
    """Copies a file atomically, so concurrent writers are safe. Raises OSError."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with source.open("rb") as original, write_atomically(target, mode=0o600, concurrent=True) as copy:
        shutil.copyfileobj(original, copy)
