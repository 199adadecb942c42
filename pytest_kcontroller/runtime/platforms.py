"""Operating system checks. Each runs before the code that needs the system is imported, so the user gets one clear error."""

from __future__ import annotations

import os
import sys

from pytest_kcontroller.errors import UsageError

_NAMES = {"darwin": "macOS", "win32": "Windows"}


def require_linux(feature: str, *, instead: str) -> None:
    """Raises UsageError unless this is Linux. `instead` suggests an alternative that works on other systems."""
    require_posix()
    if not sys.platform.startswith("linux"):
        what = f"{feature} needs Linux, and this is {_NAMES.get(sys.platform, sys.platform)}"
        raise UsageError(what, hint=f"{instead}, or run in a Linux container or virtual machine")


def require_posix() -> None:
    """Raises UsageError on Windows, which lacks the signals and file locks that every fixture and command uses."""
    if _NAMES.get(sys.platform) == "Windows":
        raise UsageError(
            "pytest-kcontroller needs Linux, and this is Windows", hint="run it in WSL 2 or in a Linux container"
        )


def usable_cpus() -> int:
    """Returns the number of CPUs that this process may use, or of all CPUs if the system has no affinity masks."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
