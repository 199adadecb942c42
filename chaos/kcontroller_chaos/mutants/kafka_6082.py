"""KAFKA-6082: controllers do not fence their writes (before Kafka 2.1).

This includes the deletion of /controller on resignation. That write has no separate mutant, because faults end a term
only through a lost session or epoch.
"""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.seams import Mutant
from pytest_kcontroller.zookeeper.session import ANY_VERSION, WriteOp
from pytest_kcontroller.zookeeper.store import Fence


def unfenced(ops: tuple[WriteOp, ...], fence: Fence) -> tuple[WriteOp, ...]:
    """Returns the writes without the version check on /controller_epoch."""
    return ops


def any_epoch(context: Context) -> Fence:
    """Returns a fence that always passes, for the variants that unfence one kind of write."""
    return Fence(ANY_VERSION)


MUTANT = Mutant(
    name="KAFKA-6082",
    description="A deposed controller's writes succeed, because they do not check /controller_epoch.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("store.fence", unfenced),),
    breaks=("no-stale-epoch-write",),
)
