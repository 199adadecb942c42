"""`controlled-shutdown@0.8.2`: the rule of Kafka 0.8.2 and 0.9 for a partition whose leader is in controlled shutdown."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class ControlledShutdownSelector082:
    """Like `controlled-shutdown`, but elects the first remaining ISR member in ISR order (KAFKA-3670), even if it is
    not registered. Kafka 0.9 has the same rule.

    The controller rejects an unregistered leader and uses the default selector. Source:
    kafka.controller.ControlledShutdownLeaderSelector (0.8.2 and 0.9).
    """

    name = "controlled-shutdown@0.8.2"
    reasons = Recommended(["controlled_shutdown"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        isr = tuple(r for r in partition.isr if not brokers.shutting_down(r))
        recipients = tuple(r for r in partition.assignment.replicas if brokers.registered(r))
        return LeaderChoice(isr[0], isr, recipients) if isr else None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [ControlledShutdownSelector082]
