"""The trace of events and transitions that guides a hunt."""

from pytest_kcontroller.controller.probe import tracing


def test_traces_topic_creation_in_kafkas_order(box):
    box.start()
    with tracing(lambda: 7) as steps:
        box.create_topic("t", [[1], [1]])
    assert steps == [
        (7, "TopicChange", ""),
        (7, "TopicChange", "NonExistentPartition->NewPartition"),
        (7, "TopicChange", "NonExistentReplica->NewReplica"),
        (7, "TopicChange", "NewPartition->OnlinePartition"),
        (7, "TopicChange", "NewReplica->OnlineReplica"),
    ]


def test_dead_replica_starts_as_ineligible_for_deletion(box):
    box.create_topic("t", [[9]])
    with tracing(lambda: 7) as steps:
        box.start()
    assert (7, "RegisterBrokerAndReelect", "ReplicaDeletionIneligible->OfflineReplica") in steps


def test_events_that_a_deposed_controller_ignores_are_not_traced(box):
    box.start()
    box.depose()
    with tracing(lambda: 7) as steps:
        box.create_topic("t", [[1]])
        box.shut_down(2)
    assert steps == []
