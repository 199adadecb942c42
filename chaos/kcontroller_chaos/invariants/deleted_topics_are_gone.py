"""After healing, nothing remains of a topic marked for deletion whose replicas are all on running nodes.

ZooKeeper's log must show no marker, topic znode or config, and no running node may host a replica. A topic that was
recreated under the same name is a different topic.

A leftover replica is never deleted, and a new topic of the same name would find it. A deletion may wait for a node that
is down. As in Kafka, a replica that a reassignment removed without its broker's knowledge may remain. So may the
config, if the controller was replaced after it had deleted the topic znode, and a client removed the marker.
"""

from collections.abc import Mapping

from kcontroller_chaos.analysis.facts.changes import MarkerChange
from kcontroller_chaos.analysis.facts.replay import Facts, facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import LIVENESS, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.history.typed import ZkTreeLine
from kcontroller_chaos.invariants import Invariant
from kcontroller_chaos.invariants._hosting import hosted
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path


class DeletedTopicsAreGone(Invariant):
    name = "deleted-topics-are-gone"
    kind = LIVENESS
    expected = "no marker, znode, config or replica remains of a deleted topic whose brokers are all running"
    source = "KAFKA-9946 (fixed in Kafka 2.6), KAFKA-1681 (fixed in Kafka 0.9)"

    def check(self, history: History) -> Verdict:
        if (tree := history.tree) is None:
            return Verdict.unknown("the run did not finish: no zk.tree event")
        facts = facts_of(history)
        deleted = {change.name: change.write.zxid for change in facts.topics if change.deleted}
        configs = _leftover_configs(facts, deleted)
        abandoned = _abandoned(facts, {topic: deleted[topic] for topic in configs})
        leftovers = _undeleted(tree)
        leftovers |= {topic: seen for topic, seen in configs.items() if topic not in abandoned}
        leftovers |= _leftover_replicas(history, tree, deleted)

        checks = len({*deleted, *tree["deleting"]})
        found: list[Verdict] = []
        for topic, seen in sorted(leftovers.items()):
            witness = {"topic": topic, "deleted_at": hex(deleted[topic]) if topic in deleted else None}
            found.append(Verdict.violated(checks, seen=seen, where=f"topic {topic} at the end", witness=witness))
        why = "whose marker a client removed before the next controller could finish the deletion"
        return first_of(found, checks).except_for(f"the config of {topic}, {why}" for topic in abandoned)


def _undeleted(tree: ZkTreeLine) -> dict[str, str]:
    brokers = {topic: set[int]() for topic in tree["deleting"]}
    for state in tree["partitions"]:
        if state["topic"] in brokers:
            brokers[state["topic"]].update(state["replicas"])
    return {
        topic: f"{topic} is still marked for deletion, although all its brokers are running: {sorted(replicas)}"
        for topic, replicas in brokers.items()
        if replicas.issubset(tree["brokers"])
    }


def _leftover_configs(facts: Facts, deleted: Mapping[str, int]) -> dict[str, str]:
    """Finds configs older than their topic's deletion. A newer one may be from a failed attempt to recreate the topic."""
    leftovers: dict[str, str] = {}
    for topic, zxid in deleted.items():
        path = config_path(TOPIC_CONFIGS, topic)
        changes = [
            change for change in facts.configs.get(path, ()) if not change.notified and change.write.type != "set"
        ]
        if not changes:
            continue
        last = changes[-1]
        if last.created and last.write.zxid < zxid and facts.last_topics[topic].deleted:
            leftovers[topic] = f"{path} remains after the deletion of {topic}"
    return leftovers


def _abandoned(facts: Facts, deleted: Mapping[str, int]) -> list[str]:
    """Finds the deletions that a later controller had no marker to resume. Kafka also deletes the config separately."""
    if not deleted:
        return []
    markers = {change.name: change for change in facts.changes if isinstance(change, MarkerChange)}
    withdrawn = {name for name, marker in markers.items() if marker.deleted and marker.write.own is None}
    return [topic for topic, zxid in deleted.items() if topic in withdrawn and max(facts.epochs, default=0) > zxid]


def _leftover_replicas(history: History, tree: ZkTreeLine, deleted: Mapping[str, int]) -> dict[str, str]:
    """Finds hosted replicas. Those that a reassignment had removed are exempt, because no deletion waits for them."""
    existing = {state["topic"] for state in tree["partitions"]}
    topics = {
        (node, partition): role["topic"]
        for (node, partition), role in hosted(history).items()
        if role["topic"] in deleted and role["topic"] not in existing
    }
    assigned = _last_assignments(history) if topics else {}
    leftovers: dict[str, str] = {}
    for (node, partition), topic in sorted(topics.items()):
        if partition in assigned and node not in assigned[partition]:
            continue
        if node in tree["brokers"]:
            leftovers.setdefault(topic, f"node {node} still hosts {partition}, but ZooKeeper has no topic {topic}")
    return leftovers


def _last_assignments(history: History) -> dict[str, tuple[int, ...]]:
    """Maps each partition to its replicas in the last write of its topic, even if the topic was deleted since."""
    return {
        f"{change.name}-{number}": assignment.replicas
        for change in facts_of(history).topics
        for number, assignment in change.partitions.items()
    }
