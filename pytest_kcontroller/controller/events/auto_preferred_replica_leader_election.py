"""AutoPreferredReplicaLeaderElection: periodically moves leadership to preferred replicas if it is imbalanced.

In older Kafka, autoRebalanceScheduler runs checkAndTriggerPartitionRebalance.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.events.replica_leader_election import elect
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import PartitionState
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.model.election import ElectionType
from pytest_kcontroller.model.kafka_config import (
    AUTO_LEADER_REBALANCE,
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS,
    LEADER_IMBALANCE_PER_BROKER_PERCENTAGE,
)
from pytest_kcontroller.utils.turns import Chunks

INITIAL_DELAY_S = 5
"""The delay between a failover and the first check."""


@dataclass(frozen=True, slots=True)
class AutoPreferredReplicaLeaderElection(TermEvent):
    """Rebalances leaders, even during reassignments (KafkaController.checkAndTriggerAutoLeaderRebalance, 3.4+)."""

    name = "AutoPreferredReplicaLeaderElection"
    source = "a timer, if auto.leader.rebalance.enable"
    metric = "AutoLeaderBalanceRateAndTimeMs"

    async def process(self, term: Term) -> None:
        try:
            if term.selector_defines_preferred:
                await elect(term, await _electable(term.context), ElectionType.PREFERRED)
                return
            max_percent = LEADER_IMBALANCE_PER_BROKER_PERCENTAGE.of(term.config)
            for broker, preferred in (await _by_preferred(term.context)).items():
                candidates = misplaced(term.context, broker, preferred, max_percent=max_percent)
                if candidates:
                    await elect(term, candidates, ElectionType.PREFERRED)
        finally:
            term.schedule(LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS.of(term.config), self)


def schedule_first(term: Term) -> None:
    """Schedules the first check after a failover, if auto.leader.rebalance.enable is set."""
    if AUTO_LEADER_REBALANCE.of(term.config):
        term.schedule(INITIAL_DELAY_S, AutoPreferredReplicaLeaderElection())


def misplaced(
    context: Context, broker: int, preferred: Sequence[TopicPartition], *, max_percent: int
) -> list[TopicPartition]:
    """Returns the partitions in `preferred` that `broker` could lead but does not.

    Returns none unless other brokers lead more than `max_percent` of them. A partition with no state counts as
    balanced.
    """
    leadership = context.leadership
    elsewhere = [tp for tp in preferred if tp in leadership and leadership[tp].leader != broker]
    if len(elsewhere) * 100 <= max_percent * len(preferred):
        return []
    online = [tp for tp in elsewhere if context.online(tp, broker) and broker in leadership[tp].isr]
    return context.excluding_deleted(online)


async def _electable(context: Context) -> list[TopicPartition]:
    """Returns the partitions that have an online replica in their ISR."""
    electable: list[TopicPartition] = []
    async for chunk in Chunks(context.partitions_in(PartitionState.ONLINE, PartitionState.OFFLINE)):
        for tp in chunk:
            state = context.leadership.get(tp)
            if state is not None and any(context.online(tp, member) for member in state.isr):
                electable.append(tp)
    return electable


async def _by_preferred(context: Context) -> Mapping[int, list[TopicPartition]]:
    """Groups partitions by preferred replica, both sorted. Skips topics queued for deletion."""
    preferred: dict[int, list[TopicPartition]] = {}
    async for chunk in Chunks(context.partitions()):
        for tp in chunk:
            if not context.to_be_deleted(tp) and (replicas := context.assignments[tp].replicas):
                preferred.setdefault(replicas[0], []).append(tp)
    return dict(sorted(preferred.items()))
