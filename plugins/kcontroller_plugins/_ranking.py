"""The base class of a selector that only ranks the candidates."""

from abc import ABC, abstractmethod
from types import MappingProxyType
from typing import Any

from kcontroller_plugins import _rank_order
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.plugin_defaults import plugin_defaults
from pytest_kcontroller.model.selection import replace_in_view


class RankingSelector(ABC):
    """Elects the candidate with the lowest `rank`, for any election reason. Ties go to the earlier replica.

    If all candidates of a `preferred` election tie, the result is Kafka's: the first replica, or else the current leader.
    """

    name: str

    @abstractmethod
    def rank(self, partition: PartitionView, broker: int) -> Any:
        """Returns a sort key for one of `partition.candidates`, such as a number, a boolean or a tuple.

        In a `preferred` election, `partition.brokers.leaders` does not count this partition, here and in
        `kcontroller_check`. Otherwise a rank by load would move the leader back and forth.
        """

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        """Returns the best candidate, and the ISR without the brokers that are not live."""
        candidates = partition.candidates
        if not candidates:
            return None
        partition = self._kcontroller_view(partition, reason)
        best = _rank_order.lowest_ranked({broker: self.rank(partition, broker) for broker in candidates})
        leader = best[0]
        if len(best) == len(candidates) and _kafka_keeps_leader(partition, reason):
            leader = partition.leader
        if leader not in partition.isr:
            return LeaderChoice(leader, (leader,))
        return LeaderChoice(leader, tuple(filter(partition.brokers.live, partition.isr)))

    @staticmethod
    def _kcontroller_view(partition: PartitionView, reason: ElectionReason) -> PartitionView:
        """Returns the view for `rank` and for the own rule, which must agree."""
        if reason != ElectionReason.PREFERRED or partition.brokers.leaders(partition.leader) <= 0:
            return partition
        counts = dict(partition.brokers.leader_counts.items())
        counts[partition.leader] -= 1
        table = partition.brokers.with_leader_counts(MappingProxyType(counts))
        return replace_in_view(partition, partition.assignment, table, partition.log_ends)


def _kafka_keeps_leader(partition: PartitionView, reason: ElectionReason) -> bool:
    """Kafka's preferred election moves a leadership only to the first replica."""
    return (
        reason == ElectionReason.PREFERRED
        and partition.leader in partition.candidates
        and partition.assignment.replicas[0] not in partition.candidates
        and plugin_defaults().equal_ranks_follow_kafka
    )
