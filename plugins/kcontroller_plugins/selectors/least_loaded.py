"""`least-loaded`: an example selector that spreads leaders evenly."""

from __future__ import annotations

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView


class LeastLoadedSelector:
    """Elects the live in-sync replica whose broker leads the fewest partitions. Ties go to the first assigned replica.

    In an unclean election, every live replica is a candidate.
    """

    name = "least-loaded"
    reasons = ("offline", "controlled_shutdown", "reassigned")

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        live = [r for r in partition.assignment.replicas if brokers.live(r)]
        if in_sync := [r for r in live if r in partition.isr]:
            return LeaderChoice(min(in_sync, key=brokers.leaders), tuple(filter(brokers.live, partition.isr)))
        if partition.unclean_allowed and live:
            leader = min(live, key=brokers.leaders)
            return LeaderChoice(leader, (leader,))
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [LeastLoadedSelector]
