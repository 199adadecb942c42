"""Changes dynamic topic and broker configuration by writing znodes, as kafka.zk.AdminZkClient does."""

from pytest_kcontroller.cluster.usage_errors import unknown_topic
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.infra.kafka.config import BROKER_NAMES, OWNED
from pytest_kcontroller.model.kafka_config import DYNAMIC, KAFKA_CONFIG, InvalidSetting, unknown_setting
from pytest_kcontroller.model.topic_config import DYNAMIC_BROKER_KEYS, TOPIC_KEYS, find_conflict, unknown_topic_config
from pytest_kcontroller.zookeeper.config_znodes import (
    CONFIG_CHANGE_PREFIX,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    encode_config,
    encode_config_change,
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


def check_dynamic(setting: str, value: str, *, of_topic: bool = False) -> tuple[str, str, str] | None:
    """Returns None if the change is valid, and otherwise the invalid key (`setting` or `value`), a message and a hint."""
    if (key := (TOPIC_KEYS if of_topic else DYNAMIC_BROKER_KEYS).get(setting)) is None:
        problem = unknown_topic_config(setting) if of_topic else _not_dynamic(setting)
        return "setting", problem.what, problem.hint
    if value and not key.accepts(value):
        return "value", f"{setting} = {value!r} is not {key.values.takes}", 'or "", which removes the override'
    if (conflict := find_conflict({setting: value})) is not None:
        return "value", conflict.what, conflict.hint
    return None


def _not_dynamic(setting: str) -> InvalidSetting:
    if setting in [known.name for known in KAFKA_CONFIG]:
        what = f"{setting} cannot be changed while nodes run"
        return InvalidSetting(setting, what, "set it in the cluster's `config`")
    if (key := TOPIC_KEYS.get(setting)) is not None:
        default = f", or use `{key.synonym}` for all topics" if key.synonym in DYNAMIC_BROKER_KEYS else ""
        return InvalidSetting(setting, f"{setting} is a topic config", f"specify `topic`{default}")
    if setting in BROKER_NAMES:
        hint = OWNED[setting][1] if setting in OWNED else "on Apache Kafka brokers, set it in the cluster's `config`"
        return InvalidSetting(setting, f"{setting} cannot be changed while nodes run", hint)
    return unknown_setting(setting, DYNAMIC)


async def configure(session: ZkSession, *, kind: str, name: str, setting: str, value: str, version: int = 2) -> None:
    """Sets a value, or removes it if `value` is empty, and writes the change notification. Other values are kept.

    `version` is that of the notification. Raises UsageError for an invalid change or unknown topic, and CorruptZnodeError.
    """
    if (problem := check_dynamic(setting, value, of_topic=kind == TOPIC_CONFIGS)) is not None:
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
    if value:
        values[setting] = value
        if (conflict := find_conflict(values)) is not None:
            raise UsageError(conflict.what, hint=conflict.hint)
    await _write(session, path, encode_config(values))
    await session.submit(Create(CONFIG_CHANGE_PREFIX, encode_config_change(kind, name, version), sequence=True))


async def _write(session: ZkSession, path: str, data: bytes) -> None:
    """Creates or overwrites the znode. The last writer wins, as with Kafka's tools."""
    try:
        await session.submit(Create(path, data))
    except NodeExistsError:
        await session.submit(SetData(path, data))
