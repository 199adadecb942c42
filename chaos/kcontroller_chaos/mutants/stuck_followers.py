"""A leader that stops all replication after the partition's first leader epoch."""

from pytest_kcontroller.seams import Mutant, original, unchanged
from pytest_kcontroller.wire.errors import ErrorCode

SEAM = "broker.check-follower-epoch"


def only_in_first_epoch(requested: int, current: int) -> ErrorCode:
    error: ErrorCode = original(SEAM)(requested, current)
    if current > 0 and error == ErrorCode.NONE:
        return ErrorCode.UNKNOWN_LEADER_EPOCH
    unchanged(SEAM)
    return error


MUTANT = Mutant(
    name="STUCK-FOLLOWERS",
    description="A leader rejects its followers' fetches after the first leader epoch.",
    source="this project",
    replacements=((SEAM, only_in_first_epoch),),
    breaks=("replicas-equal-after-healing",),
)
