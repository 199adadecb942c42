"""KAFKA-6082 for the removal of topic deletion markers only. All other writes stay fenced."""

from kcontroller_chaos.mutants.kafka_6082 import any_epoch
from pytest_kcontroller.seams import Mutant

MUTANT = Mutant(
    name="KAFKA-6082-markers",
    description="A deposed controller removes requests to delete a topic; its other writes are fenced.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-deletion-markers", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
