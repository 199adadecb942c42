"""`same-rack`: an example selector that keeps leadership close to the clients of the previous leader."""

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import PartitionView


class SameRackSelector(RankingSelector):
    """Elects the first live in-sync replica in the previous leader's rack, or else the first one in any rack.

    In an unclean election, every live replica is a candidate.
    """

    name = "same-rack"
    reasons = ("offline", "controlled_shutdown", "reassigned")

    def rank(self, partition: PartitionView, broker: int) -> bool:
        rack = partition.brokers.rack(partition.previous_leader)
        return rack is not None and partition.brokers.rack(broker) != rack


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [SameRackSelector]
