"""Standard streams that are closed, or that lost their reader: output is dropped, and nothing else fails."""

from __future__ import annotations

import os
import sys
from pathlib import Path
from typing import TextIO


def open_closed() -> None:
    """Opens the null device for each stream that was closed (`<&-`, `>&-`, `2>&-`). Otherwise the next opened file would
    take the stream's descriptor, and child processes would start without that stream."""
    for descriptor in (0, 1, 2):
        try:
            os.fstat(descriptor)
        except OSError:
            os.set_inheritable(os.open(os.devnull, os.O_RDWR), True)  # gets the lowest free descriptor: this one
    for name in ("stdin", "stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open("r+", encoding="utf-8"))  # noqa: SIM115 - open as long as the process


def leave(stream: TextIO) -> None:
    """Who read it has left, or it is full: not even what is in its buffer may fail at the end of the process."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
