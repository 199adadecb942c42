"""KAFKA-5083: the last in-sync replica leaves the ISR when it dies (before Kafka 1.1; also KAFKA-708)."""

from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "controller.isr-without"


def without(isr: tuple[int, ...], broker: int, replicas: tuple[int, ...]) -> tuple[int, ...]:
    """Removes even the last ISR member, which loses track of the replica that could lead without data loss."""
    new_isr = tuple(r for r in isr if r != broker)
    if new_isr == original(SEAM)(isr, broker, replicas):
        unchanged(SEAM)
    return new_isr


MUTANT = Mutant(
    name="KAFKA-5083",
    description="The ISR becomes empty when its last member dies, so no clean election is possible.",
    source="https://issues.apache.org/jira/browse/KAFKA-5083",
    replacements=((SEAM, without),),
    breaks=("isr-keeps-last-member",),
)
