"""BrokerChange: new, bounced and dead brokers, and their replicas."""

from dataclasses import replace

import pytest

from pytest_kcontroller.model.cluster import LeaderAndIsr, TopicPartition
from pytest_kcontroller.zookeeper.session import Create
from pytest_kcontroller.zookeeper.znodes import state_path
from tests.tools.controller_box import ControllerBox


def running(box: ControllerBox, replicas: list[list[int]]) -> None:
    """Starts the controller with topic t, each partition led by its first replica."""
    box.create_topic("t", replicas)
    box.start()
    box.forget()


def test_a_dead_leader_is_replaced_in_one_write(box: ControllerBox) -> None:
    running(box, [[1, 2, 3]])
    box.remove_broker(1)
    expected = LeaderAndIsr(leader=2, leader_epoch=1, isr=(2, 3), controller_epoch=1, partition_epoch=1)
    assert box.states_written() == [("t-0", expected)]
    assert sorted(box.recipients("LeaderAndIsr")) == [2, 3]
    assert box.entry("LeaderAndIsr", "t-0", to=2).leader == 2
    assert box.events("leader.elected")[0]["reason"] == "offline"
    assert not [path for path in box.reads() if path.startswith("/config")]


def test_dead_follower_leaves_isr_and_other_replicas_are_notified(box: ControllerBox) -> None:
    """KAFKA-1188: the leader epoch changes, so every replica needs it."""
    running(box, [[1, 2, 3]])
    box.remove_broker(3)
    expected = LeaderAndIsr(leader=1, leader_epoch=1, isr=(1, 2), controller_epoch=1, partition_epoch=1)
    assert box.states_written() == [("t-0", expected)]
    assert box.recipients("LeaderAndIsr") == {1: ["t-0"], 2: ["t-0"]}
    assert [sent.broker for sent in box.sent("UpdateMetadata")] == [1, 2]
    assert list(box.terms[-1].brokers) == [1, 2]


def test_leader_outside_isr_keeps_leading_when_follower_dies(box: ControllerBox) -> None:
    """As in Kafka: the leader is still a live, assigned replica."""
    running(box, [[1, 2, 3]])
    box.alter_partition("t-0", [2, 3])
    box.remove_broker(3)
    assert (box.state("t-0").leader, box.state("t-0").isr) == (1, (2,))


def test_last_isr_member_stays_without_a_leader(box: ControllerBox) -> None:
    """KAFKA-5083: otherwise no clean election would be possible."""
    running(box, [[1]])
    box.remove_broker(1)
    assert box.state("t-0") == LeaderAndIsr(leader=-1, leader_epoch=1, isr=(1,), controller_epoch=1, partition_epoch=1)
    box.register_broker(1)
    assert (box.state("t-0").leader, box.state("t-0").leader_epoch) == (1, 2)


def test_death_of_broker_without_replicas_updates_metadata(box: ControllerBox) -> None:
    """KAFKA-13225: no election or replica change would send an UpdateMetadata."""
    running(box, [[1, 2]])
    box.remove_broker(3)
    assert box.written() == []
    assert box.recipients("LeaderAndIsr") == {}
    assert [[broker.id for broker in sent.request.live_brokers] for sent in box.sent("UpdateMetadata")] == [[1, 2]] * 2


def test_election_on_broker_failure_replaces_the_empty_metadata_update(box: ControllerBox) -> None:
    """KAFKA-13225. Broker 3 has no replica, but its failure retries the offline partition."""
    box.create_topic("t", [[9, 2]], states={0: LeaderAndIsr(leader=9, leader_epoch=0, isr=(9,), controller_epoch=0)})
    box.start()
    box.set_state("t-0", replace(box.state("t-0"), isr=(9, 2)))
    box.forget()
    box.remove_broker(3)
    assert [list(sent.entries) for sent in box.sent("UpdateMetadata", to=1)] == [["t-0"]]


def test_broker_that_unregisters_before_it_is_read_is_ignored(box: ControllerBox) -> None:
    running(box, [[4]])
    box.pause_after_reading("/brokers/ids")
    box.register_broker(4)
    box.remove_broker(4)
    box.resume()
    assert box.written() == box.sent() == []


def test_only_new_broker_gets_full_metadata(box: ControllerBox) -> None:
    running(box, [[1, 2], [2, 1]])
    box.register_broker(4)
    assert box.recipients("LeaderAndIsr") == {}
    assert box.recipients("UpdateMetadata") == {1: [], 2: [], 3: [], 4: ["t-0", "t-1"]}
    assert box.written() == []
    assert [sent.broker for sent in box.sent()] == [1, 2, 3, 4]


def test_returning_broker_gets_leader_and_isr(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.remove_broker(2)
    box.forget()
    box.register_broker(2)
    entry = box.entry("LeaderAndIsr", "t-0", to=2)
    assert (entry.leader, entry.isr, entry.leader_epoch, entry.is_new) == (1, (1,), 1, False)
    assert box.written() == []  # it joins the ISR only when the leader requests that


def test_bounced_broker_loses_leadership_and_gets_its_replicas_again(box: ControllerBox) -> None:
    """KAFKA-7235: the broker may have lost its state."""
    running(box, [[1, 2], [2, 1]])
    epoch = box.broker_epoch(1)
    box.bounce_broker(1)
    assert box.broker_epoch(1) > epoch
    assert [(box.state(name).leader, box.state(name).isr) for name in ("t-0", "t-1")] == [(2, (2,)), (2, (2,))]
    assert box.recipients("LeaderAndIsr")[1] == ["t-0", "t-1"]
    assert {sent.request.broker_epoch for sent in box.sent(to=1)} == {box.broker_epoch(1)}


def test_simultaneous_broker_failures_are_one_change(box: ControllerBox) -> None:
    running(box, [[1, 2, 3]])
    box.remove_broker(1, 2)
    assert box.state("t-0") == LeaderAndIsr(leader=3, leader_epoch=1, isr=(3,), controller_epoch=1, partition_epoch=1)


@pytest.mark.parametrize("unclean", [False, True])
def test_election_uses_isr_that_dead_leader_expanded_directly(unclean: bool) -> None:
    """A leader before Kafka 2.7 writes the state itself, and may die first. Source: doElectLeaderForPartitions."""
    with ControllerBox(brokers=(1, 2, 3), config={"unclean.leader.election.enable": unclean}) as box:
        running(box, [[1, 3, 2], [1, 2]])
        box.alter_partition("t-0", [1])
        box.alter_partition("t-1", [1])
        widened = replace(box.state("t-0"), isr=(1, 2))
        box.set_state("t-0", widened)
        box.forget()
        box.remove_broker(1)
        assert (box.state("t-0").leader, box.state("t-0").isr) == (2, (2,))
        assert not box.state("t-0").recovering
        assert box.state("t-0").leader_epoch == widened.leader_epoch + 1
        assert (box.state("t-1").leader, box.state("t-1").isr) == ((2, (2,)) if unclean else (-1, (1,)))


def test_rereads_state_only_when_no_leader_is_found(box: ControllerBox) -> None:
    running(box, [[1, 2], [1]])
    box.remove_broker(1)
    assert [box.reads().count(state_path(TopicPartition("t", number))) for number in (0, 1)] == [0, 1]


def test_no_leader_without_live_isr_member_or_unclean_election(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.remove_broker(2)
    box.remove_broker(1)
    box.register_broker(2)
    assert (box.state("t-0").leader, box.state("t-0").isr) == (-1, (1,))


def test_unclean_election_picks_first_live_replica_and_marks_recovering() -> None:
    with ControllerBox(brokers=(1, 2), config={"unclean.leader.election.enable": True}) as box:
        running(box, [[1, 2]])
        box.remove_broker(2)
        box.remove_broker(1)
        box.register_broker(2)
        state = box.state("t-0")
        assert (state.leader, state.isr, state.recovering) == (2, (2,), True)
        assert box.entry("LeaderAndIsr", "t-0", to=2).leader_recovery_state == 1
        box.bounce_broker(2)
        assert (box.state("t-0").leader, box.state("t-0").recovering) == (2, True), "only the leader ends its recovery"


def test_corrupt_registration_is_skipped(box: ControllerBox) -> None:
    running(box, [[1, 2]])
    box.write(Create("/brokers/ids/7", b"{", ephemeral=True))
    box.remove_broker(1)
    assert box.state("t-0").leader == 2
    assert "/brokers/ids/7" in box.events("controller.event-failed")[0]["error"]


@pytest.mark.parametrize("count", [1, 7])
def test_broker_change_reads_no_topic_znodes(box: ControllerBox, count: int) -> None:
    running(box, [[1, 2]])
    for number in range(count):
        box.create_topic(f"other{number}", [[1, 3]])
    box.forget()
    box.remove_broker(2)
    assert not [path for path in box.reads() if path.startswith("/brokers/topics") and not path.endswith("/state")]
