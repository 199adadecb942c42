"""The built-in selectors, in cases that Kafka's own tests (tests/fidelity) do not cover."""

import pytest

from kcontroller_plugins import RankingSelector, builtin_selector
from pytest_kcontroller.model.cluster import Assignment, LeaderAndIsr
from pytest_kcontroller.model.election import (
    BrokerTable,
    BrokerView,
    ElectionReason,
    LeaderChoice,
    PartitionView,
    default_recipients,
)
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import partition_view
from tests.tools.controller_box import ControllerBox

DEFAULTS = load_plugins(installed=False).selectors_for({})


def test_a_reassigned_partition_is_led_by_a_target_only() -> None:
    view = PartitionView(
        topic="t",
        partition=0,
        assignment=Assignment((1, 2, 3), adding=(3,), removing=(1, 2)),
        leader=1,
        isr=(1, 2, 3),
        leader_epoch=0,
        partition_epoch=0,
        controller_epoch=1,
        unclean_allowed=False,
        brokers=BrokerTable({broker: BrokerView(id=broker) for broker in (1, 2, 3)}),
    )
    choice = DEFAULTS[ElectionReason.REASSIGNED].select(view, ElectionReason.REASSIGNED)
    assert choice == LeaderChoice(3, (1, 2, 3), (3,))


def elected(name: str, reason: ElectionReason, config: dict[str, bool]) -> tuple[LeaderAndIsr, list[str]]:
    """Kills the leader of a partition on brokers 1, 2 and 3. Returns its new state and any rejection reasons."""
    selectors = load_plugins(installed=False).selectors_for({reason.value: name})
    with ControllerBox(brokers=(1, 2, 3), selectors=selectors, config=config) as box:
        state = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 3, 2) if config else (1,), controller_epoch=0)
        box.create_topic("t", [[1, 2, 3]], states={0: state})
        box.start()
        box.remove_broker(1)
        return box.state("t-0"), [bad["why"] for bad in box.events("selector.bad-answer")]


def test_older_rule_is_used_only_where_it_is_safe() -> None:
    state, bad = elected("offline@0.8.0", ElectionReason.OFFLINE, {"unclean.leader.election.enable": True})
    assert (state.leader, bad) == (3, [])  # ISR order; the current rule picks 2
    state, bad = elected("offline@0.8.0", ElectionReason.OFFLINE, {})
    assert state.leader == -1  # no ISR member is live, and Kafka 0.8.0 ignored the unclean election setting
    assert bad == ["leader 2 was not in the ISR [1], and unclean election is not allowed"]


@pytest.mark.parametrize(
    ("reason", "brokers"),
    [
        (ElectionReason.OFFLINE, (3,)),
        (ElectionReason.CONTROLLED_SHUTDOWN, (3, 2)),
        (ElectionReason.PREFERRED, (3, 2, 1)),
        (ElectionReason.REASSIGNED, (3, 2)),
    ],
)
def test_default_recipients_for_each_election_reason(reason: ElectionReason, brokers: tuple[int, ...]) -> None:
    """Broker 2 is shutting down. Broker 1 is dead and being removed."""
    table = BrokerTable({3: BrokerView(id=3), 2: BrokerView(id=2, shutting_down=True)})
    assert default_recipients(Assignment((3, 2, 1), removing=(1,)), table, reason) == brokers


def select(name, reason, replicas, **state):
    return builtin_selector(name).select(partition_view(replicas, reason=reason, **state), ElectionReason(reason))


@pytest.mark.parametrize(("version", "leader"), [("", 2), ("@0.8.2", 3), ("@0.8.0", 3)])
def test_controlled_shutdown_drops_all_stopping_brokers_and_notifies_the_registered(version, leader):
    state = {"isr": [0, 1, 3, 2], "shutting_down": [0, 1], "dead": [4]}
    choice = select(f"controlled-shutdown{version}", "controlled_shutdown", range(5), **state)
    assert choice == LeaderChoice(leader, (3, 2), (0, 1, 2, 3))


@pytest.mark.parametrize("name", ["preferred", "preferred@0.8.0"])
def test_a_preferred_election_needs_a_live_first_replica(name):
    assert select(name, "preferred", [0, 1], leader=1) == LeaderChoice(0, (0, 1), (0, 1))
    assert select(name, "preferred", [0, 1], leader=1, dead=[0]) is None
    assert select(name, "preferred", []) is None


@pytest.mark.parametrize(("name", "leader"), [("reassigned", 3), ("reassigned@0.8.0", 2)])
def test_a_reassignment_elects_no_dead_target(name, leader):
    state = {"isr": [0, 1, 3], "removing": [0]}
    assert select(name, "reassigned", range(4), dead=[1], **state) == LeaderChoice(leader, (0, 1, 3), (1, 2, 3))
    assert select(name, "reassigned", range(4), dead=[1, 2, 3], **state) is None


@pytest.mark.parametrize(("leader", "choice"), [(0, LeaderChoice(0, (0,), (1, 0))), (-1, None)])
def test_noop_keeps_the_leader_if_there_is_one(leader, choice):
    assert select("noop", "offline", [1, 0], isr=[0], leader=leader) == choice


def test_a_rank_sees_the_full_count_of_the_leader_in_a_controlled_shutdown():
    class SimilarLoad(RankingSelector):
        def rank(self, partition, broker):
            return abs(partition.brokers.leaders(broker) - partition.brokers.leaders(partition.leader))

    view = partition_view(range(3), reason="controlled_shutdown", shutting_down=[0], leaders={0: 5, 1: 4, 2: 5})
    assert SimilarLoad().select(view, ElectionReason.CONTROLLED_SHUTDOWN).leader == 2
