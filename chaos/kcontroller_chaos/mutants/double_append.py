"""A leader that appends some batches twice, although their producer sent them once."""

from pytest_kcontroller.broker.log import Appended, Log
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.append-as-leader"
EVERY = 10


def twice(log: Log, records: bytes, leader_epoch: int) -> Appended:
    """The log itself rejects the second copy from an idempotent producer."""
    appended: Appended = original(SEAM)(log, records, leader_epoch)
    if appended.end_offset % EVERY or original(SEAM)(log, records, leader_epoch).duplicate:
        unchanged(SEAM)
    return appended


MUTANT = Mutant(
    name="DOUBLE-APPEND",
    description="A leader appends every tenth batch twice.",
    source="this project",
    replacements=((SEAM, twice),),
    breaks=("no-duplicate-records",),
)
