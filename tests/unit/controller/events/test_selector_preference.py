"""A `preferred` selector that keeps a leader, and one that sets `defines_preferred_leader`."""

from dataclasses import replace

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.model.election import ElectionReason, ElectionType, LeaderChoice
from pytest_kcontroller.plugin.manager import load_plugins
from tests.tools.controller_box import ControllerBox
from tests.tools.elections import elect, errors, led_by_second

REBALANCE = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 1}


class Fixed:
    name = "fixed"

    def __init__(self, choice):
        self.choice = choice

    def select(self, partition, reason):
        return self.choice


class Defining(Fixed):
    defines_preferred_leader = True


def box_with(selector, config=None):
    defaults = load_plugins(installed=False).selectors_for({})
    return ControllerBox(selectors={**defaults, ElectionReason.PREFERRED: selector}, config=config)


def written(box):
    return [(name, state.leader, state.isr) for name, state in box.states_written()]


def preferences(box):
    """The leaders in each `selector.preferred` event. The invariants expect them instead of the first replicas."""
    return [event["topics"]["t"]["leader"] for event in box.events("selector.preferred")]


@pytest.mark.parametrize("kind", [Fixed, Defining])
@pytest.mark.parametrize("isr", [(2, 1), (1, 2)])
def test_a_choice_that_changes_nothing_is_not_needed(kind, isr):
    with box_with(kind(LeaderChoice(2, isr))) as box:
        led_by_second(box)
        assert errors(elect(box, ElectionType.PREFERRED, "t-0")) == {"t-0": "ELECTION_NOT_NEEDED"}
        assert written(box) == []
        assert box.recipients("LeaderAndIsr") == {}
        assert preferences(box) == [[2]]


def test_a_first_replica_that_the_selector_keeps_is_not_elected_again():
    with box_with(Defining(LeaderChoice(1, (1, 2)))) as box:
        led_by_second(box)
        assert errors(elect(box, ElectionType.PREFERRED, "t-2")) == {"t-2": "ELECTION_NOT_NEEDED"}


@pytest.mark.parametrize("leader", [1, 2])
def test_a_choice_is_written_if_the_cached_state_was_stale(leader):
    with box_with(Fixed(LeaderChoice(2, (2, 1)))) as box:
        led_by_second(box)
        box.set_state("t-0", replace(box.state("t-0"), leader=leader, leader_epoch=6))
        elect(box, ElectionType.PREFERRED, "t-0")
        assert written(box) == [("t-0", 2, (2, 1))]


def test_a_choice_that_changes_only_the_isr_is_written():
    with box_with(Fixed(LeaderChoice(2, (2,)))) as box:
        led_by_second(box)
        elect(box, ElectionType.PREFERRED, "t-0")
        assert written(box) == [("t-0", 2, (2,))]
        assert preferences(box) == []


def test_without_the_attribute_a_selector_is_not_asked_about_first_replicas():
    with box_with(Fixed(LeaderChoice(2, (1, 2))), REBALANCE) as box:
        box.start()
        box.create_topic("t", [[1, 2]])
        elect(box, ElectionType.PREFERRED)
        box.pass_time(10)
        assert written(box) == [("t-0", 1, (1, 2))]
        assert box.events("selector.called") == []


@pytest.mark.parametrize(
    ("choice", "leader"),
    [(LeaderChoice(2, (1, 2)), 2), (LeaderChoice(2, (2,)), 2), (None, 1), (LeaderChoice(9, (9,)), 1)],
)
def test_a_new_partition_gets_the_chosen_leader_or_the_first_live_one(choice, leader):
    with box_with(Defining(choice)) as box:
        box.start()
        box.create_topic("t", [[9, 1, 2]])
        state = LeaderAndIsr(leader=leader, leader_epoch=0, isr=(1, 2), controller_epoch=1)
        assert box.states_written() == [("t-0", state)]
        assert len(preferences(box)) == 1


def test_a_request_moves_leadership_off_the_first_replica():
    with box_with(Defining(LeaderChoice(2, (1, 2)))) as box:
        led_by_second(box)
        assert errors(elect(box, ElectionType.PREFERRED, "t-2")) == {"t-2": "NONE"}
        assert written(box) == [("t-2", 2, (1, 2))]
        assert preferences(box) == [[2]]


def test_the_rebalance_moves_leadership_off_the_first_replica_once():
    with box_with(Defining(LeaderChoice(2, (1, 2))), REBALANCE) as box:
        led_by_second(box)
        box.pass_time(10)
        assert written(box) == [("t-2", 2, (1, 2))]


def test_the_rebalance_asks_once_about_each_partition_with_a_live_isr_member():
    with box_with(Defining(None), {"auto.leader.rebalance.enable": True}) as box:
        box.create_topic("u", [[9]], states={0: LeaderAndIsr(leader=9, leader_epoch=0, isr=(9,), controller_epoch=0)})
        led_by_second(box)
        box.pass_time(6)
        assert [event["calls"] for event in box.events("selector.called")] == [3]
