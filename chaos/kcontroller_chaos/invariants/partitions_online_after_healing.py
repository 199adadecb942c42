"""After healing, every partition that has a live in-sync replica has a live leader.

As in Kafka, a partition with no live in-sync replica may stay offline.
"""

from __future__ import annotations

from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.text import format_item, format_value


class PartitionsOnlineAfterHealing(Invariant):
    name = "all-led-after-healing"
    kind = LIVENESS
    expected = "every partition with a live in-sync replica has a live leader"
    source = "kafka.controller.PartitionStateMachine.triggerOnlinePartitionStateChange (failover, broker start)"

    def check(self, history: History) -> Verdict:
        if (tree := history.tree) is None:
            return Verdict.unknown("the run did not finish: no zk.tree event")
        live, checks = tree["brokers"], 0
        found: list[Verdict] = []
        for partition in tree["partitions"]:
            if partition["topic"] in tree["deleting"]:
                continue  # a topic that is being deleted has no leaders
            leader, isr = partition["leader"], partition["isr"]
            candidates = partition["replicas"] if isr is None else isr
            may_be_led = leader in live or any(broker in live for broker in candidates)
            checks += may_be_led
            if leader in live or not may_be_led:
                continue
            name = f"{partition['topic']}-{partition['partition']}"
            seen = f"leader {format_value(leader)}, ISR {format_item(isr)}, live brokers {format_item(live)}"
            witness = {"topic": partition["topic"], "partition": partition["partition"], "leader": leader, "live": live}
            found.append(Verdict.violated(checks, seen=seen, where=name, witness=witness))
        return first_of(found, checks)
