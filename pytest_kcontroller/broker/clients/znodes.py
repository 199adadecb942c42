"""ZooKeeper writes for client requests. As in Kafka (ZkAdminManager), the controller epoch does not fence them.

Each write is retried after a connection loss, until it succeeds, is outdated or raises SessionExpiredError.
"""

from collections.abc import Callable
from contextlib import suppress

from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.config_znodes import TOPIC_CONFIGS, config_path
from pytest_kcontroller.zookeeper.session import (
    BadVersionError,
    ConnectionLossError,
    Create,
    Node,
    NodeExistsError,
    NoNodeError,
    RequestTooBigError,
    SetData,
    WriteOp,
)
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import delete_topic_path, topic_path


async def create_topic(store: Store, topic: str, data: bytes) -> bool:
    """Creates the znode of a topic whose config the session has written. Returns False if the topic existed.

    Raises RejectedError if the topic was deleted while a response was lost. Another attempt would bring it back, with the
    deleted topic's id and without its config.
    """
    path = topic_path(topic)
    seen_zxid = store.session.last_zxid
    lost = False
    while True:
        try:
            await _write(store, Create(path, data))
        except ConnectionLossError:
            lost = True
            await store.sync()
        except NodeExistsError:
            if not lost:
                return False
        else:
            return True

        if (znode := await store.get(path)) is not None:
            return znode.data == data
        if await _was_deleted(store, topic, seen_zxid):
            raise RejectedError(ErrorCode.REQUEST_TIMED_OUT, f"the topic {topic!r} was marked for deletion meanwhile")


async def _was_deleted(store: Store, topic: str, seen_zxid: int) -> bool:
    """A deletion removes the topic znode, then the config, and then the marker. So the marker is read first."""
    if await store.exists(delete_topic_path(topic)) is not None:
        return True
    config = await store.exists(config_path(TOPIC_CONFIGS, topic))
    return config is None or config.czxid > seen_zxid


async def mark_for_deletion(store: Store, topic: str, czxid: int) -> None:
    """Creates the deletion marker of the topic whose znode has this `czxid`, unless the marker exists.

    The deletion can finish while a response is lost. A second marker would then delete a new topic of the same name.
    """
    while True:
        try:
            with suppress(NodeExistsError):
                await _write(store, Create(delete_topic_path(topic)))
        except ConnectionLossError:
            await store.sync()
            stat = await store.exists(topic_path(topic))
            if stat is not None and stat.czxid == czxid:
                continue
        return


async def change(store: Store, path: str, new: Callable[[Node | None], bytes]) -> None:
    """Sets a znode to `new(current)`, and retries on conflicts. If it is missing, creates it with `new(None)`."""
    while True:
        znode = await store.get(path)
        data = new(znode)
        if znode is not None and znode.data == data:
            return
        try:
            await _write(store, Create(path, data) if znode is None else SetData(path, data, znode.stat.version))
        except ConnectionLossError:
            await store.sync()
        except NodeExistsError, BadVersionError, NoNodeError:
            continue
        else:
            return


async def notify(store: Store, prefix: str, data: bytes) -> None:
    """Creates a sequential znode. A lost response may cause a harmless duplicate."""
    while True:
        try:
            await _write(store, Create(prefix, data, sequence=True))
        except ConnectionLossError:
            continue
        return


async def _write(store: Store, op: WriteOp) -> None:
    try:
        await store.write_all([op])
    except RequestTooBigError:
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"the data is too large for the znode {op.path}") from None
