"""Queries that tell a missing path from an inaccessible one.

`Path.exists` and `Path.is_dir` return False for both. These functions raise OSError for the second.
"""

import errno
import stat
from pathlib import Path

_MISSING = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL)  # Windows gives EINVAL for a forbidden name


def exists(path: Path) -> bool:
    return _read_mode(path) is not None


def is_dir(path: Path) -> bool:
    mode = _read_mode(path)
    return mode is not None and stat.S_ISDIR(mode)


def _read_mode(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except OSError as error:
        if error.errno in _MISSING:
            return None
        raise
    except ValueError:  # the name has a NUL character
        return None
