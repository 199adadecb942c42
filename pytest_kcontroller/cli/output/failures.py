"""Reports problems on stderr: ignored arguments, and the exception that stopped a command, with its exit status."""

import os
import sys
import traceback
from contextlib import suppress

from pytest_kcontroller.cli.output.streams import discard_output
from pytest_kcontroller.errors import EnvironmentFailure, ExitCode, KControllerError, UsageError, write_failure
from pytest_kcontroller.utils.text import printable_lines, safe_repr

OUTPUT_ERRORS = (OSError, UsageError, EnvironmentFailure)
"""What writing a file or a run directory can raise. A command that has its result prints these and carries on."""


def exit_status_of(error: BaseException) -> int:
    """Returns the exit status of a command that raised `error`."""
    match write_failure(error) or error:
        case KControllerError() as known:
            return known.exit_status
        case KeyboardInterrupt():
            return ExitCode.INTERRUPTED
        case BrokenPipeError():
            return ExitCode.BROKEN_PIPE
        case SystemExit():
            return ExitCode.USAGE
        case _:
            return ExitCode.INTERNAL


def print_error(error: BaseException) -> None:
    """Prints why the command stopped."""
    match write_failure(error) or error:
        case KControllerError() as known:
            _print(printable_lines(str(known)))
        case KeyboardInterrupt():
            _print("interrupted")
        case BrokenPipeError():
            pass  # the reader closed the pipe, as `head` does
        case PermissionError(filename=str(path), strerror=reason):
            _print(printable_lines(f"{path}: {reason}\n  -> correct its permissions, or use another directory"))
        case _:
            if os.environ.get("KCONTROLLER_DEBUG") == "1":
                traceback.print_exception(error)
            hint = "please report this bug, with the output of the same command under KCONTROLLER_DEBUG=1"
            _print(f"internal error: {type(error).__name__}: {safe_repr(error, str)}\n  -> {hint}")
    try:
        sys.stdout.flush()
    except OSError:
        discard_output(sys.stdout)


def print_note(text: str) -> None:
    """Prints a problem that does not stop the command."""
    _print(printable_lines(f"note: {text}"))


def note_override(
    option: str, dropped: object, value: object, problem: str = "is given twice, with different values"
) -> None:
    """Prints that a repeated option has lost its earlier value."""
    print_note(f"{option}: {problem}; using '{value}' instead of '{dropped}'")


def _print(text: str) -> None:
    with suppress(OSError):  # a closed stderr must not change the exit status
        print(f"kcontroller: {text}", file=sys.stderr)
