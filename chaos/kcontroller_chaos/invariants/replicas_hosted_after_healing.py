"""After healing, every running node hosts its assigned replicas with the leader and leader epoch stored in ZooKeeper.

Only partitions with a live leader count: as in Kafka, a broker does not follow a leader that it does not know to be
alive. Three cases are exempt: a node with a failed log directory, a topic whose id was replaced, and a replica that is
blocked by the leftover of an earlier topic with the same name, if a fault, a failover or a tool has caused that.
Without timed invariants, or for a broker that is not built in, any failover or second registration of that broker
counts as the cause. So does a fault on it, on the controller or on ZooKeeper that began before the name was used
again, unless the fault affected only clients.

Detects a broker whose restart went unnoticed, or that obeyed a delayed request (KAFKA-9539).
"""

from kcontroller_chaos.analysis.leftovers import leftovers
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import (
    hosted,
    silent_nodes,
    with_failed_log_dirs,
    with_replaced_ids,
)
from pytest_kcontroller.model.cluster import TopicPartition


class ReplicasHostedAfterHealing(Invariant):
    name = "replicas-hosted-after-healing"
    kind = LIVENESS
    expected = "every running node hosts its assigned replicas with the leader epoch stored in ZooKeeper"
    source = "KAFKA-7235 (fixed in Kafka 2.2), KAFKA-1188 (fixed in Kafka 0.8.2)"

    def check(self, history: History) -> Verdict:
        if (tree := history.tree) is None:
            return Verdict.unknown("the run did not finish: no zk.tree event")
        roles = hosted(history)
        failed = with_failed_log_dirs(history)
        checks = 0
        replaced = with_replaced_ids(history)
        found: list[Verdict] = []
        excused = silent_nodes(history)
        for partition in tree["partitions"]:
            for node in partition["replicas"]:
                if partition["leader"] not in tree["brokers"] or node not in history.statuses:
                    continue
                tp = TopicPartition(partition["topic"], partition["partition"])
                name = str(tp)
                role = roles.get((node, name), {})
                if role and role["t_us"] < leftovers(history).recreated_us(tp.topic):
                    role = {}  # it belongs to a deleted topic of the same name
                current = all(role.get(key) == partition[key] for key in ("leader", "leader_epoch"))
                if not current and (tp.topic in replaced or leftovers(history).may_block(node, tp)):
                    excused.append(f"{name} on node {node}, which has the topic under another id")
                    continue
                if not current and node in failed and (not role or name in failed[node]):
                    excused.append(f"{name} on node {node}, whose log directory has failed")
                    continue
                checks += 1
                if current:
                    continue
                actual = f"leader {role['leader']} with leader epoch {role['leader_epoch']}" if role else "no replica"
                seen = (
                    f"node {node} has {actual} for {name}, "
                    f"but ZooKeeper has leader {partition['leader']} with leader epoch {partition['leader_epoch']}"
                )
                witness = {"node": node, "topic": partition["topic"], "partition": partition["partition"]}
                witness |= {"leader_epoch": partition["leader_epoch"], "hosted": role.get("leader_epoch")}
                where = f"node {node} at the end"
                found.append(Verdict.violated(checks, seen=seen, where=where, witness=witness))
        return first_of(found, checks).except_for(excused)
