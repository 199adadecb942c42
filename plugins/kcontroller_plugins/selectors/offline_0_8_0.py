"""`offline@0.8.0`: Kafka 0.8.0's rule for a partition that lost its leader."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class OfflineSelector080:
    """Like `offline`, but uses ISR order instead of assignment order, so leaders pile up on the brokers that returned
    first. Always allows an unclean election.

    If the config forbids unclean elections, the controller rejects such a choice and uses the default selector. Source:
    kafka.controller.OfflinePartitionLeaderSelector (0.8.0). That class's later, safe rule is `offline`.
    """

    name = "offline@0.8.0"
    reasons = Recommended(["offline"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        live = tuple(r for r in partition.assignment.replicas if partition.brokers.live(r))
        if in_sync := tuple(r for r in partition.isr if partition.brokers.live(r)):
            return LeaderChoice(in_sync[0], in_sync, live)
        return LeaderChoice(live[0], (live[0],), live) if live else None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [OfflineSelector080]
