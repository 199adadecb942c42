"""The `write` operations of a user's client, and which acknowledged ones its final reads lack."""

import json
from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from typing import Any

from kcontroller_chaos.analysis.clients.records.calls import Call, Thread, calls
from kcontroller_chaos.history.operations import FAIL, OK, OVERLAPS, READ, WRITE, Operation
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import WorkloadStarted
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import inflect

SKIP_UNREAD_NODES = "skip_unread_nodes"
"""The key of a `command` workload. Runs before schema 20 do not record it, and skipped such nodes."""


class WriteAnalysis:
    """The writes of a run, compared with the final reads of their workloads."""

    def __init__(self, history: History) -> None:
        self._shared: set[Thread] = set()
        """The processes that several threads share, as their printed times show."""
        paired = list(calls(self._writes_and_final_reads(history)))
        ordered = sorted(map(self.with_proven_order, paired), key=lambda call: call.end_us)
        self.writes = tuple(call for call in ordered if call.f == WRITE)
        """All writes, by completion time."""
        self.acknowledged = tuple(write for write in self.writes if write.outcome == OK)
        self.compared = 0
        """The number of acknowledged writes that a final read had to contain."""
        self.missing: dict[Call, Call] = {}
        """Maps each lost write to a final read that lacks it."""
        self.doubts: list[str] = []
        """The reasons why a loss could have gone unnoticed."""
        self.unread: list[str] = []
        """Describes the nodes whose final reads all failed, although another final read succeeded."""
        self.mistyped = ""
        """The doubt about values that were read as another JSON type, if there is one."""
        self.overlapping_reads = ""
        """Names final reads of one node that share values, if there are any. They may be pages or repetitions."""
        started = history.of(WorkloadStarted)
        declared = {event["workload"] for event in started if event["arguments"].get("final_command")}
        self._strict = {event["workload"] for event in started if event["arguments"].get(SKIP_UNREAD_NODES) is False}
        """The workloads that must read each replica."""
        reads = [call for call in ordered if call.f == READ]
        for workload in dict.fromkeys(write.workload for write in self.acknowledged):
            own = [read for read in reads if read.workload == workload]
            if own or workload in declared:
                self._compare(workload, own)
            else:
                self._find_in_other_reads(workload, reads)

    def _writes_and_final_reads(self, history: History) -> Iterator[Operation]:
        """Yields the steps of the writes and of the final reads.

        It also finds the shared processes, because the operations are too many to read twice.
        """
        for step in history.operations():
            if step.get("order") == OVERLAPS:
                self._shared.add((step["workload"], step["process"]))
            if step["f"] == WRITE or (step["f"] == READ and step.get("final")):
                yield step

    def with_proven_order(self, call: Call) -> Call:
        """Removes the `order` of a call whose process several threads share."""
        return replace(call, order="") if call.thread in self._shared else call

    @property
    def lost(self) -> tuple[Call, ...] | None:
        """The lost writes by completion time, or None if the run cannot show whether any is lost."""
        if not self.missing and (self.doubts or not self.compared):
            return None
        return tuple(sorted(self.missing, key=lambda write: write.end_us))

    def _find_in_other_reads(self, workload: str, reads: list[Call]) -> None:
        """Counts the workload's writes as compared if the other final reads have them all, or else adds a doubt.

        Another workload's final read can confirm a write. It cannot show a loss, because it may read another store.
        """
        due = [identity(write.value) for write in self.acknowledged if write.workload == workload]
        stored = [set(map(identity, read.value)) for read in _merged_by_node(reads)]
        if stored and all(values.issuperset(due) for values in stored):
            self.compared += len(due)
        else:
            self.doubts.append(f"the workload {workload} has no final read, so its writes are not checked")

    def _compare(self, workload: str, reads: list[Call]) -> None:
        if not (merged := _merged_by_node(reads)):
            error = next((f": {printable(read.error, 200)}" for read in reversed(reads) if read.error), "")
            self.doubts.append(f"the workload {workload} has no successful final read{error}")
            return
        self._note_unread(workload, {read.node for read in reads}, {read.node for read in merged})
        writes = [write for write in self.writes if write.workload == workload]
        if (repeated := _first_repeated(writes)) is not None:
            self.doubts.append(
                f"the workload {workload} wrote the value {format_json(repeated.value)} more than once, so one write "
                "can hide the loss of another; give each write, and each retry after `info`, a unique value"
            )
        compared: set[Call] = set()
        for read in merged:
            stored = {identity(value) for value in read.value}
            if len(stored) < len(read.value):
                of_node = "" if read.node is None else f" of node {read.node}"
                self.overlapping_reads = f"the final reads{of_node}"

            due = [write for write in writes if write.outcome == OK and write.precedes(read)]
            absent = [write for write in due if identity(write.value) not in stored]
            mismatch = _type_mismatch(absent, read) if len(absent) == len(due) else None
            if mismatch:
                self.mistyped = f"the workload {workload} {mismatch}; print both with the same JSON type"
                self.doubts.append(self.mistyped)
                continue
            compared.update(due)
            self.missing.update(dict.fromkeys(absent, read))
        self.compared += len(compared)

    def _note_unread(self, workload: str, tried: set[int | None], succeeded: set[int | None]) -> None:
        failed = sorted(node for node in tried - succeeded if node is not None)
        if workload not in self._strict or not lacks_replica(tried, succeeded):
            self.unread += [f"node {node}, whose final read failed" for node in failed]
            return
        nodes = f"{inflect(len(failed), 'node', 'nodes')} {', '.join(map(str, failed))}"
        self.doubts.append(
            f"the workload {workload} has no successful final read of {nodes}; increase `final_timeout_s`, "
            "or do not read a node that stores no data"
        )


def lacks_replica(tried: set[int | None], succeeded: set[int | None]) -> bool:
    """Whether final reads of these nodes compare replicas, and failed on one.

    A single success proves no comparison, because the client may try nodes until the leader responds.
    """
    return len(succeeded - {None}) > 1 and bool(tried - succeeded - {None})


@lru_cache(maxsize=1)  # the invariants and the figures all use the same history
def write_analysis(history: History) -> WriteAnalysis:
    return WriteAnalysis(history)


def format_json(value: Any) -> str:
    return printable(json.dumps(value, ensure_ascii=False), 60)


def _merged_by_node(reads: list[Call]) -> list[Call]:
    """Returns one read per node, with the values of all its successful reads: a client may read page by page."""
    pages: dict[int | None, list[Call]] = {}
    for read in sorted(reads, key=lambda read: read.start_us):
        if read.outcome == OK and isinstance(read.value, list):
            pages.setdefault(read.node, []).append(read)

    merged = []
    for node_pages in pages.values():
        values = [value for page in node_pages for value in page.value]
        merged.append(replace(node_pages[0], value=values))
    return merged


def identity(value: Any) -> object:
    """Returns a key by which 1 equals 1.0, but neither `true` nor "1"."""
    return (json.dumps(value, sort_keys=True),) if isinstance(value, bool | list | dict) else value


def _first_repeated(writes: list[Call]) -> Call | None:
    """Returns the first write whose value an earlier one may have stored. A failed write stored nothing."""
    seen: set[object] = set()
    for write in writes:
        if write.outcome != FAIL:
            key = identity(write.value)
            if key in seen:
                return write
            seen.add(key)
    return None


def _type_mismatch(absent: list[Call], read: Call) -> str | None:
    """Describes a value that was read as another type, such as "7" or the row [7] for 7."""
    stored = {}
    for value in read.value:
        unwrapped = value[0] if isinstance(value, list) and value else value
        stored[str(unwrapped)] = value

    for write in absent:
        if str(write.value) in stored:
            return f"wrote {format_json(write.value)} but read {format_json(stored[str(write.value)])}"
    return None
