"""`controlled-shutdown`: Kafka 3.9's rule for a partition whose leader is in controlled shutdown.

ControlledShutdownLeaderSelector elects the same leader in Kafka 0.10 to 1.0. Before, see `controlled-shutdown@0.8.2`.
"""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class ControlledShutdownSelector:
    """Elects the first assigned replica that is registered, in the ISR and not shutting down.

    All shutting-down brokers leave the ISR; dead ones are removed elsewhere. The old leader is notified too, so that it
    stops leading at once (KAFKA-7482). Source:
    kafka.controller.PartitionLeaderElectionAlgorithms.controlledShutdownPartitionLeaderElection.
    """

    name = "controlled-shutdown"
    reasons = Recommended(["controlled_shutdown"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        brokers = partition.brokers
        isr = partition.isr
        recipients = tuple(r for r in partition.assignment.replicas if brokers.registered(r))
        for replica in recipients:
            if replica in isr and not brokers.shutting_down(replica):
                return LeaderChoice(replica, tuple(r for r in isr if not brokers.shutting_down(r)), recipients)
        return None


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [ControlledShutdownSelector]
