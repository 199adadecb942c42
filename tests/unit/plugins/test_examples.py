"""The example plugins `least-loaded`, `same-rack` and `capacity-weighted`."""

from collections import Counter
from math import inf, nan
from typing import Any

import pytest

from kcontroller_plugins.assignments.capacity_weighted import CapacityWeightedStrategy
from kcontroller_plugins.selectors.least_loaded import LeastLoadedSelector
from kcontroller_plugins.selectors.same_rack import SameRackSelector
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentRequest
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.testing import AssignmentStrategyContract, LeaderSelectorContract, partition_view
from tests.tools.controller_box import ControllerBox

PLUGINS = load_plugins(installed=False)


@pytest.mark.slow
class TestLeastLoaded(LeaderSelectorContract):
    selector = LeastLoadedSelector


@pytest.mark.exhaustive
class TestSameRack(LeaderSelectorContract):
    selector = SameRackSelector


@pytest.mark.exhaustive
class TestCapacityWeighted(AssignmentStrategyContract):
    strategy = CapacityWeightedStrategy


@pytest.mark.exhaustive
class TestCapacityWeightedWithoutTurns(AssignmentStrategyContract):
    strategy = CapacityWeightedStrategy(take_turns=False)


def leaders_after_failure(name: str, racks: dict[int, str | None]) -> list[int]:
    """Kills broker 1, which leads four partitions on the brokers 1, 2 and 3. Returns their new leaders."""
    with ControllerBox(brokers=(), selectors=PLUGINS.selectors_for({"offline": name})) as box:
        for broker in (1, 2, 3):
            box.register_broker(broker, rack=racks.get(broker))
        box.create_topic("t", [[1, 2, 3]] * 4)
        box.start()
        box.remove_broker(1)
        assert box.events("selector.bad-answer") == []
        return [box.state(f"t-{number}").leader for number in range(4)]


def test_least_loaded_spreads_the_partitions_of_a_dead_broker() -> None:
    assert leaders_after_failure("least-loaded", {}) == [2, 3, 2, 3]


@pytest.mark.parametrize(
    ("racks", "leader"),
    [({1: "a", 2: "b", 3: "a"}, 3), ({1: "a", 2: "b", 3: "c"}, 2), ({2: "b"}, 2), ({}, 2)],
)
def test_same_rack_prefers_the_rack_of_the_dead_leader(racks: dict[int, str | None], leader: int) -> None:
    assert leaders_after_failure("same-rack", racks) == [leader] * 4


def placed(brokers: list[AssignableBroker], partitions: int, factor: int, **options: Any) -> list[tuple[int, ...]]:
    request = AssignmentRequest(brokers=tuple(brokers), partitions=partitions, replication_factor=factor)
    strategy = PLUGINS.assignments.make({"name": "capacity-weighted", **options})
    return list(strategy.assign(request, lambda _: 0).values())


@pytest.mark.parametrize("capacities", [{"3": 2}, {3: 2.0}])
def test_replicas_and_leaders_follow_capacity(capacities: dict[Any, float]) -> None:
    replicas = placed([AssignableBroker(broker) for broker in range(4)], 50, 2, capacities=capacities)
    assert Counter(broker for each in replicas for broker in each) == pytest.approx({0: 20, 1: 20, 2: 20, 3: 40}, abs=1)
    assert Counter(each[0] for each in replicas) == pytest.approx({0: 10, 1: 10, 2: 10, 3: 20}, abs=1)


def test_capacity_weighted_counts_the_leaders_that_it_assigns() -> None:
    replicas = placed([AssignableBroker(broker) for broker in range(3)], 12, 3, capacities={1: 2, 2: 3})
    assert all(sorted(hosts) == [0, 1, 2] for hosts in replicas)
    assert Counter(hosts[0] for hosts in replicas) == {0: 2, 1: 4, 2: 6}


def test_capacity_weighted_avoids_loaded_brokers() -> None:
    brokers = [AssignableBroker(0, replicas=9), AssignableBroker(1, leaders=5), AssignableBroker(2)]
    assert placed(brokers, 3, 2, take_turns=False) == [(2, 1)] * 3
    assert placed(brokers, 3, 2) == [(2, 1), (0, 1), (1, 2)], (
        "each broker leads its share, and broker 0 follows nowhere"
    )


def test_rack_spread_comes_before_capacity() -> None:
    brokers = [AssignableBroker(0, "a"), AssignableBroker(1, "a"), AssignableBroker(2, "b", replicas=100)]
    assert all(2 in replicas for replicas in placed(brokers, 4, 2))


@pytest.mark.parametrize("capacities", [[1], 0, {"one": 1}, {"1": 0}, {"1": "2"}, {"1": True}, {"1": nan}, {"1": inf}])
def test_invalid_capacities_are_rejected(capacities: object) -> None:
    with pytest.raises(UsageError, match="capacities must map broker ids to"):
        PLUGINS.assignments.make({"name": "capacity-weighted", "capacities": capacities})


def test_take_turns_must_be_a_boolean() -> None:
    with pytest.raises(UsageError, match="take_turns must be true or false, not 'no'"):
        PLUGINS.assignments.make({"name": "capacity-weighted", "take_turns": "no"})


def test_least_loaded_breaks_a_tie_by_the_order_of_the_replicas() -> None:
    view = partition_view([1, 2], isr=[2, 1], leader=-1)
    assert LeastLoadedSelector().select(view, ElectionReason.OFFLINE).leader == 1
