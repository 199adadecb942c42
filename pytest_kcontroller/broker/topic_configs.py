"""A broker's cache of the topic configs that affect records.

A topic's config is read and watched only from its first use, so a broker without records sends no request. The cache
keeps its values while the broker has no ZooKeeper session. A corrupt znode keeps its last values, and an invalid value
counts as unset.

Sources: kafka.server.TopicConfigHandler, kafka.server.DynamicLogConfig (3.9), KIP-226.
"""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from pytest_kcontroller.broker.log.validator import RecordRules
from pytest_kcontroller.model.kafka_config import (
    DYNAMIC,
    LOG_FLUSH_INTERVAL_MESSAGES,
    LOG_FLUSH_INTERVAL_MS,
    MAX_LONG,
    MESSAGE_MAX_BYTES,
    MIN_INSYNC_REPLICAS,
)
from pytest_kcontroller.model.topic_config import TOPIC_KEYS, split_list
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
)
from pytest_kcontroller.zookeeper.session import SessionEvent, SessionExpiredError, WatchEvent
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

_TOPIC_NAMES = {key.synonym: name for name, key in TOPIC_KEYS.items()}
"""The topic config that overrides each broker setting."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LogConfig:
    """A topic's effective configs."""

    min_insync_replicas: int
    max_message_bytes: int
    flush_messages: int
    flush_ms: int
    records: RecordRules = field(default_factory=RecordRules)


class TopicConfigs:
    """The effective configs of the topics in use. `config` holds the node's static settings."""

    def __init__(self, broker: int, config: Mapping[str, Any]) -> None:
        self.on_change: Callable[[str], None] = lambda topic: None
        """Called after a topic's LogConfig was first loaded or has changed."""
        self._static = config
        self._broker_paths = [config_path(BROKER_CONFIGS, name) for name in (DEFAULT, str(broker))]
        """The broker-level config paths, lowest precedence first."""
        self._topics: dict[str, LogConfig | None] = {}
        self._values: dict[str, Mapping[str, str]] = {}
        """The last values of each watched znode, by path."""
        self._stale: dict[str, None] = {}
        """The paths to read and watch again, as an ordered set."""
        self._store: Store | None = None
        self._loading: asyncio.Task[None] | None = None
        self._loaded = asyncio.Event()

    def use(self, topic: str) -> None:
        """Starts to load and watch the topic's config. Idempotent."""
        if topic not in self._topics:
            self._topics[topic] = None
            paths = [path for path in self._paths(topic) if path not in self._values]
            self._values.update((path, {}) for path in paths)
            self._reload(paths)

    def cached(self, topic: str) -> LogConfig | None:
        """Returns the topic's config, or None until it has been loaded."""
        self.use(topic)
        return self._topics[topic]

    async def get(self, topic: str) -> LogConfig:
        """Returns the topic's config. Waits for ZooKeeper at first use: a default could weaken min.insync.replicas."""
        while (config := self.cached(topic)) is None:
            await self._loaded.wait()
        return config

    def set_store(self, store: Store | None) -> None:
        """Switches to the store of a new session, or to none when the session or the node ends."""
        if self._loading is not None:
            self._loading.cancel()
        self._store = store
        self._loading = None
        self._reload(list(self._values))

    def on_zookeeper_event(self, event: SessionEvent) -> None:
        if isinstance(event, WatchEvent) and event.path in self._values:
            self._reload([event.path])

    def _paths(self, topic: str) -> list[str]:
        return [*self._broker_paths, config_path(TOPIC_CONFIGS, topic)]

    def _reload(self, paths: list[str]) -> None:
        self._stale.update(dict.fromkeys(paths))
        if self._stale and self._store is not None and (self._loading is None or self._loading.done()):
            self._loading = asyncio.get_running_loop().create_task(self._load(self._store), name="topic configs")

    async def _load(self, store: Store) -> None:
        with suppress(SessionExpiredError):  # the next session reloads everything
            while self._stale:
                paths, self._stale = list(self._stale), {}
                for path, node in zip(paths, await store.get_watched(paths), strict=True):
                    with suppress(CorruptZnodeError):
                        self._values[path] = {} if node is None else decode_config(node.data, path)
                self._publish(set(paths))

    def _publish(self, loaded: set[str]) -> None:
        """Updates the topics whose znodes have all been read."""
        for topic, before in list(self._topics.items()):
            paths = self._paths(topic)
            may_differ = before is None or not loaded.isdisjoint(paths)
            if may_differ and self._stale.keys().isdisjoint(paths) and (now := self._resolve(topic)) != before:
                self._topics[topic] = now
                self.on_change(topic)
        self._loaded.set()
        self._loaded = asyncio.Event()

    def _resolve(self, topic: str) -> LogConfig:
        common, own, of_topic = (self._values[path] for path in self._paths(topic))
        config = dict(self._static)
        for setting in DYNAMIC:
            for value in (common.get(setting.name), own.get(setting.name), of_topic.get(_TOPIC_NAMES[setting.name])):
                if setting.accepts(value):
                    config[setting.name] = value
        return LogConfig(
            min_insync_replicas=MIN_INSYNC_REPLICAS.of(config),
            max_message_bytes=MESSAGE_MAX_BYTES.of(config),
            flush_messages=LOG_FLUSH_INTERVAL_MESSAGES.of(config),
            flush_ms=LOG_FLUSH_INTERVAL_MS.of(config),
            records=_record_rules(of_topic, own, common),
        )


def _record_rules(of_topic: Mapping[str, str], own: Mapping[str, str], common: Mapping[str, str]) -> RecordRules:
    """Resolves the configs that have no start-up setting."""

    def value(name: str) -> str:
        key = TOPIC_KEYS[name]
        layers = of_topic.get(name), own.get(key.synonym), common.get(key.synonym), key.default
        return next(layer for layer in layers if layer is not None and key.accepts(layer)).strip()

    def limit_ms(name: str) -> int:
        return ms if (ms := int(value(name))) != MAX_LONG else int(value("message.timestamp.difference.max.ms"))

    return RecordRules(
        needs_key="compact" in split_list(value("cleanup.policy")),
        log_append_time=value("message.timestamp.type") == "LogAppendTime",
        before_max_ms=limit_ms("message.timestamp.before.max.ms"),
        after_max_ms=limit_ms("message.timestamp.after.max.ms"),
    )
