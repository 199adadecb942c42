"""KAFKA-6082 for the deletion of topic znodes only. All other writes stay fenced."""

from kcontroller_chaos.mutants.kafka_6082 import any_epoch
from pytest_kcontroller.seams import Mutant

MUTANT = Mutant(
    name="KAFKA-6082-deletions",
    description="A deposed controller deletes topic znodes and configs; its other writes are fenced.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-deleted-topics", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
