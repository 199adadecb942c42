"""`preferred`: Kafka 3.9's rule for moving leadership back to a partition's first replica.

It replaces PreferredReplicaPartitionLeaderSelector, whose exact rule is `preferred@0.8.0`.
"""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class PreferredSelector:
    """Elects the first assigned replica if it is live and in the ISR. The ISR is unchanged.

    It may re-elect the current leader; since Kafka 1.1, the caller filters out those partitions. Source:
    kafka.controller.PartitionLeaderElectionAlgorithms.preferredReplicaPartitionLeaderElection.
    """

    name = "preferred"
    reasons = Recommended(["preferred"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        replicas = partition.assignment.replicas
        if replicas and replicas[0] in partition.isr and partition.brokers.live(replicas[0]):
            return LeaderChoice(replicas[0], partition.isr, replicas)
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [PreferredSelector]
