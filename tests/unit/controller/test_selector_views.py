"""The previous leader, racks and assignment that a selector sees."""

import json
from dataclasses import replace

import pytest

from pytest_kcontroller.controller.decide.preflight import find_hanging
from pytest_kcontroller.controller.decide.selector_failure import encode_view
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import (
    BrokerTable,
    BrokerView,
    ElectionReason,
    LeaderChoice,
    LogEnd,
    PartitionView,
)
from pytest_kcontroller.model.selection import partition_view
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.controller_box import ControllerBox

DEFAULTS = load_plugins(installed=False).selectors_for({})


class Spy:
    """Elects like `offline`, and records (leader, previous leader, rack of broker 2)."""

    name = "spy"

    def __init__(self) -> None:
        self.seen: list[tuple[int, int, str | None]] = []

    def select(self, partition: PartitionView, reason: ElectionReason) -> LeaderChoice | None:
        self.seen.append((partition.leader, partition.previous_leader, partition.brokers.rack(2)))
        self.choice = DEFAULTS[reason].select(partition, reason)
        return self.choice


def test_previous_leader_and_its_rack_outlast_the_leaderless_state() -> None:
    spy = Spy()
    with ControllerBox(brokers=(1,), selectors={**DEFAULTS, ElectionReason.OFFLINE: spy}) as box:
        box.register_broker(2, rack="a")
        box.create_topic("t", [[2]])
        box.start()
        box.remove_broker(2)
        assert spy.seen[0] == (2, 2, "a")
        box.register_broker(3)
        assert spy.seen[-1] == (-1, 2, "a")
        box.register_broker(2, rack="b")
        assert spy.seen[-1] == (-1, 2, "b")


def test_previous_leader_is_unknown_if_it_was_removed_in_an_earlier_term() -> None:
    spy = Spy()
    with ControllerBox(brokers=(1,), selectors={**DEFAULTS, ElectionReason.OFFLINE: spy}) as box:
        box.create_topic(
            "t", [[3, 2]], states={0: LeaderAndIsr(leader=-1, leader_epoch=2, isr=(2,), controller_epoch=0)}
        )
        box.start()
        assert set(spy.seen) == {(-1, -1, None)}


def test_view_depends_on_the_reason() -> None:
    moving = Assignment((3, 1), adding=(3,), removing=(1,))
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1,), controller_epoch=1)

    def view(reason: ElectionReason, live: int) -> PartitionView:
        table = BrokerTable({live: BrokerView(id=live)})
        return partition_view(
            TopicPartition("t", 0), moving, state, table, reason, controller_epoch=1, unclean_allowed=True
        )

    assert view(ElectionReason.REASSIGNED, 3).assignment == Assignment((3,))
    assert view(ElectionReason.OFFLINE, 3).assignment == moving
    assert [reason for reason in ElectionReason if view(reason, 3).unclean_allowed] == [ElectionReason.OFFLINE]
    assert not view(ElectionReason.OFFLINE, 1).unclean_allowed


def test_recorded_view_has_the_state_of_each_broker() -> None:
    brokers = {1: BrokerView(id=1, shutting_down=True), 2: BrokerView(id=2, rack="b")}
    table = BrokerTable(brokers, leader_counts={-1: 4, 1: 3}, racks={0: "a"})
    state = LeaderAndIsr(leader=1, leader_epoch=0, isr=(1, 2), controller_epoch=1)
    view = partition_view(
        TopicPartition("t", 0), Assignment((1, 2)), state, table, ElectionReason.OFFLINE, controller_epoch=1
    )
    recorded = json.loads(encode_view(replace(view, log_ends={2: LogEnd(5, 9)}, existing={0: (1, 2)})))
    assert recorded["brokers"] == [
        {"id": 0, "rack": "a", "dead": True},
        {"id": 1, "shutting_down": True, "leaders": 3},
        {"id": 2, "rack": "b", "last_epoch": 5, "end_offset": 9},
    ]
    assert (recorded["assignment"], recorded["existing"]) == ({"replicas": [1, 2]}, {"0": [1, 2]})
    assert "omitted" not in recorded


@pytest.mark.parametrize(
    ("reason", "leader", "choice"),
    [
        (ElectionReason.OFFLINE, 0, (1, (1, 2))),
        (ElectionReason.CONTROLLED_SHUTDOWN, 0, (1, (1, 2))),
        (ElectionReason.REASSIGNED, 0, (1, (0, 1, 2, 3))),
        (ElectionReason.PREFERRED, 1, (0, (0, 1, 2))),
    ],
)
def test_preflight_view_needs_an_election_for_its_reason(reason, leader, choice) -> None:
    spy = Spy()
    assert find_hanging({reason: spy}, (), limit_s=60) == {}
    assert spy.seen == [(leader, leader, None)]
    assert (spy.choice.leader, spy.choice.isr) == choice
