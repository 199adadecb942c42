"""KAFKA-14424: a reassignment is cancelled although only its new replicas could lead. Kafka 3.9 still has this bug."""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import Assignment, TopicPartition
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "controller.keeps-in-sync"


def unchecked(context: Context, tp: TopicPartition, assignment: Assignment) -> bool:
    if original(SEAM)(context, tp, assignment):
        unchanged(SEAM)
    return True


MUTANT = Mutant(
    name="KAFKA-14424",
    description="A reassignment is cancelled although that leaves the partition with no possible leader.",
    source="https://issues.apache.org/jira/browse/KAFKA-14424",
    replacements=((SEAM, unchecked),),
    breaks=("isr-keeps-a-replica",),
    in_kafka=True,
)
