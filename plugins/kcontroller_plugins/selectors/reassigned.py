"""`reassigned`: Kafka 3.9's rule for a partition whose leader is not in the target of its reassignment.

ReassignedPartitionLeaderSelector has the same rule in Kafka 0.8.1 to 1.0.
"""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class ReassignedSelector:
    """Elects the first target replica that is live and in the ISR. The ISR is unchanged.

    Source: kafka.controller.PartitionLeaderElectionAlgorithms.reassignPartitionLeaderElection.
    """

    name = "reassigned"
    reasons = Recommended(["reassigned"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        for replica in (targets := partition.assignment.target):
            if replica in partition.isr and partition.brokers.live(replica):
                return LeaderChoice(replica, partition.isr, targets)
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [ReassignedSelector]
