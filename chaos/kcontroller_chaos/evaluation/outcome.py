"""Combines verdicts, and maps them to exit codes."""

from collections.abc import Collection, Iterable, Sequence

from kcontroller_chaos.checking import SAFETY, InvariantEntry, Outcome
from kcontroller_chaos.evaluation.documents import Verdicts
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
    return _EXIT_CODES.get(verdict, ExitCode.INTERNAL)


def worst_exit_code(statuses: Iterable[int]) -> ExitCode:
    """Returns the worst of several runs' exit codes, or NOTHING_RAN if there are none."""
    occurred = sorted(set(statuses))
    default = ExitCode.INTERNAL if occurred else ExitCode.NOTHING_RAN
    return next((code for code in _WORST_FIRST if code in occurred), default)


def reported_verdict[V: str](overall: V, unexpected: V) -> V:
    """Returns the verdict that summaries show. It matches the exit code, but known violations still show as violated."""
    return overall if unexpected in (Outcome.HELD, Outcome.VIOLATED) else unexpected


def overall_verdict(verdicts: Verdicts, *, ignore: Collection[str] = ()) -> Outcome:
    """Combines the parts of a run's verdict, leaving out violations of the invariants named in `ignore`.

    A safety violation with a witness counts whatever else failed. Otherwise a run that did not finish is unknown.
    """
    entries = [
        entry for entry in verdicts["invariants"] if entry["verdict"] != Outcome.VIOLATED or entry["name"] not in ignore
    ]
    violated = [entry for entry in entries if entry["verdict"] == Outcome.VIOLATED]
    if any(entry["kind"] == SAFETY and entry["witness"] for entry in violated):
        return Outcome.VIOLATED
    if not verdicts["ended"]:
        return Outcome.UNKNOWN

    # A failure of the environment decides, unless there is a violation that it cannot explain.
    parts = verdicts["parts"].values()
    names = {entry["name"] for entry in violated}
    if any(part["verdict"] == Outcome.ENVIRONMENT and names.isdisjoint(part.get("outranked_by", ())) for part in parts):
        return Outcome.ENVIRONMENT
    if any(part["verdict"] == Outcome.UNKNOWN for part in parts) and not violated:
        return Outcome.UNKNOWN
    return invariants_verdict(entries, verdicts["transactions"])


def invariants_verdict(entries: Sequence[InvariantEntry], transactions: int) -> Outcome:
    """Combines the verdicts of invariants. The result is unknown if none of them had anything to check."""
    outcomes = [entry["verdict"] for entry in entries]
    if Outcome.VIOLATED in outcomes:
        return Outcome.VIOLATED
    undecided = Outcome.UNKNOWN in outcomes or Outcome.HELD not in outcomes or not transactions
    return Outcome.UNKNOWN if undecided else Outcome.HELD
