"""The previous leader, racks and assignment that a selector sees."""

from __future__ import annotations

from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr, TopicPartition
from pytest_kcontroller.model.election import BrokerTable, BrokerView, ElectionReason, LeaderChoice, PartitionView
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
        return DEFAULTS[reason].select(partition, reason)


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
