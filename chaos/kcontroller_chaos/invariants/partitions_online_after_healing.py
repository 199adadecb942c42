"""After healing, every partition that has a live in-sync replica has a live leader.

As in Kafka, a partition with no live in-sync replica may stay offline. A partition that never had a leader and is
then reassigned gets one only at the next failover or start of a broker.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import Event, History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import ReplicasReassigned
from pytest_kcontroller.model.text import format_item, format_value


class PartitionsOnlineAfterHealing(Invariant):
    name = "all-led-after-healing"
    kind = LIVENESS
    expected = "every partition with a live in-sync replica has a live leader"
    source = "kafka.controller.PartitionStateMachine.triggerOnlinePartitionStateChange (failover, broker start)"

    def check(self, history: History) -> Verdict:
        if (tree := history.tree) is None:
            return Verdict.unknown("the run did not finish: no zk.tree event")
        live = tree["brokers"]
        checks = 0
        found: list[Verdict] = []
        for partition in tree["partitions"]:
            if partition["topic"] in tree["deleting"]:
                continue  # a topic that is being deleted has no leaders
            leader = partition["leader"]
            isr = partition["isr"]
            candidates = _first_candidates(history, partition) if isr is None else isr
            may_be_led = leader in live or any(broker in live for broker in candidates)
            checks += may_be_led
            if leader in live or not may_be_led:
                continue
            name = f"{partition['topic']}-{partition['partition']}"
            seen = f"leader {format_value(leader)}, ISR {format_item(isr)}, live brokers {format_item(live)}"
            witness = {"topic": partition["topic"], "partition": partition["partition"], "leader": leader, "live": live}
            found.append(Verdict.violated(checks, seen=seen, where=name, witness=witness))
        return first_of(found, checks)


def _first_candidates(history: History, partition: Event) -> list[int]:
    """Returns the replicas of a partition without a state, except those added since the controller last had to elect."""
    facts = facts_of(history)
    name = (partition["topic"], partition["partition"])
    starts_us = [one.start_us for tenures in (facts.controllers, *facts.brokers.values()) for one in tenures]
    moves_us = [e["t_us"] for e in history.of(ReplicasReassigned) if (e["topic"], e["partition"]) == name]
    is_waiting = bool(moves_us) and moves_us[-1] > max(starts_us, default=0)
    return [replica for replica in partition["replicas"] if not (is_waiting and replica in partition["adding"])]
