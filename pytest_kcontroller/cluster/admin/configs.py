"""Changes dynamic topic and broker configuration by writing znodes, as kafka.zk.AdminZkClient does."""

from __future__ import annotations

from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.kafka_config import DYNAMIC, KAFKA_CONFIG, unknown_setting
from pytest_kcontroller.zookeeper.config_znodes import (
    CONFIG_CHANGE_PREFIX,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    encode_config,
    encode_config_change,
    parse_bool,
)
from pytest_kcontroller.zookeeper.session import (
    Create,
    Exists,
    GetData,
    Node,
    NodeExistsError,
    NoNodeError,
    SetData,
    ZkSession,
)
from pytest_kcontroller.zookeeper.znodes import topic_path


def check_dynamic(setting: str, value: str) -> tuple[str, str, str] | None:
    """Returns None if the change is valid, and otherwise the invalid key (`setting` or `value`), a message and a hint."""
    if setting not in [known.name for known in DYNAMIC]:
        if setting in [known.name for known in KAFKA_CONFIG]:
            return "setting", f"{setting} cannot be changed while nodes run", "set it in the cluster's `config`"
        problem = unknown_setting(setting, DYNAMIC)
        return "setting", problem.what, problem.hint
    if value and parse_bool(value) is None:
        return "value", f"{setting} = {value!r} is not true or false", 'or "", which removes the override'
    return None


async def configure(session: ZkSession, *, kind: str, name: str, setting: str, value: str) -> None:
    """Sets a value, or removes it if `value` is empty, and writes the change notification. Other values are kept.

    Raises UsageError for an invalid change or an unknown topic, and CorruptZnodeError.
    """
    if (problem := check_dynamic(setting, value)) is not None:
        raise UsageError(problem[1], hint=problem[2])
    if kind == TOPIC_CONFIGS and await session.submit(Exists(topic_path(name))) is None:
        raise unknown_topic(name)
    path = config_path(kind, name)
    try:
        node = await session.submit(GetData(path))
        values = decode_config(node.data, path) if isinstance(node, Node) else {}
    except NoNodeError:
        values = {}
    values.pop(setting, None)
    await _write(session, path, encode_config(values | ({setting: value} if value else {})))
    await session.submit(Create(CONFIG_CHANGE_PREFIX, encode_config_change(kind, name), sequence=True))


async def _write(session: ZkSession, path: str, data: bytes) -> None:
    """Creates or overwrites the znode. The last writer wins, as with Kafka's tools."""
    try:
        await session.submit(Create(path, data))
    except NodeExistsError:
        await session.submit(SetData(path, data))
