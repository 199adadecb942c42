"""After healing, every running node's metadata matches ZooKeeper: live brokers, partition leaders and ISRs.

Stale metadata sends clients to the wrong broker. The check compares the controller, the live brokers, and each
partition's leader, leader epoch, ISR and version. With `controllers`, it reads each Kafka broker's own Metadata
response, which has the replicas instead of the version.
"""

from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import silent_nodes
from pytest_kcontroller.cluster.tree import metadata_pairs
from pytest_kcontroller.model.history import RunEnded
from pytest_kcontroller.utils.text import format_value


class MetadataAgreesAfterHealing(Invariant):
    name = "metadata-agrees-after-healing"
    kind = LIVENESS
    expected = "every running node's metadata has the same brokers and partition states as ZooKeeper"
    source = "kafka.controller.ControllerBrokerRequestBatch (UpdateMetadata to every live broker); KAFKA-4443"

    def check(self, history: History) -> Verdict:
        tree = history.tree
        reports = history.metadata.values()
        if tree is not None and not reports and history.has_kafkas_controller:
            return Verdict.of(0)  # only built-in nodes report their metadata
        if tree is None or not reports:
            return Verdict.unknown("the run did not finish: no node.metadata or zk.tree event")
        checks = 0
        found: list[Verdict] = []
        for event in reports:
            for subject, expected, seen in metadata_pairs(tree, event["metadata"]):
                checks += 1
                if expected != seen:
                    message = f"node {event['node']} has {format_value(seen)} for {subject}, "
                    message += f"but ZooKeeper has {format_value(expected)}"
                    witness = {"node": event["node"], "what": subject, "told": seen, "zookeeper": expected}
                    aspect = "cluster" if subject in ("controller", "brokers") else "partition"
                    found.append(Violation(checks=checks, seen=message, where=subject, witness=witness, aspect=aspect))

        silent = silent_nodes(history)
        if history.controllers:
            unread = (node for node in tree["brokers"] if node not in (*history.controllers, *history.metadata))
            silent += [f"node {node}, which did not respond to a Metadata request" for node in unread]
        # Only a campaign records `run.ended`. A test may have paused a silent node on purpose.
        if silent and not found and history.of(RunEnded):
            return Verdict.unknown(f"no metadata of {silent[0]}")
        return first_of(found, checks).except_for(silent)
