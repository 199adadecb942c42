"""Invariants on the `write` operations of a user's client: none is lost, and one node at a time accepts them."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate
from operator import attrgetter
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.clients.programs.writes import WriteAnalysis, format_json, write_analysis
from kcontroller_chaos.analysis.clients.records.calls import Call, Thread
from kcontroller_chaos.analysis.faults import describe_faults
from kcontroller_chaos.analysis.intervals import seconds
from kcontroller_chaos.analysis.ownership.owners import ownerships
from kcontroller_chaos.analysis.ownership.znodes import Pattern
from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.operations import FAIL, OK
from kcontroller_chaos.history.read import History
from kcontroller_chaos.znode_invariants.invariant import US_PER_S, ZnodeInvariant, parameter
from pytest_kcontroller.utils.wording import inflect

MAX_GAP_S = 5.0
_LISTED = 3
"""The number of lost writes in a message and in a witness."""
_START = attrgetter("start_us")
_ID = attrgetter("id")
_END = attrgetter("end_us")


@dataclass(kw_only=True, eq=False)
class NoLostWrites(ZnodeInvariant):
    """Every write that was acknowledged before a final read of its workload began is in that read.

    If the workload reads several nodes, each of them must have the write. Several reads of one node add up.
    """

    rule = "no-lost-writes"
    kind = SAFETY
    expected = "every acknowledged write is in the final read"
    source = "the client's operations: `write`, and the final `read` (Jepsen's set test)"

    def check(self, history: History) -> Verdict:
        analysis = write_analysis(history)
        if lost := analysis.lost:
            return self._violation(history, analysis, lost)
        if analysis.doubts:
            return Verdict.unknown("; ".join(analysis.doubts))
        if not analysis.compared:
            return Verdict.of(0, _why_idle(analysis) or "no write was acknowledged before the final read")
        return Verdict.of(analysis.compared).except_for(analysis.unread)

    def _violation(self, history: History, analysis: WriteAnalysis, lost: Sequence[Call]) -> Verdict:
        by_node: dict[int | None, list[Call]] = {}
        for write in lost:
            by_node.setdefault(write.node, []).append(write)
        parts = []
        for node, writes in by_node.items():
            name = "the service" if node is None else f"node {node}"
            parts.append(f"{name} acknowledged {len(writes):,} {_span(writes)}")

        first = lost[0]
        read = analysis.missing[first]
        of_node = "" if read.node is None else f" of node {read.node}"
        lacking = [format_json(write.value) for write in lost if analysis.missing[write] is read]
        seen = f"{len(lost):,} of {analysis.compared:,} acknowledged writes {inflect(len(lost), 'is', 'are')} lost: "
        seen += f"{', '.join(parts)}, {describe_faults(history, first.end_us, lost[-1].end_us)}; "
        seen += f"the final read{of_node} lacks {', '.join(lacking[:_LISTED])}"
        if len(lost) > _LISTED:
            seen += ", ..."

        witness = {
            "t_us": first.end_us,
            "lost": len(lost),
            "acknowledged": analysis.compared,
            "nodes": [node for node in by_node if node is not None],
            "writes": [_witness(write) for write in lost[:_LISTED]],
        }
        where = f"{seconds(first.end_us)} into the run, workload {first.workload}"
        return Verdict.violated(analysis.compared, seen=seen, where=where, witness=witness)


class _Overlap(NamedTuple):
    """A write that one node acknowledged between two writes of another node."""

    before: Call
    write: Call
    after: Call


@dataclass(kw_only=True, eq=False)
class OneWriter(ZnodeInvariant):
    """At most one node accepts writes at a time: no node acknowledges a write between two writes of another node.

    The three writes must not overlap, so a slow acknowledgement proves nothing. The other node may have stepped down in
    between if it rejected a write, if its writes are far apart, or if ZooKeeper's log shows a failover and a failback.
    """

    rule = "one-writer"
    kind = SAFETY
    expected = "at most one node accepts writes at a time"
    source = "the client's operations: `write`, with the `node` that acknowledged it"
    max_gap_s: float = parameter(
        MAX_GAP_S, "a node accepts writes throughout if it acknowledges two within this time", unit="s", least=0.001
    )

    def check(self, history: History) -> Verdict:
        analysis = write_analysis(history)
        acknowledged = [write for write in analysis.acknowledged if write.node is not None]
        found = list(self._overlaps(history, analysis, acknowledged))
        overlaps = [overlap for overlap in found if self._within_gap(overlap.before.start_us, overlap.after.end_us)]
        if overlaps:
            return self._violation(history, len(acknowledged), overlaps)
        return _verdict_without_overlap(analysis, acknowledged).except_for(
            f"whether node {before.node} accepted writes {_span((before, after))}, which is longer than `max_gap_s`"
            for before, _, after in found
        )

    def _within_gap(self, from_us: int, to_us: int) -> bool:
        return to_us - from_us <= self.max_gap_s * US_PER_S

    def _violation(self, history: History, checks: int, overlaps: Sequence[_Overlap]) -> Verdict:
        before, write, after = overlaps[0]
        nodes = [write.node, before.node]
        episode = [write]
        for later in overlaps[1:]:
            same_nodes = {later.before.node, later.write.node} == set(nodes)
            if same_nodes and self._within_gap(episode[-1].end_us, later.write.end_us):
                episode.append(later.write)

        lower, higher = sorted(nodes, key=lambda node: node or 0)
        seen = f"nodes {lower} and {higher} both accepted writes "
        seen += f"{_span(episode)}, {describe_faults(history, write.end_us, episode[-1].end_us)}; "
        seen += f"node {write.node} acknowledged {format_json(write.value)} at {seconds(write.end_us)}, "
        seen += f"between writes that node {before.node} acknowledged at {seconds(before.end_us)} "
        seen += f"and {seconds(after.end_us)}"
        witness = {
            "t_us": write.end_us,
            "node": write.node,
            "nodes": nodes,
            "until_us": episode[-1].end_us,
            "writes": [_witness(before), _witness(write), _witness(after)],
        }
        where = f"{seconds(write.end_us)} into the run"
        return Verdict.violated(checks, seen=seen, where=where, witness=witness)

    def _overlaps(self, history: History, analysis: WriteAnalysis, acknowledged: Sequence[Call]) -> Iterator[_Overlap]:
        """Yields each write between two of another node, which is not seen to step down."""
        nodes = dict.fromkeys(write.node for write in acknowledged)
        writers = {node: _Writer([write for write in analysis.writes if write.node == node]) for node in nodes}
        failbacks = _failbacks(history)
        for write in acknowledged:
            for node, writer in writers.items():
                if node == write.node:
                    continue
                around = writer.around(write)
                if around is None:
                    continue
                before, after = around
                if writer.may_have_rejected(before.start_us, after.end_us):
                    continue
                failed_back = any(
                    before.start_us <= lost_us <= write.end_us and write.start_us <= back_us <= after.end_us
                    for lost_us, back_us in failbacks.get((node, write.node), ())
                )
                if not failed_back:
                    yield _Overlap(before, write, after)


class _Writer:
    """The writes that were sent to one node, indexed by time."""

    def __init__(self, writes: Sequence[Call]) -> None:
        self._by_end = sorted((write for write in writes if write.outcome == OK), key=_END)
        self._by_start = sorted(self._by_end, key=_START)
        self._by_thread: dict[Thread, list[Call]] = {}
        for write in sorted(self._by_end, key=_ID):
            self._by_thread.setdefault(write.thread, []).append(write)
        self._latest_start = list(accumulate(self._by_end, _later_start))
        self._earliest_end = list(accumulate(reversed(self._by_start), _earlier_end))[::-1]
        # A write that hangs and times out counts only at its end, or it would excuse the node for its whole duration.
        self._rejections = sorted(
            (write.start_us if write.outcome == FAIL else write.end_us, write.end_us)
            for write in writes
            if write.outcome != OK
        )
        self._rejected_until = list(accumulate((to_us for _, to_us in self._rejections), max))

    def around(self, write: Call) -> tuple[Call, Call] | None:
        """Returns the closest acknowledged writes that certainly ran before and after another node's write."""
        before = bisect_right(self._by_end, write.start_us, key=_END)
        after = bisect_left(self._by_start, write.end_us, key=_START)
        earlier = [self._latest_start[before - 1]] if before else []
        later = self._earliest_end[after : after + 1]

        # The lines of one thread order its writes, even if their times overlap.
        own = self._by_thread.get(write.thread, [])
        index = bisect_left(own, write.id, key=_ID)
        earlier += [other for other in own[max(0, index - 1) : index] if other.precedes(write)]
        later += [other for other in own[index : index + 1] if write.precedes(other)]
        if not earlier or not later:
            return None
        return max(earlier, key=_START), min(later, key=_END)

    def may_have_rejected(self, from_us: int, to_us: int) -> bool:
        begun = bisect_left(self._rejections, (to_us,))
        return begun > 0 and self._rejected_until[begun - 1] > from_us


def _later_start(write: Call, other: Call) -> Call:
    return max(write, other, key=_START)


def _earlier_end(write: Call, other: Call) -> Call:
    return min(write, other, key=_END)


def _failbacks(history: History) -> dict[tuple[int | None, int | None], list[tuple[int, int]]]:
    """Maps (node, other) to the times at which `other` took a znode that `node` had owned, and `node` regained it."""
    result: dict[tuple[int | None, int | None], list[tuple[int, int]]] = {}
    takers: dict[str, dict[int, dict[int, int]]] = {}
    """For each lock and each of its former owners, the nodes that have owned it since, and from when."""
    for owned in ownerships(history, Pattern("/**")):
        if (node := owned.node) is None:
            continue
        former = takers.setdefault(owned.lock, {})
        for other, taken_us in former.pop(node, {}).items():
            result.setdefault((node, other), []).append((taken_us, owned.from_us))
        for since in former.values():
            since.setdefault(node, owned.from_us)
        former[node] = {}
    return result


def _verdict_without_overlap(analysis: WriteAnalysis, acknowledged: Sequence[Call]) -> Verdict:
    if not acknowledged:
        return Verdict.of(0, _why_idle(analysis) or "no acknowledged write has a `node`")
    if len({write.node for write in analysis.writes} - {None}) == 1:
        return Verdict.of(0, f"only node {acknowledged[0].node} was sent writes, so no second writer could be seen")
    count = len(analysis.acknowledged) - len(acknowledged)
    return Verdict.of(len(acknowledged)).except_for([f"the writes without a `node` ({count:,})"] if count else [])


def _witness(write: Call) -> dict[str, Any]:
    return {"node": write.node, "value": write.value, "from_us": write.start_us, "to_us": write.end_us}


def _span(writes: Sequence[Call]) -> str:
    first = seconds(writes[0].end_us)
    last = seconds(writes[-1].end_us)
    return f"at {first}" if first == last else f"from {first} to {last}"


def _why_idle(analysis: WriteAnalysis) -> str:
    """Returns why no write was acknowledged, or an empty string if one was."""
    if not analysis.writes:
        return "no workload printed a `write` operation"
    return "" if analysis.acknowledged else f"none of {len(analysis.writes):,} writes was acknowledged"
