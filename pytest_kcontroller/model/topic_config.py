"""The configs that can be set at run time: every topic config of Kafka 3.9, their broker defaults, and the throttles.

All are validated and stored, because applications and tools set them. Those whose `help` is NO_EFFECT have no
effect.

Sources: org.apache.kafka.storage.internals.log.LogConfig, org.apache.kafka.server.config.ServerTopicConfigSynonyms and
QuotaConfigs (3.9.1).
"""

import difflib
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Any

from pytest_kcontroller.model.kafka_config import (
    KAFKA_CONFIG,
    LOG_FLUSH_INTERVAL_MESSAGES,
    LOG_FLUSH_INTERVAL_MS,
    MAX_INT,
    MAX_LONG,
    MESSAGE_MAX_BYTES,
    MIN_INSYNC_REPLICAS,
    UNCLEAN_LEADER_ELECTION,
    InvalidSetting,
    KafkaSetting,
    unquoted_name,
)
from pytest_kcontroller.model.kafka_names import KAFKA_4_TOPIC_NAMES
from pytest_kcontroller.utils.text import safe_repr

__all__ = [
    "BROKER_KEYS",
    "DYNAMIC_BROKER_KEYS",
    "NO_EFFECT",
    "THROTTLES",
    "TOPIC_KEYS",
    "ConfigKey",
    "ConfigType",
    "ValueType",
    "find_conflict",
    "find_invalid_in_any_release",
    "find_invalid_topic_config",
    "format_config",
    "key_of",
    "split_list",
    "unknown_topic_config",
]

NO_EFFECT = "validated and stored, but without an effect on built-in nodes"


class ConfigType(IntEnum):
    """The type of a config value (DescribeConfigsResponse.ConfigType)."""

    BOOLEAN = 1
    STRING = 2
    INT = 3
    LONG = 5
    DOUBLE = 6
    LIST = 7


@dataclass(frozen=True, slots=True)
class ValueType:
    """The valid values of a config. `takes` describes them, and `matches` tests a string without outer white space."""

    type: ConfigType
    takes: str
    matches: Callable[[str], object]


@dataclass(frozen=True, slots=True)
class ConfigKey:
    """One config. `synonym` names the broker config that gives a topic config its default, if there is one."""

    name: str
    values: ValueType
    default: str | None
    synonym: str = ""
    help: str = NO_EFFECT

    def accepts(self, text: str) -> bool:
        return bool(self.values.matches(text.strip()))


def split_list(text: str) -> list[str]:
    """Returns the items of a value of the type LIST."""
    return [item.strip() for item in text.split(",")] if text.strip() else []


def _integers(least: int, most: int = MAX_LONG) -> ValueType:
    def matches(text: str) -> bool:
        return re.fullmatch(r"[+-]?[0-9]{1,19}", text) is not None and least <= int(text) <= most

    kind = ConfigType.LONG if most == MAX_LONG else ConfigType.INT
    return ValueType(kind, f"an integer from {least} to {most}", matches)


def _one_of(*choices: str) -> ValueType:
    return ValueType(ConfigType.STRING, f"one of {', '.join(choices)}", choices.__contains__)


def _is_ratio(text: str) -> bool:
    return (
        re.fullmatch(r"[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?", text) is not None and 0 <= float(text) <= 1
    )


def _is_replica_list(text: str) -> bool:
    return text == "*" or all(re.fullmatch(r"([0-9]+:[0-9]+)?", item) for item in split_list(text))


_BOOLEAN = ValueType(ConfigType.BOOLEAN, "true or false", lambda text: text.lower() in ("true", "false"))
_RATIO = ValueType(ConfigType.DOUBLE, "a number from 0 to 1", _is_ratio)
_POLICIES = ValueType(
    ConfigType.LIST, "a list of compact and delete", lambda text: {*split_list(text)} <= {"compact", "delete"}
)
_REPLICAS = ValueType(ConfigType.LIST, "a list of PARTITION:BROKER, or *", _is_replica_list)
_CODECS = _one_of("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer")
_GZIP_LEVELS = ValueType(ConfigType.INT, "an integer from 1 to 9, or -1", re.compile(r"\+?0*[1-9]|-0*1").fullmatch)
_VERSIONS = ValueType(
    ConfigType.STRING,
    "a Kafka version, such as 2.8 or 3.0-IV1",
    re.compile(r"(0\.(8\.[0-2]|9\.0|10\.[0-2]|11\.0)|1\.[01]|2\.[0-8]|3\.[0-9]|4\.0)(-IV[0-4]|\..*)?").fullmatch,
)
_NEVER = str(MAX_LONG)
_WEEK_MS = "604800000"


def format_config(value: object) -> str:
    """Returns a Python or TOML value as Kafka stores it."""
    if isinstance(value, list | tuple):
        return ",".join(map(format_config, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def key_of(setting: KafkaSetting[Any], name: str = "") -> ConfigKey:
    """Returns a broker setting as a config, or with `name` the topic config that overrides the setting."""
    values = _BOOLEAN if isinstance(setting.default, bool) else _integers(setting.least, setting.most)
    return ConfigKey(
        name or setting.name, values, format_config(setting.default), setting.name if name else "", setting.help
    )


_TOPIC_KEYS = (
    ConfigKey(
        "cleanup.policy",
        _POLICIES,
        "delete",
        "log.cleanup.policy",
        "with compact, a record needs a key; nothing is removed",
    ),
    ConfigKey("compression.gzip.level", _GZIP_LEVELS, "-1", "compression.gzip.level"),
    ConfigKey("compression.lz4.level", _integers(1, 17), "9", "compression.lz4.level"),
    ConfigKey("compression.type", _CODECS, "producer", "compression.type"),
    ConfigKey("compression.zstd.level", _integers(-131072, 22), "3", "compression.zstd.level"),
    ConfigKey("delete.retention.ms", _integers(0), "86400000", "log.cleaner.delete.retention.ms"),
    ConfigKey("file.delete.delay.ms", _integers(0), "60000", "log.segment.delete.delay.ms"),
    key_of(LOG_FLUSH_INTERVAL_MESSAGES, "flush.messages"),
    key_of(LOG_FLUSH_INTERVAL_MS, "flush.ms"),
    ConfigKey("follower.replication.throttled.replicas", _REPLICAS, ""),
    ConfigKey("index.interval.bytes", _integers(0, MAX_INT), "4096", "log.index.interval.bytes"),
    ConfigKey("leader.replication.throttled.replicas", _REPLICAS, ""),
    ConfigKey("local.retention.bytes", _integers(-2), "-2", "log.local.retention.bytes"),
    ConfigKey("local.retention.ms", _integers(-2), "-2", "log.local.retention.ms"),
    ConfigKey("max.compaction.lag.ms", _integers(1), _NEVER, "log.cleaner.max.compaction.lag.ms"),
    key_of(MESSAGE_MAX_BYTES, "max.message.bytes"),
    ConfigKey("message.downconversion.enable", _BOOLEAN, "true", "log.message.downconversion.enable"),
    ConfigKey("message.format.version", _VERSIONS, "3.0-IV1", "log.message.format.version"),
    ConfigKey(
        "message.timestamp.after.max.ms",
        _integers(0),
        _NEVER,
        "log.message.timestamp.after.max.ms",
        "how far ahead of the leader's clock a record's timestamp may be",
    ),
    ConfigKey(
        "message.timestamp.before.max.ms",
        _integers(0),
        _NEVER,
        "log.message.timestamp.before.max.ms",
        "how far behind the leader's clock a record's timestamp may be",
    ),
    ConfigKey(
        "message.timestamp.difference.max.ms",
        _integers(0),
        _NEVER,
        "log.message.timestamp.difference.max.ms",
        "the default of both limits on a record's timestamp",
    ),
    ConfigKey(
        "message.timestamp.type",
        _one_of("CreateTime", "LogAppendTime"),
        "CreateTime",
        "log.message.timestamp.type",
        "whether a record has the producer's timestamp or the leader's",
    ),
    ConfigKey("min.cleanable.dirty.ratio", _RATIO, "0.5", "log.cleaner.min.cleanable.ratio"),
    ConfigKey("min.compaction.lag.ms", _integers(0), "0", "log.cleaner.min.compaction.lag.ms"),
    key_of(MIN_INSYNC_REPLICAS, MIN_INSYNC_REPLICAS.name),
    ConfigKey("preallocate", _BOOLEAN, "false", "log.preallocate"),
    ConfigKey("remote.log.copy.disable", _BOOLEAN, "false"),
    ConfigKey("remote.log.delete.on.disable", _BOOLEAN, "false"),
    ConfigKey("remote.storage.enable", _BOOLEAN, "false"),
    ConfigKey("retention.bytes", _integers(-MAX_LONG - 1), "-1", "log.retention.bytes"),
    ConfigKey("retention.ms", _integers(-1), _WEEK_MS, "log.retention.ms"),
    ConfigKey("segment.bytes", _integers(14, MAX_INT), "1073741824", "log.segment.bytes"),
    ConfigKey("segment.index.bytes", _integers(4, MAX_INT), "10485760", "log.index.size.max.bytes"),
    ConfigKey("segment.jitter.ms", _integers(0), "0", "log.roll.jitter.ms"),
    ConfigKey("segment.ms", _integers(1), _WEEK_MS, "log.roll.ms"),
    key_of(UNCLEAN_LEADER_ELECTION, UNCLEAN_LEADER_ELECTION.name),
)
TOPIC_KEYS: Mapping[str, ConfigKey] = {key.name: key for key in _TOPIC_KEYS}

THROTTLES: Mapping[str, ConfigKey] = {
    name: ConfigKey(name, _integers(0), _NEVER)
    for name in (
        "leader.replication.throttled.rate",
        "follower.replication.throttled.rate",
        "replica.alter.log.dirs.io.max.bytes.per.second",
    )
}
"""The broker configs that exist only as dynamic configs."""

_NULL_BY_DEFAULT = (LOG_FLUSH_INTERVAL_MS.name, "log.retention.ms", "log.roll.jitter.ms", "log.roll.ms")
_TOPIC_DEFAULTS = {
    key.synonym: replace(
        key, name=key.synonym, synonym="", default=None if key.synonym in _NULL_BY_DEFAULT else key.default
    )
    for key in _TOPIC_KEYS
    if key.synonym
}
BROKER_KEYS: Mapping[str, ConfigKey] = {
    **{setting.name: key_of(setting) for setting in KAFKA_CONFIG},
    **_TOPIC_DEFAULTS,
    **THROTTLES,
}
"""The broker configs that a node describes."""
DYNAMIC_BROKER_KEYS: Mapping[str, ConfigKey] = {
    name: key for name, key in {**_TOPIC_DEFAULTS, **THROTTLES}.items() if name != "log.message.format.version"
}

_TIERED_STORAGE = ("remote.storage.enable", "remote.log.copy.disable", "remote.log.delete.on.disable")


def find_conflict(values: Mapping[str, str]) -> InvalidSetting | None:
    """Returns the first topic config that is valid alone, but not with the others or without tiered storage."""
    for name in _TIERED_STORAGE:
        if values.get(name, "").strip().lower() == "true":
            return InvalidSetting(name, f"{name} needs tiered storage, which is disabled", "remove it")
    keys = TOPIC_KEYS["min.compaction.lag.ms"], TOPIC_KEYS["max.compaction.lag.ms"]
    if all(key.accepts(values.get(key.name, "")) for key in keys):
        least, most = (int(values[key.name]) for key in keys)
        if least > most:
            return InvalidSetting(keys[0].name, f"{keys[0].name} = {least} exceeds {keys[1].name} = {most}", "lower it")
    return None


def find_invalid_topic_config(config: Mapping[str, object]) -> InvalidSetting | None:
    """Returns the first unknown or invalid config of a topic, or None. The values may be Python or TOML values."""
    for name, value in config.items():
        if isinstance(value, Mapping):
            return unquoted_name(str(name), value)
        if (key := TOPIC_KEYS.get(name)) is None:
            return unknown_topic_config(str(name))
        if not key.accepts(format_config(value)):
            hint = f"the default is {key.default or 'empty'}"
            return InvalidSetting(name, f"{name} = {safe_repr(value)} is not {key.values.takes}", hint)
    return find_conflict({name: format_config(value) for name, value in config.items()})


def find_invalid_in_any_release(config: Mapping[str, object]) -> InvalidSetting | None:
    """Like `find_invalid_topic_config`, before the nodes are known. Kafka 4's own configs are left to its brokers."""
    return find_invalid_topic_config({name: value for name, value in config.items() if name not in KAFKA_4_TOPIC_NAMES})


def unknown_topic_config(name: str) -> InvalidSetting:
    """Returns the error for a name that is no topic config of Kafka 3.9."""
    if name in KAFKA_4_TOPIC_NAMES:
        return InvalidSetting(
            name, f"{name} is a topic config of Kafka 4", "remove it, or choose a release that has it"
        )
    if name in BROKER_KEYS:
        overrides = [key.name for key in _TOPIC_KEYS if key.synonym == name]
        hint = f"the topic config is `{overrides[0]}`" if overrides else "set it for the cluster"
        return InvalidSetting(name, f"{name} is a broker setting, not a topic config", hint)
    close = difflib.get_close_matches(name, [*TOPIC_KEYS, *sorted(KAFKA_4_TOPIC_NAMES)], n=1, cutoff=0.7)
    hint = f"did you mean `{close[0]}`?" if close else "use one of Kafka's topic configs"
    return InvalidSetting(name, f"unknown topic config {safe_repr(name)}", hint)
