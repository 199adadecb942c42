"""KAFKA-13972: a replica added by a cancelled reassignment keeps running (Kafka 2.6 to 3.4).

The replica was never in sync, so it is removed without a new leader epoch, and the broker treats the StopReplica as
stale.
"""

from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.is-outdated-stop"


def unless_newer(leader_epoch: int, known: int) -> bool:
    if leader_epoch != known:
        unchanged(SEAM)
        return bool(original(SEAM)(leader_epoch, known))
    return True


MUTANT = Mutant(
    name="KAFKA-13972",
    description="A broker rejects a StopReplica that has the current leader epoch.",
    source="https://issues.apache.org/jira/browse/KAFKA-13972",
    replacements=((SEAM, unless_newer),),
    breaks=("removed-replicas-are-gone",),
)
