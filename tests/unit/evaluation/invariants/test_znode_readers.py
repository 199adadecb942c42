"""Invariants read topics and partition states as the controller does."""

from kcontroller_chaos.checking import assigned_replicas, partition_state


def test_quoted_numbers_are_numbers():
    assert assigned_replicas('{"partitions": {"0": [1], "1": ["1", "2"]}}') == {0: [1], 1: [1, 2]}
    state = partition_state('{"leader": "1", "leader_epoch": "2", "controller_epoch": "3", "isr": ["1"]}')
    assert state == {"leader": 1, "leader_epoch": 2, "controller_epoch": 3, "isr": [1]}


def test_a_topic_with_one_unreadable_partition_is_skipped_as_a_whole():
    assert assigned_replicas('{"partitions": {"0": [1], "1": null}}') == {}
