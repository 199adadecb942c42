"""KAFKA-9212: during a reassignment, UpdateMetadata carries the previous leader epoch (Kafka 2.4.0)."""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.seams import Mutant

SEAM = "controller.keep-bumped"


def forget(context: Context, tp: TopicPartition, before: LeaderAndIsr) -> None:
    """Restores the old partition state in the controller's context, from which UpdateMetadata is built."""
    context.set_leadership({tp: before})


MUTANT = Mutant(
    name="KAFKA-9212",
    description="The controller forgets the leader epoch that a reassignment has raised.",
    source="https://issues.apache.org/jira/browse/KAFKA-9212",
    replacements=((SEAM, forget),),
    breaks=("metadata-agrees-after-healing",),
)
