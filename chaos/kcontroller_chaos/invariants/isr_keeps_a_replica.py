"""A partition's ISR always contains one of its assigned replicas. Otherwise no leader could be elected without data
loss.

Cancelling or replacing a reassignment drops its added replicas at once. If only those are in sync, the partition cannot
get a leader without data loss.
"""

from __future__ import annotations

from typing import Any

from kcontroller_chaos.analysis.liveness.violations import first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, Write, assigned_replicas, is_topic, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.zookeeper.znodes import parse_state_path

Replicas = dict[str, list[int]]
"""Broker ids by partition name."""


class IsrKeepsAReplica(Invariant):
    name = "isr-keeps-a-replica"
    kind = SAFETY
    expected = "at least one ISR member is an assigned replica of the partition"
    source = "KAFKA-14424 (open)"

    def check(self, history: History) -> Verdict:
        assigned, in_sync = Replicas(), Replicas()
        checks = 0
        found: list[Verdict] = []
        for write in writes(history):
            for name in _apply(write, assigned, in_sync):
                replicas, isr = assigned.get(name), in_sync.get(name)
                if not replicas or not isr:
                    continue
                checks += 1
                if not any(member in replicas for member in isr):
                    witness = write.witness(partition=name, isr=isr, assignment=replicas)
                    seen = f"{name} is assigned to {replicas}, but its ISR is {isr}"
                    found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)


def _apply(write: Write, assigned: Replicas, in_sync: Replicas) -> list[str]:
    """Applies a write to `assigned` and `in_sync`, and returns the partitions that it affects."""
    if (tp := parse_state_path(write.path)) is not None:
        state = write.state if write.type in WRITES else None
        return _update(in_sync, {str(tp): [] if state is None else state["isr"]})
    if not is_topic(write.path):
        return []
    topic = write.path.rpartition("/")[2]
    if write.type not in WRITES:
        return _update(assigned, {name: [] for name in assigned if name.rpartition("-")[0] == topic})
    return _update(
        assigned, {f"{topic}-{number}": replicas for number, replicas in assigned_replicas(write.data).items()}
    )


def _update(known: Replicas, changed: dict[str, Any]) -> list[str]:
    known |= changed
    return list(changed)
