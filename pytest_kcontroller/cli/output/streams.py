"""Keeps closed, broken or ASCII-only standard streams from failing a command, and CI from obeying their text."""

import io
import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, TextIO, cast

from pytest_kcontroller.runtime.platforms import WINDOWS
from pytest_kcontroller.utils.text import escape_ci_commands


def prepare_streams() -> None:
    """Opens the null device for closed streams (`<&-`, `>&-`, `2>&-`), and escapes characters that cannot be encoded.

    Otherwise the next opened file would take the closed descriptor, and child processes would start without that stream.
    On Windows, redirected output becomes UTF-8, like every file that a command writes.
    """
    for descriptor in (0, 1, 2):
        try:
            os.fstat(descriptor)
        except OSError:
            os.set_inheritable(os.open(os.devnull, os.O_RDWR), True)  # gets the lowest free descriptor: this one
    for name in ("stdin", "stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open("r+", encoding="utf-8"))  # noqa: SIM115 - open until exit
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            in_code_page = WINDOWS and not stream.isatty() and not os.environ.get("PYTHONIOENCODING")
            stream.reconfigure(encoding="utf-8" if in_code_page else None, errors="backslashreplace")


def discard_output(stream: TextIO) -> None:
    """Redirects a broken or full stream to the null device, so that flushing it at exit cannot fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())


class TolerantStream:
    """Wraps the stream of a command whose exit status is its result. After a failed write, it discards the output."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def write(self, text: str) -> int:
        try:
            self._stream.write(text)
            self._stream.flush()
        except OSError as error:
            discard_output(self._stream)
            if not isinstance(error, BrokenPipeError):  # the reader closed the pipe, as `head` does
                with suppress(OSError):
                    print(f"kcontroller: standard output could not be written: {error.strerror}", file=sys.stderr)
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def tolerant(stream: TextIO) -> TextIO:
    """Returns a view of `stream` whose writes never raise OSError."""
    return cast(TextIO, TolerantStream(stream))


class _EscapingStream:
    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._line_start = ""
        """The first two characters of the unfinished line that are not blank. A prefix can span two writes."""

    def write(self, text: str) -> int:
        context = self._line_start if self._line_start in ("", ":") else "x"
        escaped = escape_ci_commands(context + text)[len(context) :]
        self._stream.write(escaped)
        lines = (self._line_start + escaped).replace("\r", "\n")
        self._line_start = lines.rpartition("\n")[2].lstrip()[:2]
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def without_ci_commands(stream: TextIO) -> TextIO:
    """Returns a view of `stream` on which no text is a command for a CI service, whoever prints it."""
    return cast(TextIO, _EscapingStream(stream))
