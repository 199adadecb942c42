"""KAFKA-6361: after two fast leader changes, a follower keeps records that its leader never had (before KIP-279)."""

from pytest_kcontroller.broker.log import Log
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.truncation-point"


def at_leaders_offset(log: Log, leader_epoch: int, leader_end_offset: int) -> tuple[int, bool]:
    """Ignores which epoch the leader's end offset belongs to. An undefined offset is handled as in the original."""
    correct: tuple[int, bool] = original(SEAM)(log, leader_epoch, leader_end_offset)
    point = correct if leader_end_offset < 0 else (min(leader_end_offset, log.end_offset), True)
    if point == correct:
        unchanged(SEAM)
    return point


MUTANT = Mutant(
    name="KAFKA-6361",
    description="A follower truncates to the leader's end offset of an epoch, even if that epoch is not its own.",
    source="https://issues.apache.org/jira/browse/KAFKA-6361",
    replacements=((SEAM, at_leaders_offset),),
    breaks=("replicas-equal-after-healing",),
)
