"""Maps ZooKeeper watches to controller events.

A watch only signals a change. The event rereads the znode, which also renews the watch.
"""

from collections.abc import Callable, Mapping

from pytest_kcontroller.controller.events.broker_change import BrokerChange
from pytest_kcontroller.controller.events.broker_modifications import BrokerModifications
from pytest_kcontroller.controller.events.config_change import ConfigChange
from pytest_kcontroller.controller.events.controller_change import ControllerChange
from pytest_kcontroller.controller.events.event import Event
from pytest_kcontroller.controller.events.isr_change_notification import IsrChangeNotification
from pytest_kcontroller.controller.events.log_dir_event_notification import LogDirEventNotification
from pytest_kcontroller.controller.events.partition_modifications import PartitionModifications
from pytest_kcontroller.controller.events.reelect import Reelect
from pytest_kcontroller.controller.events.replica_leader_election import PreferredReplicaElection
from pytest_kcontroller.controller.events.topic_change import TopicChange
from pytest_kcontroller.controller.events.topic_deletion import TopicDeletion
from pytest_kcontroller.controller.events.zk_partition_reassignment import ZkPartitionReassignment
from pytest_kcontroller.seams import seam
from pytest_kcontroller.zookeeper.config_znodes import CONFIG_CHANGES
from pytest_kcontroller.zookeeper.partition_lists import PREFERRED_ELECTION
from pytest_kcontroller.zookeeper.session import WatchEvent, WatchKind
from pytest_kcontroller.zookeeper.znodes import (
    BROKER_IDS,
    CONTROLLER,
    DELETE_TOPICS,
    ISR_CHANGE_NOTIFICATION,
    LOG_DIR_EVENT_NOTIFICATION,
    REASSIGN_PARTITIONS,
    TOPICS,
    broker_of,
)

_EVENTS: Mapping[str, Callable[[], Event]] = {
    BROKER_IDS: BrokerChange,
    TOPICS: TopicChange,
    DELETE_TOPICS: TopicDeletion,
    CONFIG_CHANGES: ConfigChange,
    PREFERRED_ELECTION: PreferredReplicaElection,
    ISR_CHANGE_NOTIFICATION: IsrChangeNotification,
    LOG_DIR_EVENT_NOTIFICATION: LogDirEventNotification,
}
"""The paths that trigger the same event for every kind of change."""


def event_of(watch: WatchEvent) -> Event | None:
    """Returns the event for a watch, or None if it needs none."""
    if watch.path == CONTROLLER:
        return Reelect() if watch.kind is WatchKind.DELETED else ControllerChange()
    if (event := _EVENTS.get(watch.path)) is not None:
        return event()
    if watch.path == REASSIGN_PARTITIONS:
        return ZkPartitionReassignment() if concerns_reassignments(watch.kind) else None
    parent, _, name = watch.path.rpartition("/")
    if parent == BROKER_IDS and watch.kind is WatchKind.CHANGED and (broker := broker_of(name)) is not None:
        return BrokerModifications(broker)
    if parent == TOPICS and watch.kind in (WatchKind.CHANGED, WatchKind.DELETED):
        return PartitionModifications(name)
    return None


@seam("controller.concerns-reassignments")
def concerns_reassignments(kind: WatchKind) -> bool:
    """Whether a change of /admin/reassign_partitions is handled: always, since tools may add entries (KAFKA-9478)."""
    return True
