"""Result lines, colours and the progress line of the commands that take long."""

import os
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TextIO

from pytest_kcontroller.cli.output.streams import tolerant
from pytest_kcontroller.runtime.debugger import is_stopped_in_debugger

CLEAR_LINE = "\r\x1b[K"
TERMINAL_INTERVAL_S = 1.0
LOG_INTERVAL_S = 10.0
_COLOURS = {"held": "32", "violated": "1;31", "environment": "33", "unknown": "33"}
"""Verdict -> ECMA-48 SGR parameters."""


class Screen:
    """Prints lines to a stream. On a terminal, the last line shows progress and is redrawn in place."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = tolerant(stream)
        self._is_terminal = stream.isatty() and os.environ.get("TERM") != "dumb"
        self._clear = CLEAR_LINE if self._is_terminal else ""
        self._lock = threading.Lock()

    def print(self, line: str, details: Iterable[str] = ()) -> None:
        """Prints a line, and `details` indented below it."""
        indented = [part for detail in details for part in detail.split("\n")]
        self._write("\n    ".join([line, *indented]) + "\n")

    def coloured(self, text: str, verdict: str) -> str:
        """Returns `text` in the verdict's colour on a terminal, unless NO_COLOR (no-color.org) is set."""
        return (
            f"\x1b[{_COLOURS[verdict]}m{text}\x1b[0m" if self._is_terminal and not os.environ.get("NO_COLOR") else text
        )

    @contextmanager
    def progress(self, describe: Callable[[], str], *, in_logs: bool = False, after_s: float = 0) -> Iterator[None]:
        """Shows `describe()` every second on a terminal, after `after_s`. `in_logs` prints it elsewhere too, less often."""
        done = threading.Event()

        def refresh() -> None:
            done.wait(after_s)
            while not done.wait(TERMINAL_INTERVAL_S if self._is_terminal else LOG_INTERVAL_S):
                if not is_stopped_in_debugger():
                    self._write(describe() + ("" if self._is_terminal else "\n"))

        if not (self._is_terminal or in_logs):
            yield
            return
        if self._is_terminal and not after_s:
            self._write(describe())
        thread = threading.Thread(target=refresh, name="progress", daemon=True)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            self._write("")

    def _write(self, text: str) -> None:
        with self._lock:
            self._stream.write(self._clear + text)


def duration(seconds: float) -> str:
    """Formats a duration as `48 s` or `9 min`."""
    return f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
