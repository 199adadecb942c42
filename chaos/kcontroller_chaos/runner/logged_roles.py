"""Reads the controller and the leaders from ZooKeeper's log, for the target of a fault that starts while it is down."""

from dataclasses import dataclass

from kcontroller_chaos.feed import Event, Feed
from kcontroller_chaos.history.transactions import ZkTxn
from pytest_kcontroller.model.cluster import TopicPartition
from pytest_kcontroller.utils.text import json_or_none
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, state_path


@dataclass(frozen=True, slots=True)
class LoggedRoles:
    """Answers as `Cluster` does."""

    feed: Feed

    async def controller(self) -> int | None:
        return self._node_in(CONTROLLER, "brokerid")

    async def leader(self, partition: TopicPartition) -> int | None:
        return self._node_in(state_path(partition), "leader")

    def _node_in(self, path: str, key: str) -> int | None:
        self.feed.poll()
        value = json_or_none(self._data(path))
        node = value.get(key) if isinstance(value, dict) else None
        return node if isinstance(node, int) and node >= 0 else None

    def _data(self, path: str) -> object:
        """Returns the znode's data, or None if it does not exist."""
        for txn in reversed(self.feed.of(ZkTxn.kind)):
            if (write := _last_write(txn, path)) is not None:
                is_gone = write["ephemeral"] and txn["session"] in self.feed.ended_sessions
                return None if is_gone else write["data"]
        return None


def _last_write(txn: Event, path: str) -> Event | None:
    writes = [op for op in txn.get("ops", ()) if op.get("path") == path and op["type"] != "check"]
    return writes[-1] if writes else None
