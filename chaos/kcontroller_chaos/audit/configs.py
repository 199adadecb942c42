"""The topic configs that a broker may be using, from ZooKeeper's transactions (KIP-226)."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import WRITES, accepted
from kcontroller_chaos.feed import Event
from pytest_kcontroller.model.kafka_config import MAX_LONG, MESSAGE_MAX_BYTES, MIN_INSYNC_REPLICAS, KafkaSetting
from pytest_kcontroller.model.topic_config import TOPIC_KEYS, split_list
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG,
    CONFIG_CHANGES,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
)
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

PROPAGATION_US = 100_000
"""The time in which a broker with a healthy ZooKeeper session reads a config."""

_Values = Mapping[str, str]
_Versions = Sequence[tuple[int, _Values | None]]
"""The time and values of each version of a config znode. A corrupt version has None."""


class Config(NamedTuple):
    min_isr: int
    max_bytes: int
    needs_key: bool
    log_append_time: bool
    before_max_ms: int
    after_max_ms: int


class Configs:
    def __init__(self, static: Mapping[str, Any]) -> None:
        self._static = static
        self._writes: defaultdict[str, list[tuple[int, _Values | None]]] = defaultdict(list)
        self._timelines: dict[tuple[int, str], list[tuple[int, Config]]] = {}

    def apply(self, txn: Event) -> None:
        for op in accepted(txn):
            path = op["path"]
            if path.startswith(CONFIG) and not path.startswith(CONFIG_CHANGES):
                try:
                    values = decode_config(str(op["data"] or "").encode(), path) if op["type"] in WRITES else {}
                except CorruptZnodeError:
                    values = None
                self._writes[path].append((txn["t_us"], values))
                self._timelines.clear()

    def versions(self, node: int, topic: str) -> list[_Versions]:
        """Returns the versions of the topic's config, the broker's and that of all brokers, in order of precedence."""
        names = (TOPIC_CONFIGS, topic), (BROKER_CONFIGS, str(node)), (BROKER_CONFIGS, DEFAULT)
        return [self._writes.get(config_path(*name), ()) for name in names]

    def is_corrupt(self, node: int, topic: str) -> bool:
        """Whether the latest version of one of these znodes is corrupt."""
        return any(versions[-1][1] is None for versions in self.versions(node, topic) if versions)

    def in_use(self, node: int, topic: str, since_us: int) -> list[Config]:
        """Returns the configs that a healthy broker may have used since this time, the latest first."""
        configs: list[Config] = []
        for t_us, config in reversed(self._timeline(node, topic)):
            configs.append(config)
            if t_us < since_us - PROPAGATION_US:
                break
        return configs

    def changed_us(self, node: int, topic: str) -> int:
        """Returns the time of the latest change, or -FOREVER."""
        return self._timeline(node, topic)[-1][0]

    def _timeline(self, node: int, topic: str) -> list[tuple[int, Config]]:
        """A broker keeps the last values of a corrupt znode, so no config of its topics ever expires."""
        if (timeline := self._timelines.get((node, topic))) is None:
            layers: list[_Values] = [{}, {}, {}]
            timeline = self._timelines[node, topic] = [(-FOREVER, self._resolve(layers))]
            writes = [
                (t_us, at, values)
                for at, versions in enumerate(self.versions(node, topic))
                for t_us, values in versions
            ]
            was_corrupt = any(values is None for _, _, values in writes)
            for t_us, at, values in sorted(writes, key=itemgetter(0)):
                layers[at] = values or {}
                if (config := self._resolve(layers)) != timeline[-1][1]:
                    timeline.append((FOREVER if was_corrupt else t_us, config))
        return timeline

    def _resolve(self, layers: list[_Values]) -> Config:
        """`layers` has the values of the topic, of the broker and of all brokers. An invalid value counts as unset."""

        def given(name: str) -> list[str]:
            synonym = TOPIC_KEYS[name].synonym
            return [v for v in (layers[0].get(name), layers[1].get(synonym), layers[2].get(synonym)) if v is not None]

        def number(name: str, setting: KafkaSetting[int]) -> int:
            return next((n for n in map(setting.parse, given(name)) if n is not None), setting.of(self._static))

        def text(name: str) -> str:
            key = TOPIC_KEYS[name]
            return next(filter(key.accepts, given(name)), key.default or "").strip()

        def limit_ms(name: str) -> int:
            return ms if (ms := int(text(name))) != MAX_LONG else int(text("message.timestamp.difference.max.ms"))

        return Config(
            number("min.insync.replicas", MIN_INSYNC_REPLICAS),
            number("max.message.bytes", MESSAGE_MAX_BYTES),
            "compact" in split_list(text("cleanup.policy")),
            text("message.timestamp.type") == "LogAppendTime",
            limit_ms("message.timestamp.before.max.ms"),
            limit_ms("message.timestamp.after.max.ms"),
        )
