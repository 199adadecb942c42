"""KAFKA-1096: a deposed controller adopts its successor's epoch (before Kafka 0.8.2)."""

from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.seams import Mutant, unchanged
from pytest_kcontroller.zookeeper.store import Fence, Store
from pytest_kcontroller.zookeeper.znodes import CONTROLLER_EPOCH, decode_controller_epoch

SEAM = "controller.fence-states"


async def newest_epoch(context: Context, store: Store) -> Fence:
    """Fences with the epoch currently in ZooKeeper, as if a watch kept it up to date."""
    znode = await store.get(CONTROLLER_EPOCH)
    if znode is None or znode.stat.version == context.epoch_version:
        unchanged(SEAM)
    else:
        context.epoch = decode_controller_epoch(znode.data)
        context.epoch_version = znode.stat.version
    return Fence(context.epoch_version)


MUTANT = Mutant(
    name="KAFKA-1096",
    description="A deposed controller adopts the new /controller_epoch, so ZooKeeper and the brokers accept it.",
    source="https://issues.apache.org/jira/browse/KAFKA-1096",
    replacements=((SEAM, newest_epoch),),
    breaks=("no-stale-epoch-write",),
)
