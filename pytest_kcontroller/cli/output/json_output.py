"""`--json`: reserves stdout for the JSON, whatever plugins print."""

import json
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, redirect_stdout, suppress
from contextvars import ContextVar
from typing import Any, TextIO

from pytest_kcontroller.cli.output.failures import exit_status_of
from pytest_kcontroller.cli.output.streams import tolerant

_stdout: ContextVar[TextIO | None] = ContextVar("_stdout", default=None)


@contextmanager
def only_json(*, permanently: bool) -> Iterator[None]:
    """Sends everything except `print_json` to stderr.

    `permanently` redirects the file descriptor too, which covers child processes, C code and output after the block.
    """
    with _private_stdout() if permanently else nullcontext(sys.stdout) as stream, redirect_stdout(sys.stderr):
        token = _stdout.set(stream)
        try:
            yield
        finally:
            _stdout.reset(token)


@contextmanager
def _private_stdout() -> Iterator[TextIO]:
    stream = os.fdopen(os.dup(sys.stdout.fileno()), "w", encoding="utf-8")
    try:
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
        yield stream
        stream.flush()
    finally:
        with suppress(OSError):  # an earlier error is already propagating
            stream.close()


def stdout() -> TextIO:
    """Returns the real stdout, even inside `only_json`."""
    return _stdout.get() or sys.stdout


@contextmanager
def tolerant_stdout() -> Iterator[None]:
    """Keeps text or JSON that cannot be printed from changing the exit status."""
    token = _stdout.set(tolerant(stdout()))
    try:
        with redirect_stdout(tolerant(sys.stdout)):
            yield
    finally:
        _stdout.reset(token)


def print_json(value: Any) -> None:
    print(json.dumps(value, indent=2), file=stdout())


def print_json_line(value: Any) -> None:
    print(json.dumps(value), file=stdout(), flush=True)


def run_documented(command: str, enabled: bool, work: Callable[[], int], fields: Callable[[], dict[str, Any]]) -> int:
    """Returns the exit status of `work`. If `enabled`, prints the command's JSON document, even when `work` raises.

    Output that cannot be written does not change the status.
    """

    def print_document(status: int) -> None:
        if enabled:
            document = {"schema": 1, "command": command, "status": status, **fields()}
            tolerant(stdout()).write(json.dumps(document, indent=2) + "\n")

    try:
        with tolerant_stdout():
            status = work()
    except BaseException as error:
        print_document(exit_status_of(error))
        raise
    print_document(status)
    return status
