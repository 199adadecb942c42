"""KAFKA-6082 for topic znode writes only. All other writes stay fenced."""

from kcontroller_chaos.mutants.kafka_6082 import any_epoch
from pytest_kcontroller.seams import Mutant

MUTANT = Mutant(
    name="KAFKA-6082-topics",
    description="A deposed controller's topic znode writes succeed; its other writes are fenced.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-topics", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
