"""KAFKA-14845: a broker's registration is blocked by an earlier session whose id it does not know. Not fixed in Kafka.

The session belongs to a killed process, or to a registration whose response was lost, and expires by itself. Kafka does
not wait for that, so the broker fails to start or runs unregistered.
"""

from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "broker.waits-for-registration"


def never(left_us: int) -> bool:
    if not original(SEAM)(left_us):
        unchanged(SEAM)
    return False


MUTANT = Mutant(
    name="KAFKA-14845",
    description="A node does not wait for the earlier session that still holds its registration to expire.",
    source="https://issues.apache.org/jira/browse/KAFKA-14845",
    replacements=((SEAM, never),),
    breaks=("nodes-stay-up",),
    in_kafka=True,
)
