"""`controlled-shutdown@0.8.0`: Kafka 0.8.0's rule for a partition whose leader is in controlled shutdown."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class ControlledShutdownSelector080:
    """Like `controlled-shutdown`, but uses ISR order instead of assignment order. The current leader leaves the ISR
    even if it is not shutting down.

    Source: kafka.controller.ControlledShutdownLeaderSelector (0.8.0).
    """

    name = "controlled-shutdown@0.8.0"
    reasons = Recommended(["controlled_shutdown"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        isr = tuple(r for r in partition.isr if r != partition.leader and not brokers.shutting_down(r))
        recipients = tuple(r for r in partition.assignment.replicas if brokers.registered(r))
        return LeaderChoice(isr[0], isr, recipients) if isr else None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [ControlledShutdownSelector080]
