"""What the `read` operations of a user's client return that they should not, and what they return too late."""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache

from kcontroller_chaos.analysis.clients.programs.writes import WriteAnalysis, format_json, identity, write_analysis
from kcontroller_chaos.analysis.clients.records.calls import Call, Thread, calls
from kcontroller_chaos.analysis.intervals import FOREVER, seconds
from kcontroller_chaos.history.operations import FAIL, FOLLOWS, OK, READ, UNKNOWN_ORDER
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
    unordered: int = 0
    """The number of further reads that would count if one thread had printed their lines."""

    @property
    def count(self) -> int | None:
        return None if self.doubt else len(self.found)

    def add(self, key: object, read: Call, what: str) -> None:
        self.found.add(key)
        if not self.example:
            node = "" if read.node is None else f" of node {read.node}"
            which = f"the final read{node}" if read.final else f"a read{node} at {seconds(read.start_us)}"
            self.example = f"{which} {what}"


class _Due:
    """The values that reads must return, each from a position on: a time, or the id of an operation."""

    def __init__(self, positions: Mapping[object, int]) -> None:
        self.positions = positions
        self._sorted = sorted(positions.values())

    def count(self, position: int) -> int:
        return bisect_right(self._sorted, position)

    def is_missed(self, position: int, returned: Collection[object]) -> bool:
        present = sum(self.positions.get(key, FOREVER) <= position for key in returned)
        return present < self.count(position)

    def oldest_missing(self, returned: Collection[object]) -> object:
        return min((key for key in self.positions if key not in returned), key=self.positions.__getitem__)


@lru_cache(maxsize=1)  # the figures, the notes and the limits all use the same history
def read_anomalies(history: History) -> Mapping[str, Anomaly]:
    """Returns an entry for each of ANOMALIES. The reads are streamed, because each of them can hold every value."""
    analysis = write_analysis(history)
    result = {name: Anomaly() for name in ANOMALIES}
    # A value counts as failed only if each write of it has failed.
    written = {identity(write.value): write for write in analysis.writes if write.outcome == FAIL}
    written |= {identity(write.value): write for write in analysis.writes if write.outcome != FAIL}
    visible_us = {key: write.end_us for key, write in written.items() if write.outcome == OK}
    known = defaultdict[Thread, dict[object, int]](dict)
    """The values that each thread has written or read, with the lowest id that a later operation can have."""
    for stored in analysis.acknowledged:
        if stored.order:
            known[stored.thread][identity(stored.value)] = stored.id + 1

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
                if read.order:
                    own = known[read.thread]
                    own[key] = min(own.get(key, FOREVER), read.id + 1)

    result[STALE] = _stale_reads(history, written, visible_us, sources, known)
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
    reads = (read for read in calls(steps) if read.outcome == OK and isinstance(read.value, list))
    return map(write_analysis(history).with_proven_order, reads)


def _stale_reads(
    history: History,
    written: Mapping[object, Call],
    visible_us: Mapping[object, int],
    sources: Mapping[str, set[str]],
    known: Mapping[Thread, Mapping[object, int]],
) -> Anomaly:
    """Finds the reads that lack a value that was acknowledged, or returned by another read, before they began.

    Workloads may use different stores. So a read must have the values of its own workload, and of those that its
    workload is seen to read. `sources` has the latter. Within a thread, the lines give the order too.
    """
    writers = {write.workload for write in written.values()}
    due: dict[str, _Due] = {}
    for reader, seen in sources.items():
        workloads = (seen | {reader}) & writers
        if not workloads:
            workloads = writers
        due[reader] = _Due({key: t_us for key, t_us in visible_us.items() if written[key].workload in workloads})
    due_in_thread = {thread: _Due(ids) for thread, ids in known.items()}

    result = Anomaly()
    checks = 0
    for number, read in enumerate(_reads(history)):
        if read.final:
            continue
        by_time = due[read.workload]
        by_line = due_in_thread.get(read.thread) or _Due({})
        follows = read.order == FOLLOWS
        if by_time.count(read.start_us) or (follows and by_line.count(read.id)):
            checks += 1

        returned = set(map(identity, read.value))
        what = ""
        if by_time.is_missed(read.start_us, returned):
            if not result.example:
                key = by_time.oldest_missing(returned)
                what = f"lacks {format_json(written[key].value)}, which was stored by {seconds(visible_us[key])}"
            result.add(number, read, what)
        elif follows and by_line.is_missed(read.id, returned):
            if not result.example:
                key = by_line.oldest_missing(returned)
                what = f"lacks {format_json(written[key].value)}, which its `process` had written or read before"
            result.add(number, read, what)
        elif read.order == UNKNOWN_ORDER and by_line.is_missed(read.id, returned):
            result.unordered += 1
    if not checks:
        result.doubt = "no read of `command` began after a value was stored"
    return result
