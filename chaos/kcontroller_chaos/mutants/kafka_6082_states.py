"""KAFKA-6082 for partition state writes only. All other writes stay fenced."""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.seams import Mutant
from pytest_kcontroller.zookeeper.session import ANY_VERSION
from pytest_kcontroller.zookeeper.store import Fence, Store


async def any_epoch(context: Context, store: Store) -> Fence:
    return Fence(ANY_VERSION)


MUTANT = Mutant(
    name="KAFKA-6082-states",
    description="A deposed controller's partition state writes succeed; its other writes are fenced.",
    source="https://issues.apache.org/jira/browse/KAFKA-6082",
    replacements=(("controller.fence-states", any_epoch),),
    breaks=("no-stale-epoch-write",),
)
