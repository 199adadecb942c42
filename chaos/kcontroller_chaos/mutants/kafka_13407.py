"""KAFKA-13407: a broker that finds its own id in /controller does not become active. Kafka 3.9 still has this bug.

It was reported after restarts of the ZooKeeper leader, and needs a successful election whose response is lost.
"""

from pytest_kcontroller.seams import Mutant, original, unchanged
from pytest_kcontroller.zookeeper.session import Node

SEAM = "election.is-won"


def never(controller: Node, session_id: int) -> bool:
    """Treats any existing /controller as a lost election, even if this session owns it."""
    if not original(SEAM)(controller, session_id):
        unchanged(SEAM)
    return False


MUTANT = Mutant(
    name="KAFKA-13407",
    description="A node whose election response is lost stays inactive, although /controller names it.",
    source="https://issues.apache.org/jira/browse/KAFKA-13407",
    replacements=((SEAM, never),),
    breaks=("one-controller-after-healing",),
    in_kafka=True,
)
