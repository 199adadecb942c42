"""A leader selector that keeps leadership off some brokers."""

from collections.abc import Sequence

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView


class Demote:
    """The demoted `brokers` lead only if no other replica can."""

    name = "demote"
    defines_preferred_leader = True  # also decide for new partitions, and while the first replica leads

    def __init__(self, brokers: Sequence[int] = ()) -> None:
        self.demoted = brokers

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        live = [broker for broker in partition.assignment.replicas if partition.brokers.live(broker)]
        live.sort(key=lambda broker: broker in self.demoted)  # demoted brokers last
        in_sync = [broker for broker in live if broker in partition.isr]
        if in_sync:
            isr = tuple(broker for broker in partition.isr if partition.brokers.live(broker))
            return LeaderChoice(in_sync[0], isr)
        if live and partition.unclean_allowed:
            return LeaderChoice(live[0], (live[0],))
        return None

    def kcontroller_check(self, partition: PartitionView, reason: ElectionReason, choice: LeaderChoice | None) -> None:
        """Your own rule. Tests, campaigns and the contract apply it to every choice."""
        others = [broker for broker in partition.assignment.replicas if broker not in self.demoted]
        able = [broker for broker in others if broker in partition.isr and partition.brokers.live(broker)]
        if choice is not None and able:
            assert choice.leader not in self.demoted, f"a demoted broker leads, although {able} could"


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [Demote]
