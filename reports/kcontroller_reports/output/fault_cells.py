"""The cells of a fault's row that say how it was set up, and which errors and latency its clients met."""

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.outages import FaultOutage
from kcontroller_reports.formatting import milliseconds, shorten
from kcontroller_reports.output.table import Cell
from pytest_kcontroller.utils.wording import abridge, pluralize

DEFINITION = (
    "Errors are the failed writes that clients reported, and the requests that a fault hit. "
    "The slowest write stands beside the median before that fault."
)
_SHOWN_VALUES = 2
_NOT_RECORDED = Cell("not recorded", "soft")
_NOT_MEASURED = Cell("not measured", "soft")


def parameters_text(row: FaultOutage) -> str:
    """Returns `delay_ms 200, 400 and 3 more; jitter_ms 5`."""
    by_name = grouped((parameter.partition("=") for parameter in row.parameters), lambda parts: parts[0])
    values = {name: [shorten(value, 40) for _, _, value in parts] for name, parts in by_name.items()}
    return "; ".join(f"{shorten(name, 40)} {abridge(its, limit=_SHOWN_VALUES)}" for name, its in values.items())


def errors_cell(row: FaultOutage) -> Cell:
    """Returns `3 OffsetCommit requests rejected (REBALANCE_IN_PROGRESS)`."""
    if row.fault is None:
        return Cell("")
    if not row.recorded:
        return _NOT_RECORDED
    if not row.with_writes:
        return _NOT_MEASURED
    texts = []
    for (kind, request), errors in grouped(row.errors, lambda entry: (entry.kind, entry.request)).items():
        names = abridge([shorten(entry.error, 60) for entry in errors if entry.error], limit=_SHOWN_VALUES)
        total = sum(entry.count for entry in errors)
        what = pluralize(total, f"{shorten(request, 40)} request") if request else f"{total:,}"
        texts.append(f"{what} {kind}" + (f" ({names})" if names else ""))
    return Cell((", ".join(texts) or "none") + _share(row), "outage" if texts else "")


def latency_cell(row: FaultOutage) -> Cell:
    """Returns `0.40 s (1.0 ms before)`."""
    if row.fault is None:
        return Cell("")
    if not row.recorded:
        return _NOT_RECORDED
    if row.slowest_us is None:
        return _NOT_MEASURED
    before = "" if row.before_us is None else f" ({milliseconds(row.before_us)} before)"
    return Cell(milliseconds(row.slowest_us) + before)


def recovery_cell(recovery_s: float | None, unrecovered: int) -> Cell:
    """The run sees a consumer's progress too rarely for hundredths to mean anything."""
    if unrecovered:
        return Cell("did not recover", "unknown")
    return Cell("" if recovery_s is None else f"{recovery_s:.1f} s")


def _share(row: FaultOutage) -> str:
    if row.with_writes == row.applied:
        return ""
    return f" ({row.with_writes:,} of {row.applied:,} {'recorded' if row.recorded < row.applied else 'measured'})"
