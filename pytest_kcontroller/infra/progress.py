"""Reports the progress of slow preparations on stderr, also while pytest captures it."""

import os
import sys
from collections.abc import Callable
from contextlib import suppress

_uncaptured: list[int] = []
"""Copies of the stderr descriptor, one for each nested pytest run."""


def progress_descriptor() -> int:
    """Returns a new descriptor for where progress goes, to pass to a child whose stderr is captured."""
    try:
        return os.dup(_uncaptured[-1] if _uncaptured else 2)
    except OSError:  # stderr is closed
        return os.open(os.devnull, os.O_WRONLY)


def bypass_capture(descriptor: int = 2) -> Callable[[], None]:
    """Sends progress to `descriptor`, even after that is redirected. Returns the function that reverts this."""
    try:
        _uncaptured.append(os.dup(descriptor))
    except OSError:  # stderr is closed
        return lambda: None
    return lambda: os.close(_uncaptured.pop())


def report_progress(line: str) -> None:
    """Prints a line. A closed stderr is ignored."""
    with suppress(OSError, ValueError):
        if _uncaptured:
            clear = "\r\x1b[K" if os.isatty(_uncaptured[-1]) else ""  # a parent may be showing its own progress
            os.write(_uncaptured[-1], f"{clear}kcontroller: {line}\n".encode(errors="replace"))
        else:
            print(f"kcontroller: {line}", file=sys.stderr, flush=True)
