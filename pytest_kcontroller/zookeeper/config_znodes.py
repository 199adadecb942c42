"""Dynamic configuration: /config/<kind>/<name> and the notifications in /config/changes.

Sources: kafka.zk.ConfigEntityZNode, kafka.server.ZkConfigManager (3.9), KIP-21.
"""

import json
from collections.abc import Mapping

from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError, json_bytes, json_object

CONFIG = "/config"
CONFIG_CHANGES = f"{CONFIG}/changes"
CONFIG_CHANGE_PREFIX = f"{CONFIG_CHANGES}/config_change_"
"""The path prefix of a config change notification. ZooKeeper appends a sequence number."""
TOPIC_CONFIGS = "topics"
BROKER_CONFIGS = "brokers"
DEFAULT = "<default>"
"""The entity name of the configuration that all brokers share."""


def config_path(kind: str, name: str) -> str:
    return f"{CONFIG}/{kind}/{name}"


def encode_config(values: Mapping[str, str]) -> bytes:
    return json_bytes({"version": 1, "config": dict(values)})


def decode_config(data: bytes, path: str) -> dict[str, str]:
    """Returns the settings as strings; none for an empty znode. Raises CorruptZnodeError."""
    if not data:
        return {}
    value = json_object(data, path)
    values = value.get("config", {})
    if value.get("version") != 1 or not isinstance(values, dict):
        raise CorruptZnodeError(path, data, "is not a version 1 configuration")
    return {str(name): text if isinstance(text, str) else json.dumps(text) for name, text in values.items()}


def parse_bool(text: str) -> bool | None:
    """Parses a boolean as Kafka does (ConfigDef.parseType). Returns None for any other text."""
    return {"true": True, "false": False}.get(text.strip().lower())


def encode_config_change(kind: str, name: str, version: int = 2) -> bytes:
    """Encodes a change notification in version 1 (Kafka 0.9+) or 2 (0.10.1+)."""
    if version == 1:
        return json_bytes({"version": 1, "entity_type": kind, "entity_name": name})
    return json_bytes({"version": 2, "entity_path": f"{kind}/{name}"})


def decode_config_change(data: bytes, path: str) -> tuple[str, str]:
    """Returns the (kind, name) of the changed entity from a version 1 or 2 notification. Raises CorruptZnodeError."""
    value = json_object(data, path)
    if value.get("version") == 1:
        kind = value.get("entity_type")
        name = value.get("entity_name")
    else:
        kind, _, name = str(value.get("entity_path", "")).partition("/")
    if (
        value.get("version") not in (1, 2)
        or not isinstance(kind, str)
        or not isinstance(name, str)
        or not kind
        or not name
    ):
        raise CorruptZnodeError(path, data, "is not a configuration change notification")
    return kind, name
