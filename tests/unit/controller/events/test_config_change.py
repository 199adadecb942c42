"""ConfigChange: unclean elections are enabled and disabled at run time, per topic and as the default.

Sources: kafka.server.TopicConfigHandler, kafka.server.DynamicLogConfig, kafka.controller.KafkaController (3.9), KIP-21.
"""

from collections.abc import Iterator

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.zookeeper.config_znodes import (
    BROKER_CONFIGS,
    CONFIG_CHANGES,
    DEFAULT,
    TOPIC_CONFIGS,
    config_path,
    encode_config,
    encode_config_change,
)
from pytest_kcontroller.zookeeper.session import Create, Delete, SetData
from tests.tools.controller_box import NODE, ControllerBox

UNCLEAN = "unclean.leader.election.enable"


class Admin:
    """Changes configs as Kafka's tools do."""

    def __init__(self, box: ControllerBox) -> None:
        self._box, self._changes = box, 0

    def set(self, kind: str, name: str, value: str, *, notification: bytes | None = None) -> None:
        path, data = config_path(kind, name), encode_config({UNCLEAN: value})
        self._box.write(Create(path, data) if self._box.data(path) is None else SetData(path, data))
        self.notify(notification or encode_config_change(kind, name))

    def notify(self, data: bytes) -> None:
        self._box.write(Create(f"{CONFIG_CHANGES}/config_change_{self._changes:010d}", data))
        self._changes += 1


@pytest.fixture
def box() -> Iterator[ControllerBox]:
    """t-0 and u-0 are offline: their only in-sync replica, 1, is down. Replica 2 is live."""
    with ControllerBox(brokers=(2, 3)) as box:
        state = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1,), controller_epoch=0)
        for topic in ("t", "u"):
            box.create_topic(topic, [[1, 2]], states={0: state})
        yield box


@pytest.fixture
def admin(box: ControllerBox) -> Admin:
    return Admin(box)


def leaders(box: ControllerBox) -> dict[str, int]:
    return {topic: box.state(f"{topic}-0").leader for topic in ("t", "u")}


@pytest.mark.parametrize("notification", [None, b'{"version":1,"entity_type":"topics","entity_name":"t"}'])
def test_enabling_for_topic_elects_leader_at_once(box: ControllerBox, admin: Admin, notification: bytes | None) -> None:
    """The notification may have version 1, or version 2 as since Kafka 0.10.1."""
    box.start()
    box.write(Create(config_path(TOPIC_CONFIGS, "u"), encode_config({UNCLEAN: "true"})))  # without a notification
    box.forget()
    admin.set(TOPIC_CONFIGS, "t", "true", notification=notification)
    assert leaders(box) == {"t": 2, "u": -1}
    assert box.state("t-0").recovering
    assert [name for name, _ in box.states_written()] == ["t-0"]


def test_other_changes_elect_no_leader(box: ControllerBox, admin: Admin) -> None:
    box.start()
    box.forget()
    admin.set(TOPIC_CONFIGS, "t", "false")
    admin.notify(encode_config_change(TOPIC_CONFIGS, "nowhere"))
    admin.notify(encode_config_change("clients", "t"))
    assert box.written() == []


@pytest.mark.parametrize("name", [DEFAULT, str(NODE)])
def test_broker_default_applies_to_topics_without_override(box: ControllerBox, admin: Admin, name: str) -> None:
    box.start()
    admin.set(TOPIC_CONFIGS, "u", "false")
    admin.set(BROKER_CONFIGS, name, "true")
    assert leaders(box) == {"t": 2, "u": -1}


def test_ignores_config_of_another_broker(box: ControllerBox, admin: Admin) -> None:
    box.start()
    box.forget()
    admin.set(BROKER_CONFIGS, "2", "true")
    assert box.written() == []


def test_broker_config_overrides_cluster_default(box: ControllerBox, admin: Admin) -> None:
    box.start()
    admin.set(BROKER_CONFIGS, str(NODE), "false")
    admin.set(BROKER_CONFIGS, DEFAULT, "true")
    assert leaders(box) == {"t": -1, "u": -1}


def test_can_be_disabled_again(box: ControllerBox, admin: Admin) -> None:
    admin.set(BROKER_CONFIGS, DEFAULT, "true")
    box.start()
    assert leaders(box) == {"t": 2, "u": 2}  # an existing config applies from the failover on
    admin.set(BROKER_CONFIGS, DEFAULT, "false")
    box.remove_broker(2)
    box.register_broker(1)  # not in sync any more
    assert leaders(box) == {"t": -1, "u": -1}


def test_removed_default_falls_back_to_the_static_setting(box: ControllerBox, admin: Admin) -> None:
    admin.set(BROKER_CONFIGS, DEFAULT, "true")
    box.start()
    box.write(SetData(config_path(BROKER_CONFIGS, DEFAULT), encode_config({})))
    admin.notify(encode_config_change(BROKER_CONFIGS, DEFAULT))
    box.remove_broker(2)
    box.register_broker(1)
    assert leaders(box) == {"t": -1, "u": -1}


@pytest.mark.parametrize("value", ["true", "false"])
def test_unchanged_default_triggers_no_election(box: ControllerBox, admin: Admin, value: str) -> None:
    box.remove_broker(2)
    admin.set(BROKER_CONFIGS, DEFAULT, value)
    box.start()
    box.forget()
    admin.set(BROKER_CONFIGS, DEFAULT, value)
    assert box.events("selector.called") == []


@pytest.mark.parametrize(("kind", "name"), [(TOPIC_CONFIGS, "t"), (BROKER_CONFIGS, DEFAULT)])
def test_invalid_value_is_reported(box: ControllerBox, admin: Admin, kind: str, name: str) -> None:
    box.start()
    admin.set(kind, name, "perhaps")
    (failed,) = box.events("controller.event-failed")
    assert config_path(kind, name) in failed["error"]
    assert leaders(box) == {"t": -1, "u": -1}


def test_notification_that_vanishes_does_not_hide_others(box: ControllerBox, admin: Admin) -> None:
    box.start()
    box.pause_after_reading(CONFIG_CHANGES)
    admin.set(TOPIC_CONFIGS, "u", "false")
    box.write(Delete(f"{CONFIG_CHANGES}/config_change_0000000000"))
    admin.set(TOPIC_CONFIGS, "t", "true")
    box.resume()
    assert leaders(box) == {"t": 2, "u": -1}


def test_each_notification_is_read_once(box: ControllerBox, admin: Admin) -> None:
    admin.set(TOPIC_CONFIGS, "t", "false")
    box.start()
    box.forget()
    admin.set(TOPIC_CONFIGS, "u", "false")
    assert [path for path in box.reads() if path.startswith("/config/topics")] == ["/config/topics/u"]
    box.forget()
    admin.notify(encode_config_change("clients", "t"))
    assert [path for path in box.reads() if not path.startswith(CONFIG_CHANGES)] == []


def test_old_notifications_are_deleted(box: ControllerBox, admin: Admin) -> None:
    box.start()
    admin.set(TOPIC_CONFIGS, "t", "false")
    box.pass_time(15 * 60 + 1)
    box.forget()
    admin.set(TOPIC_CONFIGS, "t", "true")
    assert box.children(CONFIG_CHANGES) == ["config_change_0000000001"]
    assert leaders(box) == {"t": 2, "u": -1}


@pytest.mark.parametrize("data", [b"{", b'{"version":3}', b'{"version":2,"entity_path":"topics"}', b"7"])
def test_corrupt_notification_does_not_hide_others(box: ControllerBox, admin: Admin, data: bytes) -> None:
    box.start()
    with box.paused():
        admin.notify(data)
        admin.set(TOPIC_CONFIGS, "t", "true")
    assert leaders(box) == {"t": 2, "u": -1}
    (failed,) = box.events("controller.event-failed")
    assert f"{CONFIG_CHANGES}/config_change_0000000000" in failed["error"]
