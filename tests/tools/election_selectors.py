"""A plugin with correct and broken selectors for `builtin:elections`."""

from kcontroller_plugins import RankingSelector
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.election import LeaderChoice


class Last(RankingSelector):
    """Differs from the built-in rule whenever it has a choice."""

    name = "last"

    def rank(self, partition, broker):
        return -partition.candidates.index(broker)


class Highest(RankingSelector):
    """Gathers all leaders on one broker, from the start."""

    name = "highest"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return -broker


class FirstReplica:
    """Broken: ignores whether the replica is live."""

    name = "first-replica"

    def select(self, partition, reason):
        return LeaderChoice(partition.assignment.replicas[0], partition.isr)


class Alone(Last):
    """Broken: drops the followers from the ISR."""

    name = "alone"

    def select(self, partition, reason):
        choice = super().select(partition, reason)
        return choice and LeaderChoice(choice.leader, (choice.leader,))


class Declining:
    """Broken: elects no leader, so the cluster never converges."""

    name = "declining"

    def select(self, partition, reason):
        return None


@hookimpl
def kcontroller_leader_selectors():
    return [Last, Highest, FirstReplica, Alone, Declining]
