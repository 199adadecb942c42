"""The verdict of a run from its parts, and verdicts as exit statuses."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from kcontroller_chaos.checking import SAFETY, Outcome
from pytest_kcontroller.errors import ExitCode

_EXIT_CODES: dict[str, ExitCode] = {
    Outcome.HELD: ExitCode.OK,
    Outcome.VIOLATED: ExitCode.VIOLATED,
    Outcome.UNKNOWN: ExitCode.UNKNOWN,
    Outcome.ENVIRONMENT: ExitCode.ENVIRONMENT,
}
_WORST_FIRST = (
    ExitCode.VIOLATED,
    ExitCode.INTERNAL,
    ExitCode.ENVIRONMENT,
    ExitCode.UNKNOWN,
    ExitCode.NOTHING_RAN,
    ExitCode.OK,
)


def exit_code(verdict: str) -> ExitCode:
    """The exit code for one run's verdict."""
    return _EXIT_CODES.get(verdict, ExitCode.INTERNAL)


def worst_exit_code(statuses: Iterable[int]) -> ExitCode:
    """The worst of several runs' exit codes; NOTHING_RAN if there are none."""
    occurred = sorted(set(statuses))
    return next(
        (code for code in _WORST_FIRST if code in occurred), ExitCode.INTERNAL if occurred else ExitCode.NOTHING_RAN
    )


def reported_verdict(overall: str, unexpected: str) -> str:
    """A run's verdict where runs are counted, and told in a word: that of its exit status, but a violation that is known,
    and nothing besides, is one all the same."""
    return overall if unexpected in ("held", "violated") else unexpected


def worst_of(value: Mapping[str, Any], *, but: Collection[str] = ()) -> str:
    """The overall verdict of a verdicts.json, as if the invariants `but` had not been violated.

    A safety violation with a witness stands whatever else failed; a run that did not end is unknown otherwise.
    """
    left = [entry for entry in value["invariants"] if entry["verdict"] != "violated" or entry["name"] not in but]
    violated = [entry for entry in left if entry["verdict"] == "violated"]
    if any(entry["kind"] == SAFETY and entry["witness"] for entry in violated):
        return "violated"
    if not value["ended"]:
        return "unknown"
    parts = [part["verdict"] for part in value["parts"].values()]  # that too little was exercised is in one of them
    if "environment" in parts:
        return "environment"
    if violated:
        return "violated"
    return "unknown" if "unknown" in (*parts, judged(left, value["transactions"])) else "held"


def judged(invariants: Sequence[Mapping[str, Any]], transactions: int) -> str:
    """The verdict of the invariants together: what never happened in any of them does not hold."""
    verdicts = [entry["verdict"] for entry in invariants]
    if "violated" in verdicts:
        return "violated"
    return "unknown" if "unknown" in verdicts or "held" not in verdicts or not transactions else "held"
