"""Controller metrics, under Kafka's names.

Rates are reported as counts, and times as count, total and maximum. Source: kafka.controller.ControllerStats,
KafkaController, ControllerEventManager (3.9).
"""

from dataclasses import dataclass, field

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.controller.transitions import ReplicaState
from pytest_kcontroller.model.cluster import TopicPartition

QUEUE_TIME = "EventQueueTimeMs"
TIMERS = (
    QUEUE_TIME,
    "AutoLeaderBalanceRateAndTimeMs",
    "ControlledShutdownRateAndTimeMs",
    "ControllerChangeRateAndTimeMs",
    "IsrChangeRateAndTimeMs",
    "LeaderAndIsrResponseReceivedRateAndTimeMs",
    "LeaderElectionRateAndTimeMs",
    "ListPartitionReassignmentRateAndTimeMs",
    "LogDirChangeRateAndTimeMs",
    "ManualLeaderBalanceRateAndTimeMs",
    "PartitionReassignmentRateAndTimeMs",
    "TopicChangeRateAndTimeMs",
    "TopicDeletionRateAndTimeMs",
    "TopicUncleanLeaderElectionEnableRateAndTimeMs",
    "UncleanLeaderElectionEnableRateAndTimeMs",
    "UpdateMetadataResponseReceivedRateAndTimeMs",
)
"""These exist before their first event. Kafka 3.9 lacks the last, and also times ControllerShutdown and UpdateFeatures."""


@dataclass(slots=True)
class Timer:
    """The count, total and maximum of durations."""

    count: int = 0
    total_us: int = 0
    max_us: int = 0

    def add(self, us: int) -> None:
        self.count += 1
        self.total_us += us
        self.max_us = max(self.max_us, us)

    def to_json(self) -> dict[str, object]:
        return {"count": self.count, "total_ms": self.total_us / 1000, "longest_ms": self.max_us / 1000}


@dataclass(slots=True)
class Metrics:
    """The controller's timers and counters, accumulated since the node's process started."""

    timers: dict[str, Timer] = field(default_factory=lambda: {name: Timer() for name in TIMERS})
    unclean_elections: int = 0

    def count_unclean_election(self) -> None:
        """Counts a partition that got a leader from outside its ISR."""
        self.unclean_elections += 1

    def waited(self, us: int) -> None:
        """Adds the time that an event spent in the queue."""
        self.timers[QUEUE_TIME].add(us)

    def handled(self, event: Event, us: int) -> None:
        """Adds the time taken to handle an event, whether or not it failed."""
        if event.metric is not None:
            if event.metric not in self.timers:
                self.timers[event.metric] = Timer()
            self.timers[event.metric].add(us)

    def to_json(self, context: Context | None, queue_size: int) -> dict[str, object]:
        """Returns all metrics by name. Without a `context` (not the active controller) the gauges are 0, as in Kafka."""
        timers = {name: timer.to_json() for name, timer in sorted(self.timers.items())}
        return {
            **_gauges(context),
            "EventQueueSize": queue_size,
            "UncleanLeaderElectionsPerSec": self.unclean_elections,
            **timers,
        }


def _gauges(context: Context | None) -> dict[str, int]:
    known = Context(0, 0) if context is None else context
    deletions = known.deletions
    to_delete = known.replicas_of(deletions.queued)
    deleted = [known.replica_state(tp, broker) for broker, hosted in to_delete.items() for tp in hosted]
    return {
        "ActiveControllerCount": int(context is not None),
        "ActiveBrokerCount": sum(broker not in known.controllers for broker in known.brokers),
        "FencedBrokerCount": 0,  # KRaft only
        "GlobalTopicCount": len(known.topics()),
        "GlobalPartitionCount": len(known.leadership),
        "OfflinePartitionsCount": known.offline_partition_count,
        "PreferredReplicaImbalanceCount": sum(_is_imbalanced(known, tp) for tp in known.leadership),
        "TopicsToDeleteCount": len(deletions.queued),
        "TopicsIneligibleToDeleteCount": len(deletions.ineligible),
        "ReplicasToDeleteCount": sum(state is not ReplicaState.DELETION_SUCCESSFUL for state in deleted),
        "ReplicasIneligibleToDeleteCount": sum(state is ReplicaState.DELETION_INELIGIBLE for state in deleted),
    }


def _is_imbalanced(context: Context, tp: TopicPartition) -> bool:
    """Whether the preferred replica is not the leader. One that is being added counts only once it is in sync."""
    if (assignment := context.assignments.get(tp)) is None or not assignment.replicas or context.to_be_deleted(tp):
        return False
    preferred = assignment.replicas[0]
    state = context.leadership[tp]
    return preferred in state.isr if preferred in assignment.adding else preferred != state.leader
