"""The built-in assignment strategies, in cases that Kafka's own tests (tests/fidelity) do not cover."""

import pytest

from kcontroller_plugins import builtin_strategy
from kcontroller_plugins.assignments.rack_aware import RackAwareStrategy
from kcontroller_plugins.assignments.striped import StripedStrategy
from pytest_kcontroller.model.assignment import AssignableBroker, AssignmentError, AssignmentRequest
from pytest_kcontroller.plugin.default_strategy import assigner_for
from pytest_kcontroller.plugin.manager import load_plugins


def test_brokers_without_any_rack_are_striped() -> None:
    request = AssignmentRequest(
        brokers=tuple(AssignableBroker(b) for b in range(4)), partitions=9, replication_factor=3, start_index=2
    )
    assert RackAwareStrategy().assign(request, lambda n: 0) == StripedStrategy().assign(request, lambda n: 0)


def test_partial_racks_raise_kafkas_error() -> None:
    request = AssignmentRequest(
        brokers=(AssignableBroker(0, "r1"), AssignableBroker(1)), partitions=1, replication_factor=1
    )
    with pytest.raises(AssignmentError, match=r"without a rack: \[1\]") as raised:
        RackAwareStrategy().assign(request, lambda n: 0)
    assert raised.value.code == "AdminOperation"


def test_default_ignores_racks_while_a_broker_without_one_is_registered() -> None:
    brokers = (AssignableBroker(0, "a"), AssignableBroker(1, "a"), AssignableBroker(2, "b"), AssignableBroker(3))
    request = AssignmentRequest(brokers=brokers, partitions=4, replication_factor=2)
    assigned = assigner_for(load_plugins(), None, lambda n: 0, racks=True, limit_s=1).assign(request)
    assert (assigned.replicas, assigned.bad_answer) == (StripedStrategy().assign(request, lambda n: 0), None)


@pytest.mark.parametrize("name", ["striped", "rack-aware", "capacity-weighted", "fewest-moves"])
@pytest.mark.parametrize(
    ("partitions", "factor", "code"),
    [(0, 1, "InvalidPartitions"), (1, 0, "InvalidReplicationFactor"), (1, 3, "InvalidReplicationFactor")],
)
def test_an_invalid_request_raises_kafkas_error(name: str, partitions: int, factor: int, code: str) -> None:
    brokers = (AssignableBroker(0, "a"), AssignableBroker(1, "b"))
    request = AssignmentRequest(brokers=brokers, partitions=partitions, replication_factor=factor)
    with pytest.raises(AssignmentError) as raised:
        builtin_strategy(name).assign(request, lambda n: 0)
    assert raised.value.code == code
