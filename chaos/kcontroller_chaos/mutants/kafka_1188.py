"""KAFKA-1188: only the leader is notified when a follower leaves the ISR (before Kafka 0.8.2)."""

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "controller.told-of-removal"


def only_the_leader(replicas: tuple[int, ...], broker: int, state: LeaderAndIsr) -> list[int]:
    """Notifies only the leader, if any, of an ISR change, so the other followers keep the old leader epoch."""
    recipients = [r for r in replicas if r == state.leader]
    if recipients == original(SEAM)(replicas, broker, state):
        unchanged(SEAM)
    return recipients


MUTANT = Mutant(
    name="KAFKA-1188",
    description="Followers are not sent the new leader epoch when another follower dies.",
    source="https://issues.apache.org/jira/browse/KAFKA-1188",
    replacements=((SEAM, only_the_leader),),
    breaks=("replicas-hosted-after-healing",),
)
