"""KAFKA-9539: a delayed StopReplica stops a replica that was assigned to the broker again (before Kafka 2.6).

No fault triggers it: the controller has one request in flight per broker, and brokers reject earlier controllers.
"""

from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.is-outdated-stop"


def never(leader_epoch: int, known: int) -> bool:
    """Accepts every StopReplica, as when the request had no leader epoch."""
    if not original(SEAM)(leader_epoch, known):
        unchanged(SEAM)
    return False


MUTANT = Mutant(
    name="KAFKA-9539",
    description="A broker stops or deletes a replica even if the StopReplica has a stale leader epoch.",
    source="https://issues.apache.org/jira/browse/KAFKA-9539",
    replacements=((SEAM, never),),
    breaks=("replicas-hosted-after-healing",),
)
