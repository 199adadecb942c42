"""Appends to the summary page of a job in GitHub Actions."""

import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from pytest_kcontroller.errors import KControllerError, write_failure
from pytest_kcontroller.infra.markdown import escape
from pytest_kcontroller.utils.text import safe_repr

STEP_SUMMARY = "GITHUB_STEP_SUMMARY"


def append_lines(lines: Sequence[str]) -> None:
    """Appends lines of Markdown, or prints why it cannot. Does nothing outside GitHub Actions."""
    if not (path := os.environ.get(STEP_SUMMARY)):
        return
    try:
        with Path(path).open("a", encoding="utf-8") as file:
            file.write("\n".join(lines) + "\n\n")
    except OSError as error:
        print(f"kcontroller: {STEP_SUMMARY}: {path}: cannot be written ({error.strerror})", file=sys.stderr)


def append_failure(command: str, why: str) -> None:
    """Appends a reason for the command's failure that no run's verdict shows."""
    append_lines([f"**kcontroller {command} failed:** {escape(why)}"])


@contextmanager
def appending_errors(command: str) -> Iterator[None]:
    """Appends the error that stops the command, and raises it again."""
    try:
        yield
    except Exception as error:
        cause = write_failure(error) or error
        append_failure(command, str(cause) if isinstance(cause, KControllerError) else safe_repr(cause))
        raise
