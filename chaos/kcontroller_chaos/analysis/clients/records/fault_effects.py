"""Measures the errors and the latency that writing clients met during each fault (docs/4-internals/figures.md)."""

from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from operator import attrgetter
from statistics import median_low
from typing import Literal, NamedTuple, NotRequired, TypedDict

from kcontroller_chaos.analysis.faults import FaultPeriod, all_fault_periods
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import ProduceDisturbed, RequestDisturbed
from pytest_kcontroller.model.request_faults import Treatment
from pytest_kcontroller.utils.text import printable, without_numbers

BASELINE_WRITES = 200
MAX_ERRORS = 5
_MAX_NAME = 50

ErrorKind = Literal["failed", "rejected", "unanswered", "delayed"]


class WriteResult(NamedTuple):
    from_us: int
    to_us: int
    error: str | None
    """None if it was acknowledged."""
    is_timed: bool = True
    """False if the client printed no invoke."""


class ErrorCount(TypedDict):
    """A client reported `failed` writes. A fault `rejected` or `delayed` requests, or left them `unanswered`."""

    kind: ErrorKind
    error: str
    count: int
    request: NotRequired[str]
    """The API of the requests that a fault hit on Kafka's brokers."""


class ClientEffect(TypedDict):
    fault: str
    errors: list[ErrorCount] | None
    """None if no write was in progress, and the fault hit no request."""
    slowest_us: int | None
    """The longest latency of an acknowledged write that overlaps the fault."""
    before_us: int | None
    """The median latency of the last writes that ended before the fault, and overlap no other."""


def client_effects(history: History, results: Iterable[WriteResult]) -> list[ClientEffect]:
    """Returns one entry for each applied fault, also if it had several nodes."""
    writes = sorted(results, key=attrgetter("to_us"))
    longest_us = max((write.to_us - write.from_us for write in writes), default=0)
    periods = defaultdict[str, list[FaultPeriod]](list)
    for period in all_fault_periods(history):
        if period.fault is not None:
            periods[period.fault].append(period)

    began_us = {fault: min(period.asked_us for period in its) for fault, its in periods.items()}
    during: dict[str, list[WriteResult]] = {}
    for fault, its in periods.items():
        end_us = max(period.to_us for period in its)
        candidates = writes[_count_before(writes, began_us[fault]) : _count_before(writes, end_us + longest_us + 1)]
        during[fault] = [write for write in candidates if write.from_us <= end_us]
    disturbed = {write for its in during.values() for write in its}
    quiet = [write for write in writes if write not in disturbed]

    effects = []
    for fault, results in during.items():
        errors = _errors(history, fault, results)
        baseline = _latencies_us(quiet[: _count_before(quiet, began_us[fault])][-BASELINE_WRITES:])
        effect = ClientEffect(
            fault=fault,
            errors=errors if results or errors else None,
            slowest_us=max(_latencies_us(results), default=None),
            before_us=median_low(baseline) if baseline else None,
        )
        effects.append(effect)
    return effects


def _count_before(writes: Sequence[WriteResult], t_us: int) -> int:
    return bisect_left(writes, t_us, key=attrgetter("to_us"))


def _latencies_us(writes: Iterable[WriteResult]) -> list[int]:
    return [write.to_us - write.from_us for write in writes if write.error is None and write.is_timed]


def _name(error: str) -> str:
    """Clients put the error's code first."""
    text = printable(without_numbers(error))
    return text if len(text) <= _MAX_NAME else f"{text[: _MAX_NAME - 1]}…"


def _errors(history: History, fault: str, writes: Iterable[WriteResult]) -> list[ErrorCount]:
    """A client's own texts vary, so only the most frequent keep their names."""
    failed = Counter(_name(write.error) for write in writes if write.error is not None)
    counts = Counter[tuple[ErrorKind, str]]()
    for place, (error, count) in enumerate(failed.most_common()):
        counts["failed", error if place < MAX_ERRORS else ""] += count
    for event in history.of(ProduceDisturbed):
        if event["point"].endswith(f":{fault}"):
            counts["rejected" if event["error"] else "unanswered", event["error"] or ""] += 1
    errors = [ErrorCount(kind=kind, error=error, count=count) for (kind, error), count in counts.items()]
    return errors + _hits(history, fault)


def _hits(history: History, fault: str) -> list[ErrorCount]:
    counts = Counter[tuple[ErrorKind, str, str]]()
    for hit in history.of(RequestDisturbed):
        if hit["fault"] == fault:
            without_error: ErrorKind = "delayed" if hit["treatment"] == Treatment.HOLD else "unanswered"
            counts["rejected" if hit["error"] else without_error, hit["error"] or "", hit["request"]] += 1
    return [
        ErrorCount(kind=kind, error=error, count=count, request=request)
        for (kind, error, request), count in counts.items()
    ]
