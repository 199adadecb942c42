"""`same-rack`: an example selector that keeps leadership close to the clients of the previous leader."""

from __future__ import annotations

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView


class SameRackSelector:
    """Elects the first live in-sync replica in the previous leader's rack, or else the first one in any rack.

    In an unclean election, every live replica is a candidate.
    """

    name = "same-rack"
    reasons = ("offline", "controlled_shutdown", "reassigned")

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        rack = brokers.rack(partition.previous_leader)
        live = [r for r in partition.assignment.replicas if brokers.live(r)]
        if rack is not None:
            live.sort(key=lambda r: brokers.rack(r) != rack)
        if in_sync := [r for r in live if r in partition.isr]:
            return LeaderChoice(in_sync[0], tuple(filter(brokers.live, partition.isr)))
        if partition.unclean_allowed and live:
            return LeaderChoice(live[0], (live[0],))
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [SameRackSelector]
