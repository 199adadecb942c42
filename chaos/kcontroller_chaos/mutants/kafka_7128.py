"""KAFKA-7128: a follower joins the ISR at a new leader's stale high watermark, without all committed records."""

from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.may-join-isr"


def at_high_watermark(end_offset: int, high_watermark: int, epoch_start_offset: int) -> bool:
    """Ignores the offset at which the leader's epoch starts."""
    joins = end_offset >= high_watermark
    if joins == original(SEAM)(end_offset, high_watermark, epoch_start_offset):
        unchanged(SEAM)
    return joins


MUTANT = Mutant(
    name="KAFKA-7128",
    description="A follower joins the ISR at a new leader's stale high watermark.",
    source="https://issues.apache.org/jira/browse/KAFKA-7128",
    replacements=((SEAM, at_high_watermark),),
    breaks=("acknowledged-records-survive",),
)
