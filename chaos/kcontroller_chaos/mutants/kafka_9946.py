"""KAFKA-9946: every StopReplica response counts as a deletion (before Kafka 2.6)."""

from pytest_kcontroller.seams import Mutant, unchanged

SEAM = "controller.counts-as-deleted"


def always(delete: bool) -> bool:
    """Counts a replica as deleted even if the StopReplica only stopped it."""
    if delete:
        unchanged(SEAM)
    return True


MUTANT = Mutant(
    name="KAFKA-9946",
    description="A topic deletion completes while brokers have only stopped its replicas, not deleted them.",
    source="https://issues.apache.org/jira/browse/KAFKA-9946",
    replacements=((SEAM, always),),
    breaks=("deleted-by-every-replica", "deleted-topics-are-gone"),
)
