"""`preferred@0.8.0`: the rule of Kafka 0.8.0 to 1.0 for moving leadership back to a partition's first replica."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class PreferredSelector080:
    """Like `preferred`, but elects no leader if the first replica already leads (LeaderElectionNotNeeded). Since Kafka
    1.1, the controller checks that before the election.

    Source: kafka.controller.PreferredReplicaPartitionLeaderSelector and LeaderElectionNotNeededException (0.8.0 to 1.0).
    """

    name = "preferred@0.8.0"
    reasons = Recommended(["preferred"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        replicas = partition.assignment.replicas
        if not replicas or partition.leader == replicas[0]:
            return None
        if replicas[0] in partition.isr and partition.brokers.live(replicas[0]):
            return LeaderChoice(replicas[0], partition.isr, replicas)
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [PreferredSelector080]
