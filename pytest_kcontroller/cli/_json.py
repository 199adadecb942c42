"""`--json`: stdout has the JSON and nothing else, whatever plugins print when they are imported or asked."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, redirect_stdout, suppress
from contextvars import ContextVar
from typing import Any, TextIO

_stdout: ContextVar[TextIO | None] = ContextVar("_stdout", default=None)


@contextmanager
def only_json(*, for_good: bool) -> Iterator[None]:
    """What is printed meanwhile goes to stderr, but for `print_json`. `for_good`: the command is the process, so that holds
    also for its children, for code in C, and for what threads and buffers have to say afterwards."""
    with _set_apart() if for_good else nullcontext(sys.stdout) as own, redirect_stdout(sys.stderr):
        token = _stdout.set(own)
        try:
            yield
        finally:
            _stdout.reset(token)


@contextmanager
def _set_apart() -> Iterator[TextIO]:
    """The stdout of this process, by a number that nobody else knows."""
    own = os.fdopen(os.dup(sys.stdout.fileno()), "w", encoding="utf-8")
    try:
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
        yield own
        own.flush()
    finally:
        with suppress(OSError):  # something else has failed before, and that is told
            own.close()


def stdout() -> TextIO:
    """The command's own, also where what is printed goes to stderr."""
    return _stdout.get() or sys.stdout


def print_json(value: Any) -> None:
    print(json.dumps(value, indent=2), file=stdout())


def print_json_line(value: Any) -> None:
    """One of many: a line that a reader gets at once."""
    print(json.dumps(value), file=stdout(), flush=True)
