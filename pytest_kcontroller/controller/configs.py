"""Reads dynamic configs from ZooKeeper: unclean.leader.election.enable, and topic configs for a selector.

A topic's config is read on every lookup. The broker-level default is read at failover and after a change notification.
If ZooKeeper has neither, the node's static setting applies.

Sources: kafka.zk.KafkaZkClient.getLogConfigs, kafka.server.DynamicBrokerConfig, kafka.server.ZkConfigManager (3.9).
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from pytest_kcontroller.controller.skipped import Skipped
from pytest_kcontroller.model.config_input import Config, Unavailable, config_input
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG_CHANGES,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    decode_config,
    decode_config_change,
    parse_bool,
)
from pytest_kcontroller.zookeeper.session import Node
from pytest_kcontroller.zookeeper.store import Store
from pytest_kcontroller.zookeeper.znodes import CorruptZnodeError

OBSOLETE_MS = 15 * 60 * 1000
"""The age at which a notification is assumed to have been read by every broker."""


@dataclass(frozen=True, slots=True)
class Changes:
    """The (entity type, entity name) of each changed config, in order, and the paths of obsolete notifications."""

    changed: list[tuple[str, str]]
    obsolete: list[str]


class Configs:
    """The active controller's dynamic configs. `unclean` is the node's static unclean.leader.election.enable."""

    def __init__(self, store: Store, node: int, skipped: Skipped, *, unclean: bool) -> None:
        self._store = store
        self._skipped = skipped
        self._setting = self._default = unclean
        self._broker_paths = [config_path(BROKER_CONFIGS, name) for name in (str(node), DEFAULT)]
        """The broker-level config paths, highest precedence first."""
        self._last_read = ""
        """The name of the last notification read. Names sort by sequence number."""

    # --- topics

    @seam("controller.unclean-allowed")
    async def unclean(self, topics: Iterable[str]) -> dict[str, bool]:
        """Returns whether each topic allows unclean elections. Topics with an unreadable config are omitted."""
        paths = {name: config_path(TOPIC_CONFIGS, name) for name in topics}
        allowed: dict[str, bool] = {}
        for name, node in zip(paths, await self._store.get_many(list(paths.values())), strict=True):
            try:
                value = _unclean(node, paths[name])
                allowed[name] = self._default if value is None else value
            except CorruptZnodeError as error:
                self._report_corrupt(error, node)
        return allowed

    async def unclean_of(self, topic: str) -> bool | None:
        """Returns the topic's own setting, or None if it is unset or unreadable."""
        path = config_path(TOPIC_CONFIGS, topic)
        node = await self._store.get(path)
        try:
            return _unclean(node, path)
        except CorruptZnodeError as error:
            self._report_corrupt(error, node)
            return None

    async def of_topics(self, topics: Iterable[str]) -> dict[str, Config]:
        """Returns the configs that are set for each topic."""
        paths = {name: config_path(TOPIC_CONFIGS, name) for name in topics}
        configs: dict[str, Config] = {}
        for name, node in zip(paths, await self._store.get_many(list(paths.values())), strict=True):
            try:
                configs[name] = config_input({} if node is None else decode_config(node.data, paths[name]))
            except CorruptZnodeError as error:
                self._report_corrupt(error, node)
                configs[name] = Unavailable(f"the topic's config is unreadable: {error}")
        return configs

    # --- the broker

    async def load_default(self) -> bool:
        """Reloads the broker-level default. Returns True if that enabled unclean elections."""
        before, self._default = self._default, self._setting
        nodes = await self._store.get_many(self._broker_paths)
        for path, node in reversed(list(zip(self._broker_paths, nodes, strict=True))):
            try:
                if (value := _unclean(node, path)) is not None:
                    self._default = value
            except CorruptZnodeError as error:
                self._report_corrupt(error, node)
        return self._default and not before

    def concerns_default(self, kind: str, name: str) -> bool:
        return config_path(kind, name) in self._broker_paths

    # --- notifications

    async def skip_changes(self) -> None:
        """Watches for notifications and skips the existing ones, because the configs are read afterwards anyway."""
        self._last_read = max(await self._names(), default=self._last_read)

    async def changes(self, now_ms: int) -> Changes:
        """Returns the changes since the last call and renews the watch. `now_ms` is Unix time, as in a znode's ctime."""
        names = await self._names()
        paths = [f"{CONFIG_CHANGES}/{name}" for name in names]
        nodes = dict(zip(paths, await self._store.get_many(paths), strict=True))
        changed: list[tuple[str, str]] = []
        for name, (path, node) in zip(names, nodes.items(), strict=True):
            try:
                if node is not None and name > self._last_read:
                    changed.append(decode_config_change(node.data, path))
            except CorruptZnodeError as error:
                self._report_corrupt(error, node)
        self._last_read = max(names, default=self._last_read)
        obsolete = [
            path for path, node in nodes.items() if node is not None and now_ms - node.stat.ctime_ms > OBSOLETE_MS
        ]
        return Changes(changed, obsolete)

    async def _names(self) -> list[str]:
        """Lists and watches the notifications, oldest first."""
        children = await self._store.children(CONFIG_CHANGES, watch=True)
        return sorted(children.names) if children else []

    def _report_corrupt(self, error: CorruptZnodeError, node: Node | None) -> None:
        self._skipped.unreadable(error, node, event="read configuration")


def _unclean(node: Node | None, path: str) -> bool | None:
    """Returns a config znode's unclean.leader.election.enable, or None if unset. Raises CorruptZnodeError."""
    values: Mapping[str, str] = {} if node is None else decode_config(node.data, path)
    if node is None or (text := values.get(UNCLEAN_LEADER_ELECTION.name)) is None:
        return None
    if (value := parse_bool(text)) is None:
        problem = f"{UNCLEAN_LEADER_ELECTION.name} is {text!r}, which is not true or false"
        raise CorruptZnodeError(path, node.data, problem)
    return value
