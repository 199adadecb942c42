"""Controller election: one multi creates /controller and increments the epoch, as since Kafka 2.1 (KAFKA-6082).

Source: kafka.zk.KafkaZkClient.registerControllerAndIncrementControllerEpoch (3.9).

Older Kafka takes two steps: ZookeeperLeaderElector.elect, and KafkaController.incrementControllerEpoch.
"""

from dataclasses import dataclass

from pytest_kcontroller.model.cluster import next_epoch
from pytest_kcontroller.runtime.ports import Clock
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    ConnectionLossError,
    Create,
    Delete,
    Node,
    NodeExistsError,
    NoNodeError,
    SetData,
    Stat,
)
from pytest_kcontroller.zookeeper.store import Fence, FencedError, Store
from pytest_kcontroller.zookeeper.znodes import (
    CONTROLLER,
    CONTROLLER_EPOCH,
    decode_controller_epoch,
    encode_controller,
    encode_controller_epoch,
)


@dataclass(frozen=True, slots=True)
class ElectedEpoch:
    epoch: int
    epoch_version: int


async def register_controller(store: Store, node: int, clock: Clock) -> ElectedEpoch | None:
    """Tries to become the controller. Returns None, and watches /controller, if another session owns that znode.

    If this session owns /controller, an earlier attempt succeeded and its response was lost (KAFKA-13407). A znode of
    this node's previous session does not count; the node waits for it to expire. Raises CorruptZnodeError.
    """
    while True:
        if (znode := await store.get(CONTROLLER, watch=True)) is not None:
            if not is_won(znode, store.session.session_id):
                return None
            epoch = await store.get(CONTROLLER_EPOCH)
            if epoch is None:
                return None
            # A successor may have been elected between the two reads. The epoch is then the successor's.
            if epoch.stat.mzxid > znode.stat.czxid and await store.get(CONTROLLER) != znode:
                continue
            return ElectedEpoch(decode_controller_epoch(epoch.data), epoch.stat.version)
        elected = await _try_register(store, node, clock)
        if elected is not None:
            return elected


@seam("election.is-won")
def is_won(controller: Node, session_id: int) -> bool:
    """Whether this session owns /controller, which means that it won and the response was lost (KAFKA-13407)."""
    return controller.stat.ephemeral_owner == session_id


async def _try_register(store: Store, node: int, clock: Clock) -> ElectedEpoch | None:
    epoch_znode = await store.get(CONTROLLER_EPOCH)
    try:
        if epoch_znode is None:
            await store.write_all([Create(CONTROLLER_EPOCH, encode_controller_epoch(0))])
            return None
        epoch = next_epoch(decode_controller_epoch(epoch_znode.data))
        _, stat = await store.write_all(
            [
                Create(CONTROLLER, encode_controller(node, clock.wall_ms()), ephemeral=True),
                SetData(CONTROLLER_EPOCH, encode_controller_epoch(epoch), epoch_znode.stat.version),
            ]
        )
    except NodeExistsError, BadVersionError, ConnectionLossError:
        return None
    assert isinstance(stat, Stat)
    return ElectedEpoch(epoch, stat.version)


async def step_down(store: Store) -> None:
    """Deletes this session's /controller to trigger an election. The epoch fence protects a successor's znode."""
    epoch = await store.get(CONTROLLER_EPOCH)
    znode = await store.get(CONTROLLER)
    if epoch is None or znode is None or znode.stat.ephemeral_owner != store.session.session_id:
        return
    try:
        await store.write_all([Delete(CONTROLLER)], fence=Fence(epoch.stat.version))
    except NoNodeError, FencedError, ConnectionLossError:
        return
