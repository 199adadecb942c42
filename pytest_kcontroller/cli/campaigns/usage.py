"""Prints what the user named, but no run of a command used."""

from kcontroller_chaos.evaluation.usage import Usage
from pytest_kcontroller.cli.output.screen import Screen
from pytest_kcontroller.cli.output.step_summary import append_failure
from pytest_kcontroller.errors import ExitCode
from pytest_kcontroller.utils.text import printable_lines


def judge_usage(usage: Usage, command: str, screen: Screen) -> ExitCode:
    """Returns the status of a command whose runs all passed. A failed run may have ended before it used anything."""
    for unused in usage.unused():
        if unused.is_accepted:
            screen.print(printable_lines(f"note: {unused.message}"))
    failures = usage.failures()
    for unused in failures:
        screen.print(printable_lines(f"unknown: {unused.message}"))
        append_failure(command, unused.message)
    return ExitCode.UNKNOWN if failures else ExitCode.OK
