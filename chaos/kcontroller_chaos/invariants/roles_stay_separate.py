"""With `controllers`, no Kafka broker becomes the controller, and no controller gets a replica.

Kafka may assign a new topic to a controller, which must be replaced before the partition's first state.
"""

from collections.abc import Iterator

from kcontroller_chaos.analysis.facts.changes import ControllerChange, StateChange, TopicChange
from kcontroller_chaos.analysis.facts.replay import facts_of
from kcontroller_chaos.analysis.violations import first_of
from kcontroller_chaos.checking import SAFETY, Verdict, Write, controller_id
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.cluster import TopicPartition


class RolesStaySeparate(Invariant):
    name = "roles-stay-separate"
    kind = SAFETY
    expected = "only a node of `controllers` is elected as the controller, and none of them has a replica"
    source = "this project: `controllers`"
    needs_controllers = True

    def check(self, history: History) -> Verdict:
        if not history.controllers:
            return Verdict.of(0, "the cluster has no `controllers`")
        checks = 0
        found: list[Verdict] = []
        for write, node in _elections(history):
            checks += 1
            if node not in history.controllers:
                seen = f"Kafka's broker {node} became the controller"
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=write.witness(node=node)))
        for write, tp, replicas in _replicas_in_use(history):
            checks += 1
            if misplaced := [node for node in history.controllers if node in replicas]:
                seen = f"{tp} has a replica on node {misplaced[0]}, which only controls"
                witness = write.witness(node=misplaced[0], topic=tp.topic, partition=tp.partition)
                found.append(Verdict.violated(checks, seen=seen, where=write.where, witness=witness))
        return first_of(found, checks)


def _elections(history: History) -> Iterator[tuple[Write, int]]:
    """Yields each creation of /controller by a node, and that node. A test may write the znode too."""
    facts = facts_of(history)
    for change in facts.changes:
        if not isinstance(change, ControllerChange) or not change.created:
            continue
        write = change.write
        node = facts.nodes.get(write.session)
        if node is None and write.zxid in facts.epochs:  # the harness may have missed a short session
            node = controller_id(write.data)
        if node is not None:
            yield write, node


def _replicas_in_use(history: History) -> Iterator[tuple[Write, TopicPartition, tuple[int, ...]]]:
    """Yields each write of a partition's state, or of its assignment once it has a state, and the brokers named."""
    with_state: set[TopicPartition] = set()
    for change in facts_of(history).changes:
        if isinstance(change, TopicChange):
            for number, assigned in change.partitions.items():
                tp = TopicPartition(change.name, number)
                if tp in with_state:
                    yield change.write, tp, assigned.replicas
        elif isinstance(change, StateChange) and change.deleted:
            with_state.discard(change.tp)
        elif isinstance(change, StateChange) and change.state is not None:
            with_state.add(change.tp)
            assignment = change.assignments.get(change.tp.partition)
            replicas = assignment.replicas if assignment else ()
            yield change.write, change.tp, (change.state.leader, *change.state.isr, *replicas)
