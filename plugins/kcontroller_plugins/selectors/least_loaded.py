"""`least-loaded`: an example selector that spreads leaders evenly."""

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import PartitionView


class LeastLoadedSelector(RankingSelector):
    """Elects the live in-sync replica whose broker leads the fewest partitions. Ties go to the first assigned replica.

    In an unclean election, every live replica is a candidate.
    """

    name = "least-loaded"
    reasons = ("offline", "controlled_shutdown", "reassigned")

    def rank(self, partition: PartitionView, broker: int) -> int:
        return partition.brokers.leaders(broker)


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [LeastLoadedSelector]
