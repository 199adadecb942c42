"""KAFKA-6880: a leader serves a follower that has missed leader changes, and so has not truncated (before KIP-320)."""

from pytest_kcontroller.seams import Mutant, original, unchanged
from pytest_kcontroller.wire.errors import ErrorCode

SEAM = "broker.check-follower-epoch"


def any_epoch(requested: int, current: int) -> ErrorCode:
    if original(SEAM)(requested, current) == ErrorCode.NONE:
        unchanged(SEAM)
    return ErrorCode.NONE


MUTANT = Mutant(
    name="KAFKA-6880",
    description="A leader accepts a follower's requests from any leader epoch.",
    source="https://issues.apache.org/jira/browse/KAFKA-6880",
    replacements=((SEAM, any_epoch),),
    breaks=("replicas-equal-after-healing",),
)
