"""The figures in the controller page's examples are those of a simulated cluster."""

from collections import Counter

import pytest
from pages import ROOT, section

from pytest_kcontroller.controller.events.auto_preferred_replica_leader_election import INITIAL_DELAY_S
from pytest_kcontroller.controller.transitions import PartitionState, ReplicaState
from pytest_kcontroller.model.kafka_config import (
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS,
    LEADER_IMBALANCE_PER_BROKER_PERCENTAGE,
)

PAGE = ROOT / "docs/3-reference/controller.md"
REBALANCE = "Preferred elections and the automatic rebalance"

pytestmark = pytest.mark.kcontroller(backend="sim")


def prose(title):
    """The section's text on one line."""
    return " ".join(section(PAGE, title).split())


def describe_state(kcluster):
    """The state of the only partition, in the page's words."""
    (state,) = kcluster.describe()["partitions"]
    return f"leader {state['leader']}, ISR `{state['isr']}` and leader epoch {state['leader_epoch']}."


def count_leaders(kcluster):
    return Counter(partition["leader"] for partition in kcluster.describe()["partitions"])


def kill_and_wait(kcluster, node):
    kcluster.kill(node)
    kcluster.wait_until(lambda: node not in kcluster.describe()["brokers"])
    kcluster.wait_until_converged()


def make_controller(kcluster, node):
    others = [other for other in kcluster.nodes if other != node]
    for other in others:
        kcluster.stop(other)
    kcluster.wait_until_converged()
    for other in others:
        kcluster.restart(other)
    kcluster.wait_until_converged()
    assert kcluster.controller == node


def test_every_state_has_a_row():
    text = prose("State machines")
    assert [state for state in (*PartitionState, *ReplicaState) if f"| `{state}` |" not in text] == []


def test_topic_creation_while_a_broker_is_down(kcluster):
    kill_and_wait(kcluster, 0)
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})
    assert f"`[0, 1, 2]` gets {describe_state(kcluster)}" in prose("Topic creation")


@pytest.mark.kcontroller(nodes=5)
def test_placement_on_five_brokers(kcluster):
    # Added partitions take the start and the shift from partition 0's first replica, so nothing is random.
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})
    kcluster.add_partitions("orders", 9)
    text = prose("Replica placement")
    replica_counts = Counter()
    for number, partition in enumerate(kcluster.describe()["partitions"]):
        assert f"| {number} | {number // 5} | `{partition['replicas']}` |" in text
        replica_counts.update(partition["replicas"])
    leader_counts = count_leaders(kcluster)
    for broker in kcluster.nodes:
        assert (
            f"Each broker leads {leader_counts[broker]} partitions and holds {replica_counts[broker]} replicas" in text
        )

    kill_and_wait(kcluster, 0)
    for number in (0, 5):
        assert f"broker {kcluster.leader('orders', number)} takes over partition {number}" in text


@pytest.mark.parametrize(("controller", "role"), [(2, "not the controller"), (0, "the controller")])
def test_failure_of_a_leader(kcluster, controller, role):
    make_controller(kcluster, controller)
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})
    kill_and_wait(kcluster, 0)
    assert f"If broker 0 is {role}, the result is {describe_state(kcluster)}" in prose("A broker fails")


def test_defaults_of_the_automatic_rebalance():
    assert f"{INITIAL_DELAY_S} s after its failover" in prose(REBALANCE)
    for setting in (LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS, LEADER_IMBALANCE_PER_BROKER_PERCENTAGE):
        assert f"`{setting.name}` (default {setting.default})" in prose(REBALANCE)


@pytest.mark.kcontroller(config={"auto.leader.rebalance.enable": True})
@pytest.mark.parametrize("led", [9, 8])
def test_automatic_rebalance_on_each_side_of_the_threshold(kcluster, led):
    def count_checks():
        timer = kcluster.metrics(kcluster.controller).get("AutoLeaderBalanceRateAndTimeMs")
        return timer["count"] if timer else 0

    kcluster.create_topic("orders", assignment={number: [0, 1] if number < led else [1, 0] for number in range(10)})
    for number in range(led, 10):
        kcluster.reassign("orders", number, [0, 1])  # changes the preferred replica, but not the leader
    assert count_checks() == 0
    assert count_leaders(kcluster)[0] == led

    kcluster.wait_until(count_checks)
    assert f"| {led} | {1 - led / 10:.0%} | {count_leaders(kcluster)[0]} |" in prose(REBALANCE)


def test_reassignment_to_another_broker(kcluster):
    text = prose("Reassignment")
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    kcluster.stop(2)  # the reassignment then waits after its first write
    kcluster.reassign("orders", 0, [2, 1], wait=False)
    kcluster.wait_until(lambda: kcluster.describe()["partitions"][0]["adding"])
    (moving,) = kcluster.describe()["partitions"]
    assert f"Writes the replicas `{moving['replicas']}`" in text
    assert f"with {moving['adding'][0]} marked as adding and {moving['removing'][0]} as removing" in text

    kcluster.restart(2)
    kcluster.wait_until_converged()
    (moved,) = kcluster.describe()["partitions"]
    assert f"Elects {moved['leader']} with" in text
    assert f"Writes `{moved['replicas']}` to the topic's znode" in text
