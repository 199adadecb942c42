"""Topic and broker configs as clients see them: values, sources and validation errors.

Sources: kafka.server.ConfigHelper, kafka.server.DynamicBrokerConfig (3.9), KIP-226.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, NamedTuple

from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.model.kafka_config import KAFKA_CONFIG
from pytest_kcontroller.model.kafka_names import KAFKA_NAMES
from pytest_kcontroller.model.topic_config import (
    BROKER_KEYS,
    DYNAMIC_BROKER_KEYS,
    THROTTLES,
    TOPIC_KEYS,
    ConfigKey,
    find_conflict,
    format_config,
)
from pytest_kcontroller.utils.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode


class Resource(IntEnum):
    """The type of a config resource (org.apache.kafka.common.config.ConfigResource.Type)."""

    TOPIC = 2
    BROKER = 4
    BROKER_LOGGER = 8


class Source(IntEnum):
    """The source of a config value (org.apache.kafka.clients.admin.ConfigEntry.ConfigSource)."""

    TOPIC = 1
    BROKER = 2
    ALL_BROKERS = 3
    NODE = 4
    """The value comes from the node's static settings."""
    DEFAULT = 5


Values = Mapping[str, str]


class Synonym(NamedTuple):
    name: str
    value: str
    source: Source


@dataclass(frozen=True, slots=True)
class Entry:
    """One config. `synonyms` lists the values that apply to it, highest precedence first."""

    key: ConfigKey
    synonyms: tuple[Synonym, ...]
    read_only: bool = False

    @property
    def name(self) -> str:
        return self.key.name

    @property
    def value(self) -> str | None:
        return self.synonyms[0].value if self.synonyms else self.key.default

    @property
    def source(self) -> Source:
        return self.synonyms[0].source if self.synonyms else Source.DEFAULT


def topic_entries(config: Mapping[str, Any], of_topic: Values, own: Values, common: Values) -> list[Entry]:
    """Returns a topic's configs, from the node's settings and the topic's, the broker's and the cluster-wide values."""
    inherited = {entry.name: entry.synonyms for entry in broker_entries(config, own, common)}
    return [
        Entry(key, _synonyms(name, {Source.TOPIC: of_topic}) + inherited.get(key.synonym, ()))
        for name, key in TOPIC_KEYS.items()
    ]


def broker_entries(config: Mapping[str, Any], own: Values, common: Values) -> list[Entry]:
    """Returns a broker's configs. As in Kafka, a throttle is listed only while it is set."""
    layers = {
        Source.BROKER: own,
        Source.ALL_BROKERS: common,
        Source.NODE: {key.name: format_config(key.of(config)) for key in KAFKA_CONFIG if key.name in config},
        Source.DEFAULT: {
            name: key.default for name, key in BROKER_KEYS.items() if key.default is not None and name not in THROTTLES
        },
    }
    entries = [
        Entry(key, _synonyms(name, layers), read_only=name not in DYNAMIC_BROKER_KEYS)
        for name, key in BROKER_KEYS.items()
    ]
    return [entry for entry in entries if entry.synonyms or entry.name not in THROTTLES]


def common_entries(common: Values) -> list[Entry]:
    """Returns only the configs that are set cluster-wide."""
    layers = {Source.ALL_BROKERS: common}
    return [Entry(key, _synonyms(name, layers)) for name, key in DYNAMIC_BROKER_KEYS.items() if name in common]


def _synonyms(name: str, layers: Mapping[Source, Values]) -> tuple[Synonym, ...]:
    return tuple(Synonym(name, values[name], source) for source, values in layers.items() if name in values)


def topic_key(name: str) -> ConfigKey:
    """Raises RejectedError if Kafka has no such topic config."""
    if name not in TOPIC_KEYS:
        raise RejectedError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {safe_repr(name, str)}")
    return TOPIC_KEYS[name]


def broker_key(name: str) -> ConfigKey:
    """Raises RejectedError if a node cannot change this broker config at run time."""
    if name in DYNAMIC_BROKER_KEYS:
        return DYNAMIC_BROKER_KEYS[name]
    if name in BROKER_KEYS or (name in KAFKA_NAMES and name not in TOPIC_KEYS):
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"Cannot update these configs dynamically: {name}")
    raise RejectedError(ErrorCode.INVALID_CONFIG, f"Unknown broker config name: {safe_repr(name, str)}")


def check_value(key: ConfigKey, value: str, code: ErrorCode = ErrorCode.INVALID_CONFIG) -> None:
    """Raises RejectedError if the value is invalid."""
    if not key.accepts(value):
        what = f"Invalid value {safe_repr(value)} for configuration {key.name}: expected {key.values.takes}"
        raise RejectedError(code, what)


def check_conflicts(values: Values) -> None:
    """Raises RejectedError if a topic cannot have these configs together."""
    if (conflict := find_conflict(values)) is not None:
        raise RejectedError(ErrorCode.INVALID_CONFIG, conflict.what)


def check_topic_config(values: Values) -> None:
    """Raises RejectedError if a config of a new topic is unknown or invalid."""
    for name, value in values.items():
        check_value(topic_key(name), value)
    check_conflicts(values)
