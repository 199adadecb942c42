"""A partition's ISR always contains one of its assigned replicas. Otherwise no leader could be elected without data
loss.

Cancelling or replacing a reassignment drops its added replicas at once. If only those are in sync, the partition cannot
get a leader without data loss.
"""

from __future__ import annotations

from collections.abc import Iterator

from kcontroller_chaos.analysis.facts.changes import StateChange, TopicChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict, Write
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import Assignment, TopicPartition


class IsrKeepsAReplica(Invariant):
    name = "isr-keeps-a-replica"
    kind = SAFETY
    expected = "at least one ISR member is an assigned replica of the partition"
    source = "KAFKA-14424 (open)"

    def check(self, history: History) -> Verdict:
        checks = 0
        found: list[Verdict] = []
        for write, tp, assignment, isr in _affected(history):
            if assignment is None or not assignment.replicas or not isr:
                continue
            checks += 1
            if not any(member in assignment.replicas for member in isr):
                witness = write.witness(partition=str(tp), isr=list(isr), assignment=list(assignment.replicas))
                seen = f"{tp} is assigned to {list(assignment.replicas)}, but its ISR is {list(isr)}"
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)


def _affected(history: History) -> Iterator[tuple[Write, TopicPartition, Assignment | None, tuple[int, ...]]]:
    """Yields each write with each partition that it affects, that partition's last readable assignment, and its ISR."""
    assigned: dict[str, dict[int, Assignment]] = {}
    in_sync: dict[TopicPartition, tuple[int, ...]] = {}
    for change in facts_of(history).changes:
        if isinstance(change, StateChange):
            tp = change.tp
            in_sync[tp] = () if change.state is None else change.state.isr
            yield change.write, tp, assigned.get(tp.topic, {}).get(tp.partition), in_sync[tp]
        elif isinstance(change, TopicChange):
            assigned[change.name] = {} if change.deleted else {**assigned.get(change.name, {}), **change.partitions}
            for number, assignment in change.partitions.items():
                tp = TopicPartition(change.name, number)
                yield change.write, tp, assignment, in_sync.get(tp, ())
