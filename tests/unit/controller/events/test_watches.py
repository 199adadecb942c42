"""The event for each ZooKeeper watch. Source: the znode handlers of kafka.controller.KafkaController (3.9)."""

import pytest

from pytest_kcontroller.controller.events.watches import event_of
from pytest_kcontroller.zookeeper.session import WatchEvent, WatchKind


@pytest.mark.parametrize(
    ("path", "kind", "name"),
    [
        ("/controller", WatchKind.DELETED, "Reelect"),
        ("/controller", WatchKind.CHANGED, "ControllerChange"),
        ("/brokers/ids/2", WatchKind.CHANGED, "BrokerModifications"),
        ("/brokers/ids/2", WatchKind.DELETED, None),
        ("/brokers/topics/2", WatchKind.CHANGED, "PartitionModifications"),
        ("/brokers/topics/2", WatchKind.CREATED, None),
    ],
)
def test_watch_triggers_its_event(path, kind, name):
    event = event_of(WatchEvent(kind=kind, path=path))
    assert (event and event.name) == name
