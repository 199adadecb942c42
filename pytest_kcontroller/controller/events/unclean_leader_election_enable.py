"""UncleanLeaderElectionEnable: unclean elections were enabled, so offline partitions are retried."""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.term import Term


@dataclass(frozen=True, slots=True)
class UncleanLeaderElectionEnable(TermEvent):
    """The broker-level default was enabled. Source: KafkaController.processUncleanLeaderElectionEnable."""

    name = "UncleanLeaderElectionEnable"
    source = "unclean.leader.election.enable is enabled for all topics"
    metric = "UncleanLeaderElectionEnableRateAndTimeMs"

    async def process(self, term: Term) -> None:
        await term.partitions.trigger_online(self.name)


@dataclass(frozen=True, slots=True)
class TopicUncleanLeaderElectionEnable(TermEvent):
    """One topic's setting was enabled. Source: KafkaController.processTopicUncleanLeaderElectionEnable."""

    topic: str

    name = "TopicUncleanLeaderElectionEnable"
    source = "unclean.leader.election.enable is enabled for a topic"
    metric = "TopicUncleanLeaderElectionEnableRateAndTimeMs"

    async def process(self, term: Term) -> None:
        await term.partitions.trigger_online(self.name, self.topic)
