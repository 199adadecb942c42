"""A leader selector that keeps leadership off some brokers."""

from collections.abc import Sequence

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView


class Demote(RankingSelector):
    """The demoted `brokers` lead only if no other replica can."""

    name = "demote"
    defines_preferred_leader = True  # also decide for new partitions, and while the first replica leads

    def __init__(self, brokers: Sequence[int] = ()) -> None:
        self.demoted = brokers

    def rank(self, partition: PartitionView, broker: int) -> bool:
        return broker in self.demoted  # the lowest rank leads

    def kcontroller_check(self, partition: PartitionView, reason: ElectionReason, choice: LeaderChoice | None) -> None:
        """Your own rule. Tests, campaigns and the contract apply it to every choice."""
        able = [broker for broker in partition.candidates if broker not in self.demoted]
        if choice is not None and able:
            assert choice.leader not in self.demoted, f"a demoted broker leads, although {able} could"


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [Demote]
