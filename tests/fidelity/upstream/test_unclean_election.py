"""Unclean leader elections, which make a partition available and lose records."""

import pytest

from pytest_kcontroller import ProduceError

UNCLEAN = "unclean.leader.election.enable"
DISABLED = {UNCLEAN: False, "auto.leader.rebalance.enable": False, "controlled.shutdown.max.retries": 1}
ENABLED = DISABLED | {UNCLEAN: True}

pytestmark = pytest.mark.kcontroller(nodes=2, config=DISABLED)


@pytest.fixture
def record_checks():
    return {"nothing_lost": False, "no_duplicates": True}


def leave_only_a_stale_replica(kcluster):
    """Afterwards only broker 1 runs. It has the record "first", but not "second"."""
    kcluster.produce("orders", ["first"])
    kcluster.stop(1)
    kcluster.produce("orders", ["second"])
    kcluster.stop(0)
    kcluster.restart(1)


def assert_second_record_is_lost(kcluster, wait_for_metric):
    kcluster.wait_for_partition("orders", leader=1)
    wait_for_metric("UncleanLeaderElectionsPerSec", lambda count: count == 1)
    kcluster.produce("orders", ["third"])
    assert [record.value for record in kcluster.consume("orders")] == [b"first", b"third"]


def assert_partition_is_offline(kcluster, wait_for_metric):
    kcluster.wait_for_partition("orders", leader=-1, isr=[0], broker=1)
    wait_for_metric("UncleanLeaderElectionsPerSec", lambda count: count == 0)
    with pytest.raises(ProduceError):
        kcluster.produce("orders", ["rejected"], timeout_s=1)


def assert_old_leader_restores_all_records(kcluster, wait_for_metric):
    kcluster.restart(0)
    kcluster.wait_for_partition("orders", leader=0, isr={0, 1})
    kcluster.produce("orders", ["third"])
    kcluster.stop(0)
    kcluster.wait_for_partition("orders", leader=1)
    assert [record.value for record in kcluster.consume("orders", at_least=3)] == [b"first", b"second", b"third"]
    wait_for_metric("UncleanLeaderElectionsPerSec", lambda count: count == 0)


@pytest.mark.kcontroller(config=ENABLED)
def test_an_unclean_election_loses_a_record(kcluster, wait_for_metric):
    """UncleanLeaderElectionTest.testUncleanLeaderElectionEnabled"""
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    leave_only_a_stale_replica(kcluster)
    assert_second_record_is_lost(kcluster, wait_for_metric)


def test_without_unclean_elections_a_partition_waits_for_its_isr(kcluster, wait_for_metric):
    """UncleanLeaderElectionTest.testUncleanLeaderElectionDisabled"""
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    leave_only_a_stale_replica(kcluster)
    assert_partition_is_offline(kcluster, wait_for_metric)
    assert_old_leader_restores_all_records(kcluster, wait_for_metric)


def test_a_topic_enables_unclean_elections(kcluster, wait_for_metric):
    """UncleanLeaderElectionTest.testUncleanLeaderElectionEnabledByTopicOverride"""
    kcluster.create_topic("orders", assignment={0: [0, 1]}, config={UNCLEAN: True})
    leave_only_a_stale_replica(kcluster)
    assert_second_record_is_lost(kcluster, wait_for_metric)


@pytest.mark.kcontroller(config=ENABLED)
def test_a_topic_disables_unclean_elections(kcluster, wait_for_metric):
    """UncleanLeaderElectionTest.testUncleanLeaderElectionDisabledByTopicOverride"""
    kcluster.create_topic("orders", assignment={0: [0, 1]}, config={UNCLEAN: False})
    leave_only_a_stale_replica(kcluster)
    assert_partition_is_offline(kcluster, wait_for_metric)
    assert_old_leader_restores_all_records(kcluster, wait_for_metric)


def test_enabling_unclean_elections_brings_a_partition_online(kcluster, wait_for_metric):
    """UncleanLeaderElectionTest.testTopicUncleanLeaderElectionEnable"""
    kcluster.create_topic("orders", assignment={0: [0, 1]})
    leave_only_a_stale_replica(kcluster)
    assert_partition_is_offline(kcluster, wait_for_metric)

    kcluster.set_config(UNCLEAN, True, topic="orders")
    assert_second_record_is_lost(kcluster, wait_for_metric)
