"""Topic and broker configs as clients see them: names, values and sources.

Topics have only the configs that affect the controller. Brokers have those in model.kafka_config. Sources:
kafka.server.ConfigHelper, kafka.server.DynamicBrokerConfig (3.9), KIP-226.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import IntEnum
from typing import Any

from pytest_kcontroller.broker.clients.errors import RejectedError
from pytest_kcontroller.model.kafka_config import DYNAMIC, KAFKA_CONFIG, KafkaSetting
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.config_znodes import parse_bool


class Resource(IntEnum):
    """The type of a config resource (org.apache.kafka.common.config.ConfigResource.Type)."""

    TOPIC = 2
    BROKER = 4


class Source(IntEnum):
    """The source of a config value (org.apache.kafka.clients.admin.ConfigEntry.ConfigSource)."""

    TOPIC = 1
    BROKER = 2
    ALL_BROKERS = 3
    NODE = 4
    """The value comes from the node's static settings."""
    DEFAULT = 5


class Type(IntEnum):
    """The type of a config value (DescribeConfigsResponse.ConfigType)."""

    BOOLEAN = 1
    INT = 3


Values = Mapping[str, str]
Layer = tuple[Source, Values]
"""A config source and the values that it sets."""


@dataclass(frozen=True, slots=True)
class Entry:
    """One config. `synonyms` lists its (value, source) pairs, highest precedence first."""

    setting: KafkaSetting[Any]
    synonyms: tuple[tuple[str, Source], ...]

    @property
    def name(self) -> str:
        return self.setting.name

    @property
    def value(self) -> str:
        return self.synonyms[0][0]

    @property
    def source(self) -> Source:
        return self.synonyms[0][1]

    @property
    def type(self) -> Type:
        return Type.BOOLEAN if isinstance(self.setting.default, bool) else Type.INT


def topic_entries(config: Mapping[str, Any], *layers: Values) -> list[Entry]:
    """Returns a topic's configs. `layers` are the topic, broker and cluster-wide values; trailing ones are optional."""
    return _entries(DYNAMIC, config, zip((Source.TOPIC, Source.BROKER, Source.ALL_BROKERS), layers, strict=False))


def broker_entries(config: Mapping[str, Any], own: Values, common: Values) -> list[Entry]:
    return _entries(KAFKA_CONFIG, config, [(Source.BROKER, own), (Source.ALL_BROKERS, common)])


def common_entries(common: Values) -> list[Entry]:
    """Returns only the configs that are set cluster-wide."""
    return [Entry(each, ((common[each.name], Source.ALL_BROKERS),)) for each in DYNAMIC if each.name in common]


def _entries(settings: Iterable[KafkaSetting[Any]], config: Mapping[str, Any], layers: Iterable[Layer]) -> list[Entry]:
    known = list(layers)
    found: list[Entry] = []
    for setting in settings:
        synonyms = [(values[setting.name], source) for source, values in known if setting.name in values]
        if setting.name in config:
            synonyms.append((_format_value(setting.of(config)), Source.NODE))
        synonyms.append((_format_value(setting.default), Source.DEFAULT))
        found.append(Entry(setting, tuple(synonyms)))
    return found


def _format_value(value: bool | int) -> str:
    return str(value).lower()


def check_topic_config(values: Values) -> None:
    """Raises RejectedError if a topic config is unknown or has an invalid value."""
    _check(values, "topic ")


def check_broker_config(values: Values) -> None:
    """Raises RejectedError if a broker config is static, unknown or has an invalid value."""
    static = sorted(each.name for each in KAFKA_CONFIG if not each.dynamic and each.name in values)
    if static:
        raise RejectedError(ErrorCode.INVALID_REQUEST, f"Cannot update these configs dynamically: {', '.join(static)}")
    _check(values, "")


def _check(values: Values, prefix: str) -> None:
    known = {setting.name: setting for setting in DYNAMIC}
    for name, value in values.items():
        if (setting := known.get(name)) is None:
            raise RejectedError(
                ErrorCode.INVALID_CONFIG,
                f"Unknown {prefix}config name: {safe_repr(name, str)}. Supported configs: {', '.join(known)}.",
            )
        if parse_bool(value) is None:
            raise RejectedError(
                ErrorCode.INVALID_CONFIG, f"Invalid value {safe_repr(value)} for configuration {name}: {setting.takes}"
            )
