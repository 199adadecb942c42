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
def only_json() -> Iterator[None]:
    """What is printed meanwhile goes to stderr, but for `print_json`."""
    with _set_apart() if sys.stdout is sys.__stdout__ else nullcontext(sys.stdout) as own, redirect_stdout(sys.stderr):
        token = _stdout.set(own)
        try:
            yield
        finally:
            _stdout.reset(token)


@contextmanager
def _set_apart() -> Iterator[TextIO]:
    """The stdout of this process by another number: its children, and code in C, know nothing of `sys.stdout`."""
    number = sys.stdout.fileno()
    sys.stdout.flush()
    own = os.fdopen(os.dup(number), "w", encoding="utf-8")
    try:
        os.dup2(sys.stderr.fileno(), number)
        yield own
        own.flush()
    finally:
        os.dup2(own.fileno(), number)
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
