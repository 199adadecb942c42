"""A partition's ISR always contains one of its assigned replicas. Otherwise no leader could be elected without data
loss.

Cancelling or replacing a reassignment drops its added replicas at once. If only those are in sync, the partition cannot
get a leader without data loss.
"""

from collections.abc import Iterable

from kcontroller_chaos.analysis.facts.changes import Change, StateChange, TopicChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict, Write
from kcontroller_chaos.history.memo import memo_of
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import Assignment, TopicPartition


class IsrKeepsAReplica(Invariant):
    name = "isr-keeps-a-replica"
    kind = SAFETY
    expected = "at least one ISR member is an assigned replica of the partition"
    source = "KAFKA-14424 (open)"

    def check(self, history: History) -> Verdict:
        watch = memo_of(history).fold(self.name, facts_of(history).changes, _Watch, _Watch.extend)
        return first_of(watch.found, watch.checks)


class _Watch:
    """Checks each partition that a write affects, with its last readable assignment and its ISR."""

    def __init__(self) -> None:
        self.checks = 0
        self.found: list[Verdict] = []
        self._assigned: dict[str, dict[int, Assignment]] = {}
        self._in_sync: dict[TopicPartition, tuple[int, ...]] = {}

    def extend(self, changes: Iterable[Change]) -> None:
        for change in changes:
            if isinstance(change, StateChange):
                tp = change.tp
                self._in_sync[tp] = () if change.state is None else change.state.isr
                self._check(change.write, tp, self._assigned.get(tp.topic, {}).get(tp.partition))
            elif isinstance(change, TopicChange):
                earlier = self._assigned.get(change.name, {})
                self._assigned[change.name] = {} if change.deleted else {**earlier, **change.partitions}
                for number, assignment in change.partitions.items():
                    self._check(change.write, TopicPartition(change.name, number), assignment)

    def _check(self, write: Write, tp: TopicPartition, assignment: Assignment | None) -> None:
        isr = self._in_sync.get(tp, ())
        if assignment is None or not assignment.replicas or not isr:
            return
        self.checks += 1
        if not any(member in assignment.replicas for member in isr):
            witness = write.witness(partition=str(tp), isr=list(isr), assignment=list(assignment.replicas))
            seen = f"{tp} is assigned to {list(assignment.replicas)}, but its ISR is {list(isr)}"
            self.found.append(Verdict.violated(self.checks, seen=seen, where=write.where, witness=witness))
