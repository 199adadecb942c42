"""What the `read` operations of a user's client return that they should not, and what they return too late."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache

from kcontroller_chaos.analysis.clients.writes import Call, WriteAnalysis, calls, format_json, identity, write_analysis
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.history.operations import FAIL, OK, READ
from kcontroller_chaos.history.read import History

DUPLICATED = "values_duplicated"
STALE = "stale_reads"
NEVER_WRITTEN = "values_never_written"
FAILED_STORED = "failed_writes_stored"
ANOMALIES = (DUPLICATED, STALE, NEVER_WRITTEN, FAILED_STORED)
"""The names of the figures."""


@dataclass(slots=True)
class Anomaly:
    """The occurrences of one anomaly, and a description of the first. With a `doubt`, their number is not known."""

    found: set[object] = field(default_factory=set)
    example: str = ""
    doubt: str = ""

    @property
    def count(self) -> int | None:
        return None if self.doubt else len(self.found)

    def add(self, key: object, read: Call, what: str) -> None:
        self.found.add(key)
        if not self.example:
            node = "" if read.node is None else f" of node {read.node}"
            which = f"the final read{node}" if read.final else f"a read{node} at {seconds(read.start_us)}"
            self.example = f"{which} {what}"


@lru_cache(maxsize=1)  # the figures, the notes and the limits all use the same history
def read_anomalies(history: History) -> Mapping[str, Anomaly]:
    """Returns an entry for each of ANOMALIES. The reads are streamed, because each of them can hold every value."""
    analysis = write_analysis(history)
    result = {name: Anomaly() for name in ANOMALIES}
    # A value counts as failed only if each write of it has failed.
    written = {identity(write.value): write for write in analysis.writes if write.outcome == FAIL}
    written |= {identity(write.value): write for write in analysis.writes if write.outcome != FAIL}
    visible_us = {key: write.end_us for key, write in written.items() if write.outcome == OK}

    sources: dict[str, set[str]] = {}
    for read in _reads(history):
        workloads = sources.setdefault(read.workload, set())
        values = {identity(value): value for value in read.value}
        for key, count in Counter(map(identity, read.value)).items():
            if count > 1:
                result[DUPLICATED].add(key, read, f"has {count} copies of {format_json(values[key])}")
            write = written.get(key)
            if write is None:
                result[NEVER_WRITTEN].add(key, read, f"has {format_json(values[key])}, which was never written")
            elif write.outcome == FAIL:
                result[FAILED_STORED].add(key, read, f"has {format_json(values[key])}, whose write ended in `fail`")
            else:
                workloads.add(write.workload)
                visible_us[key] = min(visible_us.get(key, FOREVER), read.end_us)

    result[STALE] = _stale_reads(history, written, visible_us, sources)
    _add_doubts(result, analysis, has_reads=bool(sources))
    return result


def _add_doubts(anomalies: Mapping[str, Anomaly], analysis: WriteAnalysis, *, has_reads: bool) -> None:
    duplicated = anomalies[DUPLICATED]
    if not duplicated.found and analysis.overlapping_reads:
        duplicated.doubt = (
            f"{analysis.overlapping_reads} share values, so a duplicate may be hidden; print one `read` for each `node`"
        )

    # Each process that prints no invokes may have had one write in progress.
    max_unprinted = len({(write.workload, write.process) for write in analysis.writes if write.implied})
    never_written = anomalies[NEVER_WRITTEN]
    if 0 < len(never_written.found) <= max_unprinted:
        never_written.doubt = (
            f"{never_written.example}, but the client may have been stopped before it printed that write; "
            "print an `invoke` before each write"
        )

    for anomaly in anomalies.values():
        if not has_reads:
            anomaly.doubt = "no read succeeded"
        elif analysis.mistyped:
            anomaly.doubt = analysis.mistyped


def _reads(history: History) -> Iterator[Call]:
    steps = (step for step in history.operations() if step["f"] == READ)
    return (read for read in calls(steps) if read.outcome == OK and isinstance(read.value, list))


def _stale_reads(
    history: History, written: Mapping[object, Call], visible_us: Mapping[object, int], sources: Mapping[str, set[str]]
) -> Anomaly:
    """Finds the reads that lack a value that was acknowledged, or returned by another read, before they began.

    Workloads may use different stores. So a read must have the values of its own workload, and of those that its
    workload is seen to read. `sources` has the latter.
    """
    writers = {write.workload for write in written.values()}
    due: dict[str, dict[object, int]] = {}
    for reader, seen in sources.items():
        workloads = (seen | {reader}) & writers
        if not workloads:
            workloads = writers
        due[reader] = {key: t_us for key, t_us in visible_us.items() if written[key].workload in workloads}
    times_us = {reader: sorted(values.values()) for reader, values in due.items()}

    result = Anomaly()
    checks = 0
    for number, read in enumerate(_reads(history)):
        if read.final:
            continue
        expected = bisect_right(times_us[read.workload], read.start_us)
        if not expected:
            continue

        checks += 1
        due_us = due[read.workload]
        returned = set(map(identity, read.value))
        present = sum(due_us.get(key, FOREVER) <= read.start_us for key in returned)
        if present == expected:
            continue

        what = ""
        if not result.example:
            oldest = min((key for key in due_us if key not in returned), key=due_us.__getitem__)
            what = f"lacks {format_json(written[oldest].value)}, which was stored by {seconds(due_us[oldest])}"
        result.add(number, read, what)
    if not checks:
        result.doubt = "no read of `command` began after a value was stored"
    return result
