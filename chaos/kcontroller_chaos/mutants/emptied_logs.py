"""A broker whose log recovery discards intact records."""

from pytest_kcontroller.broker.log.segment import Segment
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.recover-log"


def to_nothing(segment: Segment) -> None:
    original(SEAM)(segment)
    if segment.end_offset:
        segment.truncate_to(0)
    else:
        unchanged(SEAM)


MUTANT = Mutant(
    name="EMPTIED-LOGS",
    description="A broker empties its logs when it starts.",
    source="this project",
    replacements=((SEAM, to_nothing),),
    breaks=("acknowledged-records-survive",),
)
