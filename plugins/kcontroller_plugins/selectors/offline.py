"""`offline`: Kafka 3.9's rule for a partition that lost its leader.

OfflinePartitionLeaderSelector has the same rule in Kafka 0.8.2 to 1.0. It throws NoReplicaOnlineException where this
selector returns None.
"""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class OfflineSelector:
    """Elects the first live assigned replica that is in the ISR, and removes dead members from the ISR.

    If no ISR member is live and unclean elections are allowed, the first live assigned replica becomes the leader and
    the only ISR member. Source: kafka.controller.PartitionLeaderElectionAlgorithms.offlinePartitionLeaderElection.
    """

    name = "offline"
    reasons = Recommended(["offline"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        live = tuple(r for r in partition.assignment.replicas if partition.brokers.live(r))
        if (clean := next((r for r in live if r in partition.isr), None)) is not None:
            return LeaderChoice(clean, tuple(r for r in partition.isr if partition.brokers.live(r)), live)
        if partition.unclean_allowed and live:
            return LeaderChoice(live[0], (live[0],), live)
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [OfflineSelector]
