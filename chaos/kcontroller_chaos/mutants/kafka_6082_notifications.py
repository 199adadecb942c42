"""KAFKA-6082 for the removal of notifications and admin requests only. All other writes stay fenced."""

from kcontroller_chaos.mutants.kafka_6082 import any_epoch
from pytest_kcontroller.seams import Mutant

MUTANT = Mutant(
    name="KAFKA-6082-notifications",
    description="A deposed controller deletes notifications and preferred election requests meant for its successor.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-notifications", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
