"""Fails a directory by replacing it with a file, as Kafka's tests do (TestUtils.causeLogDirFailure).

Any access below the path then gets an error from the kernel. The contents are kept in a sibling directory.
"""

import shutil
from pathlib import Path

from pytest_kcontroller.errors import EnvironmentFailure

ASIDE = ".aside"
TRIES = 100


def _backup_path(path: Path) -> Path:
    return path.with_name(f"{path.name}{ASIDE}")


def has_failed(path: Path) -> bool:
    return _backup_path(path).exists()


def contents(path: Path) -> Path:
    """Returns the directory that holds the contents of `path`, whether or not it has failed."""
    return _backup_path(path) if has_failed(path) else path


def fail(path: Path) -> None:
    path.mkdir(parents=True, exist_ok=True)
    path.rename(_backup_path(path))
    while not path.is_file():
        _clear(path)  # a concurrent writer has recreated the directory
        path.touch()


def repair(path: Path) -> None:
    """Restores a failed directory, and ignores a healthy one. Raises EnvironmentFailure."""
    for remaining in reversed(range(TRIES)):
        if not has_failed(path):
            return
        _clear(path)
        try:
            _backup_path(path).rename(path)
        except OSError as error:  # a concurrent writer has recreated the directory
            if not remaining:
                raise EnvironmentFailure(f"cannot repair the directory: {error.strerror}", where=str(path)) from None


def _clear(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)
