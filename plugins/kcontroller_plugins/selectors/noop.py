"""`noop`: leaves a partition unchanged."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView


class NoopSelector:
    """Keeps the current leader and ISR, if there is a leader (Kafka's NoOpLeaderSelector, up to 1.0).

    The controller rejects a dead leader and uses the default selector.
    """

    name = "noop"

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        if partition.leader < 0:
            return None
        return LeaderChoice(partition.leader, partition.isr, partition.assignment.replicas)


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [NoopSelector]
