"""A partition's leader is -1 or in the ISR, and only assigned replicas join the ISR.

A replica that is removed from the assignment may leave the ISR in a later write.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.liveness.violations import first_of
from kcontroller_chaos.checking import SAFETY, WRITES, Verdict, assigned_replicas, is_topic, writes
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.text import format_item, format_value
from pytest_kcontroller.zookeeper.znodes import parse_state_path


class LeaderInIsr(Invariant):
    name = "leader-in-isr"
    kind = SAFETY
    expected = "the leader is -1 or in the ISR, and only assigned replicas join the ISR"
    source = "kafka.controller.PartitionLeaderElectionAlgorithms; KIP-497 for changes of the ISR"

    def check(self, history: History) -> Verdict:
        assigned: dict[str, dict[int, list[int]]] = {}
        in_sync: dict[tuple[str, int], list[int]] = {}
        checks = 0
        found: list[Verdict] = []
        for write in writes(history):
            if write.type not in WRITES:
                in_sync.pop(parse_state_path(write.path) or ("", 0), None)
                continue
            if is_topic(write.path):
                assigned[write.path.rpartition("/")[2]] = assigned_replicas(write.data)
            if (tp := parse_state_path(write.path)) is None or (state := write.state) is None:
                continue
            checks += 1
            leader, isr = state["leader"], state["isr"]
            known = assigned.get(tp.topic)  # empty if the topic znode is unreadable
            replicas = known.get(tp.partition, []) if known else isr
            before, in_sync[tp] = in_sync.get(tp, []), isr
            if (leader != NO_LEADER and leader not in isr) or any(r not in replicas and r not in before for r in isr):
                seen = f"leader {format_value(leader)}, ISR {format_item(isr)}, assignment {format_item(replicas)}"
                witness = write.witness(leader=leader, isr=isr, assignment=replicas)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)
