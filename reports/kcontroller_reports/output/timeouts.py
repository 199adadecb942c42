"""The timeouts with which outages were measured, and whether clients with default settings can wait longer."""

from collections.abc import Iterator, Mapping, Sequence

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.outages import OutageCoverage
from pytest_kcontroller.utils.wording import abridge

DEFAULT_REQUEST_TIMEOUT_S = 30
DEFAULT_SESSION_TIMEOUT_S = 18
KRAFT_SESSION_TIMEOUT_S = 9
"""Kafka's defaults of `request.timeout.ms`, `zookeeper.session.timeout.ms` and `broker.session.timeout.ms`."""
_REAL_CLIENTS = "With the same timeouts, Kafka's own clients can wait longer, even until a fault ends."
"""benchmarks/outages.py measures Java and librdkafka."""
_NOT_KNOWN = "not known"
_SHOWN_LINES = 4
_SHOWN_NAMES = 3

Timeouts = Sequence[float | None]


def timeout_lines(coverage: Sequence[OutageCoverage], names: Mapping[str, str]) -> Iterator[str]:
    """Yields a line for each pair of timeouts. `names` has the text for each setup, which may be empty."""
    measured = [entry for entry in coverage if entry.measured]
    groups = list(
        grouped(measured, lambda entry: (entry.request_timeouts_s, entry.session_timeouts_s, entry.is_kraft)).values()
    )
    if len(groups) > _SHOWN_LINES:
        groups[_SHOWN_LINES - 1 :] = [[entry for group in groups[_SHOWN_LINES - 1 :] for entry in group]]
    for group in groups:
        request = [timeout for entry in group for timeout in entry.request_timeouts_s]
        session = [timeout for entry in group for timeout in entry.session_timeouts_s]
        subjects = [names[entry.setup] for entry in group if names[entry.setup]]
        scope = f" of {abridge(subjects, limit=_SHOWN_NAMES)}" if subjects else ""
        line = f"Outages{scope} were measured with: request timeout {_format(request)}, session timeout {_format(session)}."
        usual_s = KRAFT_SESSION_TIMEOUT_S if all(entry.is_kraft for entry in group) else DEFAULT_SESSION_TIMEOUT_S
        if _is_below(request, DEFAULT_REQUEST_TIMEOUT_S) or _is_below(session, usual_s):
            line += f" With Kafka's defaults of {DEFAULT_REQUEST_TIMEOUT_S} s and {usual_s} s, clients can wait longer."
        elif any(request):
            line += f" {_REAL_CLIENTS}"
        yield line


def _is_below(timeouts: Timeouts, default_s: float) -> bool:
    return any(timeout < default_s for timeout in timeouts if timeout is not None)


def _format(timeouts: Timeouts) -> str:
    known = sorted({timeout for timeout in timeouts if timeout is not None})
    if not known:
        return _NOT_KNOWN
    text = f"{known[0]:g} s" if len(known) == 1 else f"{known[0]:g} to {known[-1]:g} s"
    return f"{text} or {_NOT_KNOWN}" if None in timeouts else text
