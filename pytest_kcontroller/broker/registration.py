"""Broker registration: the persistent paths, /cluster/id, meta.properties and /brokers/ids.

Sources: kafka.zk.KafkaZkClient (registerBroker, CheckedEphemeral, createOrGetClusterId), KafkaServer.startup and
kafka.server.BrokerMetadataCheckpoint (3.9).

In older Kafka, KafkaHealthcheck registers the broker with ZkUtils.registerBrokerInZk and ZKCheckedEphemeral.
"""

import base64
from collections.abc import Sequence

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.model.cluster import Broker
from pytest_kcontroller.runtime.ports import Clock, Files, Rng
from pytest_kcontroller.seams import seam
from pytest_kcontroller.utils.java_properties import parse_properties
from pytest_kcontroller.zookeeper.session import (
    ConnectionLossError,
    Create,
    Delete,
    NodeExistsError,
    NoNodeError,
    SetData,
    Stat,
    ZkSession,
)
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import (
    CLUSTER_ID,
    DEFAULT_LISTENERS,
    PERSISTENT_PATHS,
    broker_path,
    decode_cluster_id,
    encode_broker,
    encode_cluster_id,
)

META_PROPERTIES = "meta.properties"
RETRY_US = 50_000


async def prepare_cluster(store: Store, disks: Sequence[Files], rng: Rng, broker: int) -> str:
    """Creates the persistent paths and /cluster/id if they are missing, and returns the cluster id.

    Raises UsageError if a disk belongs to another cluster or broker (Kafka: InconsistentClusterIdException,
    InconsistentBrokerIdException).
    """
    await store.ensure_paths(PERSISTENT_PATHS)
    cluster_id = await _cluster_id(store, rng)
    for disk in disks:
        _check_meta_properties(disk, cluster_id, broker)
    return cluster_id


def _check_meta_properties(disk: Files, cluster_id: str, broker: int) -> None:
    stored = parse_properties(disk.read(META_PROPERTIES) or b"", META_PROPERTIES)
    for key, expected, kind in (("cluster.id", cluster_id, "cluster"), ("broker.id", str(broker), "broker")):
        if stored.get(key, expected) != expected:
            raise UsageError(
                f"the node's directory belongs to the {kind} {stored[key]}, not to {expected}",
                where=META_PROPERTIES,
                hint="start it with the right ZooKeeper and id, or give it a separate directory",
            )
    if stored.get("cluster.id") != cluster_id or stored.get("broker.id") != str(broker):
        disk.write(META_PROPERTIES, f"#\nversion=0\nbroker.id={broker}\ncluster.id={cluster_id}\n".encode())


async def register(
    store: Store,
    session: ZkSession,
    broker: Broker,
    clock: Clock,
    *,
    previous_session: int = 0,
    wait_us: int = 0,
    listeners: Sequence[str] = DEFAULT_LISTENERS,
) -> int:
    """Creates /brokers/ids/<id> in `session` and returns the broker epoch, which is that znode's czxid.

    Replaces a registration from this node's `previous_session` (KAFKA-7165). Any other registration may be from a
    killed process, so unlike Kafka this waits up to `wait_us` for it to expire, then raises EnvironmentFailure. Also
    raises SessionExpiredError.
    """
    path = broker_path(broker.id)
    deadline = clock.now_us() + wait_us
    data = encode_broker(broker, clock.wall_ms(), listeners)
    while True:
        try:
            # Create returns no stat, so a SetData in the same multi fetches the czxid.
            _, stat = await store.write_all([Create(path, data, ephemeral=True), SetData(path, data)])
            assert isinstance(stat, Stat)
            return stat.czxid
        except ConnectionLossError:
            continue
        except NodeExistsError:
            if (epoch := await _resolve_existing(store, session, path, previous_session)) is not None:
                return epoch
        if not waits_for_registration(deadline - clock.now_us()):
            if (znode := await store.get(path)) is None:
                continue
            raise EnvironmentFailure(
                f"another broker with the id {broker.id} is registered (session {znode.stat.ephemeral_owner:#x})",
                where=path,
                hint="give this node another id, or stop the other one",
            )
        await clock.sleep_us(RETRY_US)


@seam("broker.waits-for-registration")
def waits_for_registration(left_us: int) -> bool:
    """Whether to keep waiting for the session that holds the registration to expire (KAFKA-14845)."""
    return left_us > 0


async def _resolve_existing(store: Store, session: ZkSession, path: str, previous_session: int) -> int | None:
    """Returns the broker epoch if this session owns the registration, else None. Deletes one from `previous_session`."""
    znode = await store.get(path)
    if znode is None:
        return None
    if znode.stat.ephemeral_owner == session.session_id:
        return znode.stat.czxid  # an earlier attempt succeeded and its response was lost
    if previous_session and znode.stat.ephemeral_owner == previous_session:
        try:
            await store.write_all([Delete(path, znode.stat.version)])
        except ConnectionLossError, NoNodeError:
            return None
    return None


async def _cluster_id(store: Store, rng: Rng) -> str:
    """Returns the cluster id. Creates it if it is missing, from 16 random bytes in Kafka's encoding."""
    while (znode := await store.get(CLUSTER_ID)) is None:
        new = base64.urlsafe_b64encode(rng.stream("cluster-id").randbytes(16)).rstrip(b"=").decode()
        await store.ensure_paths([CLUSTER_ID.rpartition("/")[0]])
        try:
            await store.write_all([Create(CLUSTER_ID, encode_cluster_id(new))])
        except NodeExistsError, ConnectionLossError:
            continue
    return decode_cluster_id(znode.data)
