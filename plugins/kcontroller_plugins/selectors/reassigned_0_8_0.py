"""`reassigned@0.8.0`: Kafka 0.8.0's rule for a partition whose leader is not in the target of its reassignment."""

from pytest_kcontroller.hookspecs import LeaderSelector, hookimpl
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
from pytest_kcontroller.model.selection import Recommended


class ReassignedSelector080:
    """Like `reassigned`, but elects the first live target replica even if it is out of sync, which can lose records.

    The controller rejects an out-of-sync leader and uses the default selector. Source:
    kafka.controller.ReassignedPartitionLeaderSelector (0.8.0). That class's later, safe rule is `reassigned`.
    """

    name = "reassigned@0.8.0"
    reasons = Recommended(["reassigned"])

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        targets = partition.assignment.target
        leader = next((replica for replica in targets if partition.brokers.live(replica)), None)
        return None if leader is None else LeaderChoice(leader, partition.isr, targets)


@hookimpl
def kcontroller_leader_selectors() -> list[type[LeaderSelector]]:
    return [ReassignedSelector080]
