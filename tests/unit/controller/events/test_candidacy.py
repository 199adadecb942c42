"""Startup, Reelect, ControllerChange and Expire: the start and end of a term, and the fate of queued events.

Sources: kafka.controller.KafkaController.elect, maybeResign, processExpire (3.9); KAFKA-6082, KAFKA-13407, KAFKA-2437.
"""

from dataclasses import replace

import pytest

from pytest_kcontroller.controller.candidacy import step_down
from pytest_kcontroller.controller.channels import ResponseCallback
from pytest_kcontroller.model.cluster import Broker, LeaderAndIsr
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE, BEFORE_TOPIC_WRITE, CONTROLLER_EVENTS
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.zookeeper.session import Create, Delete, SetData
from pytest_kcontroller.zookeeper.znodes import CONTROLLER, CONTROLLER_EPOCH, decode_controller, encode_controller
from tests.tools.controller_box import NODE, ControllerBox
from tests.tools.recording_channels import RecordingChannels

STATE = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 2), controller_epoch=1)


def epoch_in(box: ControllerBox) -> tuple[bytes | None, bytes | None]:
    return box.data(CONTROLLER), box.data(CONTROLLER_EPOCH)


# --- election


def test_first_controller_creates_and_increments_epoch(box: ControllerBox) -> None:
    """2.1+: created as 0, then 1 in the transaction that creates /controller."""
    assert box.controller.phase == "starting"
    box.start()
    controller, epoch = epoch_in(box)
    assert (decode_controller(controller or b""), epoch, box.controller.epoch) == (NODE, b"1", 1)
    creation, election = box.txns()
    assert [(op.type, op.path, op.data) for op in creation.ops] == [("create", CONTROLLER_EPOCH, b"0")]
    assert [(op.type, op.path) for op in election.ops] == [("create", CONTROLLER), ("set", CONTROLLER_EPOCH)]
    assert election.ops[0].ephemeral


def test_epoch_continues_from_stored_value(box: ControllerBox) -> None:
    box.write(Create(CONTROLLER_EPOCH, b"41"))
    box.start()
    assert (box.data(CONTROLLER_EPOCH), box.controller.epoch) == (b"42", 42)
    assert box.events("controller.elected")[0]["epoch"] == 42


def test_inactive_controller_writes_and_sends_nothing(box: ControllerBox) -> None:
    box.write(Create(CONTROLLER, encode_controller(2, 0), ephemeral=True))
    box.create_topic("t", [[1, 2]])
    box.start()
    assert (box.controller.active, box.controller.phase) == (False, "follower")
    box.remove_broker(1)
    assert box.written() == []
    assert box.sent() == []


def test_runs_for_election_when_controller_znode_is_deleted(box: ControllerBox) -> None:
    box.write(Create(CONTROLLER, encode_controller(2, 0), ephemeral=True))
    box.start()
    box.write(Delete(CONTROLLER))
    assert (box.controller.active, box.controller.phase) == (True, "active")


def test_own_id_from_another_session_is_not_a_win(box: ControllerBox) -> None:
    """KAFKA-13407: the node waits for its earlier session's znode to expire."""
    box.write(Create(CONTROLLER, encode_controller(NODE, 0), ephemeral=True))
    box.start()
    assert not box.controller.active


def test_loser_of_a_concurrent_election_watches_the_winner(box: ControllerBox) -> None:
    box.write(Create(CONTROLLER_EPOCH, b"1"))
    box.pause_after_reading(CONTROLLER_EPOCH)
    box.start()
    box.write(Create(CONTROLLER, encode_controller(2, 0), ephemeral=True), SetData(CONTROLLER_EPOCH, b"2"))
    box.resume()
    assert box.controller.phase == "follower"
    box.write(Delete(CONTROLLER))
    assert box.controller.epoch == 3


def test_reelects_when_controller_znode_is_deleted_before_watch_is_renewed(box: ControllerBox) -> None:
    """The election's watch fires on creation and is renewed only by that event. Kafka resigns here and never re-elects."""
    box.create_topic("t", [[1, 2]])
    box.hold(BEFORE_STATE_WRITE)
    box.start()
    box.write(Delete(CONTROLLER))
    box.release(BEFORE_STATE_WRITE)
    assert (box.controller.phase, box.controller.epoch) == ("active", 2)
    (resigned,) = box.events("controller.resigned")
    assert resigned["reason"] == "this session no longer owns /controller"


# --- failover


def test_fenced_failover_steps_down_and_reelects(box: ControllerBox) -> None:
    """The epoch was changed by hand, so this session still owns /controller but cannot write."""
    box.create_topic("t", [[1, 2]])
    box.hold(BEFORE_STATE_WRITE)
    box.start()
    box.write(SetData(CONTROLLER_EPOCH, b"7"))
    box.release(BEFORE_STATE_WRITE)
    assert (box.controller.phase, box.controller.epoch) == ("active", 8)
    assert box.state("t-0").controller_epoch == 8
    (resigned,) = box.events("controller.resigned")
    assert resigned["reason"] == "its failover was fenced"


def test_end_of_failover_is_recorded_with_its_duration(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.hold(BEFORE_STATE_WRITE)
    box.start()
    box.pass_time(10)
    assert (box.controller.phase, box.controller.term.context.failed_over) == ("loading", False)
    box.release(BEFORE_STATE_WRITE)
    (event,) = box.events("controller.failover")
    assert 10_000_000 < event["duration_us"] < 12_000_000
    assert box.controller.term.context.failed_over


def test_failover_sends_live_brokers_before_leader_and_isr(box: ControllerBox) -> None:
    """KAFKA-4443."""
    box.create_topic("t", [[1, 2], [2, 3]], states={0: STATE, 1: replace(STATE, leader=2, isr=(2, 3))})
    box.start()
    kinds = [(sent.kind, sent.broker, list(sent.entries)) for sent in box.sent()]
    assert kinds[:3] == [("UpdateMetadata", broker, []) for broker in (1, 2, 3)]
    assert kinds[3:6] == [
        ("LeaderAndIsr", 1, ["t-0"]),
        ("LeaderAndIsr", 2, ["t-0", "t-1"]),
        ("LeaderAndIsr", 3, ["t-1"]),
    ]
    assert kinds[6:9] == [("UpdateMetadata", broker, ["t-0", "t-1"]) for broker in (1, 2, 3)]
    assert box.states_written() == []
    assert not any(entry.is_new for sent in box.sent("LeaderAndIsr") for entry in sent.entries.values())


def test_failover_removes_dead_replicas_from_isr(box: ControllerBox) -> None:
    """KAFKA-3143: replicas come before partitions, so the leader epoch rises twice."""
    box.create_topic("t", [[9, 2, 3]], states={0: replace(STATE, leader=9, isr=(9, 2, 3))})
    box.start()
    leaderless = LeaderAndIsr(leader=-1, leader_epoch=6, isr=(2, 3), controller_epoch=1, partition_epoch=1)
    led = LeaderAndIsr(leader=2, leader_epoch=7, isr=(2, 3), controller_epoch=1, partition_epoch=2)
    assert box.states_written() == [("t-0", leaderless), ("t-0", led)]


def test_failover_elects_leaders_for_new_partitions(box: ControllerBox) -> None:
    box.create_topic("t", [[2, 1]])
    box.start()
    assert (box.state("t-0").leader, box.state("t-0").isr) == (2, (2, 1))


def test_a_state_of_a_newer_controller_is_left_alone(box: ControllerBox) -> None:
    newer = replace(STATE, controller_epoch=50, leader=9, isr=(9, 2))
    box.create_topic("t", [[9, 2]], states={0: newer})
    box.start()
    assert box.state("t-0") == newer
    assert box.states_written() == []


def test_unencodable_znodes_are_skipped(box: ControllerBox) -> None:
    """A two-byte topic id, a broker id over 32 bits or a lone surrogate would otherwise fail every failover."""
    box.create_topic("t", [[9, 2]], states={0: replace(STATE, leader=9, isr=(9, 2))})
    box.create_topic("id", [[1, 2]], topic_id="xyz")
    box.create_topic("number", [[1, 2**31]])
    box.write(SetData("/brokers/ids/3", b'{"host":"h","port":1,"rack":"\\ud800"}'))
    box.start()
    assert (box.controller.phase, box.state("t-0").leader) == ("active", 2)
    named = [event["error"].split(":")[0] for event in box.events("controller.event-failed")]
    assert named == [f"znode /brokers/{path}" for path in ("ids/3", "topics/id", "topics/number")]


def test_corrupt_state_affects_only_its_partition(box: ControllerBox) -> None:
    box.create_topic("t", [[9, 2], [9, 2]], states={0: STATE, 1: replace(STATE, leader=9, isr=(9, 2))})
    box.write(SetData("/brokers/topics/t/partitions/0/state", b"{"))
    box.start()
    assert (box.controller.phase, box.state("t-1").leader) == ("active", 2)
    assert "/brokers/topics/t/partitions/0/state" in box.events("controller.event-failed")[0]["error"]
    assert box.data("/brokers/topics/t/partitions/0/state") == b"{"


# --- resignation


@pytest.mark.parametrize("how", ["deposed", "deleted", "expired"])
def test_term_ends_with_its_controller_znode(box: ControllerBox, how: str) -> None:
    """KAFKA-5310, KAFKA-2437."""
    box.create_topic("t", [[1, 2]])
    box.start()
    term = box.terms[-1]
    if how == "deposed":
        box.depose()
    elif how == "deleted":
        box.write(Delete(CONTROLLER))
    else:
        box.expire_session()
    assert term.brokers == {}
    assert box.events("controller.resigned")[0]["epoch"] == 1
    assert box.controller.active == (how != "deposed")
    assert box.controller.epoch == (0 if how == "deposed" else 2)
    assert box.controller.phase == ("follower" if how == "deposed" else "active")
    assert ("expired" in box.events("controller.resigned")[0]["reason"]) == (how == "expired")


def test_events_between_two_sessions_do_not_use_zookeeper(box: ControllerBox) -> None:
    box.start()
    box.forget()
    box.act(box.controller.on_session_expired())
    box.write(Delete(CONTROLLER))
    assert (box.controller.phase, box.controller.active, box.reads()) == ("expired", False, [])


def test_reelect_does_not_restart_the_term_of_the_owner(box: ControllerBox) -> None:
    box.start()
    box.forget()
    box.act(box.controller.elect())
    assert box.events("controller.elected") == box.sent() == []


def test_held_events_wait_until_they_are_released(box: ControllerBox) -> None:
    box.start()
    box.hold(CONTROLLER_EVENTS)
    task = box.shut_down(2)
    assert not task.done()
    box.release(CONTROLLER_EVENTS)
    assert task.result().error_code == ErrorCode.NONE


def test_new_session_starts_new_term_and_reloads(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    box.forget()
    box.expire_session()
    assert "/brokers/topics/t/partitions/0/state" in box.reads()
    assert {sent.request.controller_epoch for sent in box.sent("LeaderAndIsr")} == {2}
    assert len(box.sessions) == 2


def test_session_expiry_preempts_queued_requests(box: ControllerBox) -> None:
    """Every waiting caller gets NOT_CONTROLLER."""
    box.create_topic("t", [[1, 2]])
    box.start()
    box.hold(BEFORE_STATE_WRITE)
    running = box.alter_partition("t-0", [1])
    waiting = [box.alter_partition("t-0", [1]), box.shut_down(3)]
    assert not any(task.done() for task in (running, *waiting))
    box.expire_session()
    assert [task.result().error_code for task in waiting] == [ErrorCode.NOT_CONTROLLER] * 2
    assert not running.done()  # the running event is not preempted
    box.release(BEFORE_STATE_WRITE)
    assert running.result().error_code == ErrorCode.NOT_CONTROLLER
    assert box.controller.epoch == 2
    assert box.events("controller.controlled-shutdown") == [], "a preempted event never runs"


def test_session_expiry_drops_queued_watch_events(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    with box.paused():
        box.remove_broker(1)
        box.expire_session()
    assert box.state("t-0") == LeaderAndIsr(
        leader=2, leader_epoch=2, isr=(2,), controller_epoch=2, partition_epoch=2
    )  # as a new controller finds it


# --- fencing


def test_deposed_controller_cannot_write(box: ControllerBox) -> None:
    """KAFKA-6082: the rejected write reveals the new controller before any watch does."""
    box.create_topic("t", [[1, 2, 3]])
    box.start()
    box.hold(BEFORE_STATE_WRITE)
    box.remove_broker(1)
    box.forget()
    box.depose()
    box.release(BEFORE_STATE_WRITE)
    assert box.written() == []
    assert box.state("t-0").leader == 1
    assert box.events("controller.fenced")[0]["paths"] == ["/brokers/topics/t/partitions/0/state"]
    assert box.recipients("LeaderAndIsr") == {}
    assert not box.controller.active


def test_fenced_controller_resigns_before_the_next_event(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    box.hold(BEFORE_STATE_WRITE)
    box.remove_broker(1)
    queued = box.shut_down(3)  # needs no write
    box.depose()
    box.release(BEFORE_STATE_WRITE)
    assert queued.result().error_code == ErrorCode.NOT_CONTROLLER


def test_fenced_controller_stays_while_it_owns_the_controller_znode(box: ControllerBox) -> None:
    """Source: maybeResign."""
    box.create_topic("t", [[1, 2]])
    box.start()
    box.write(SetData(CONTROLLER_EPOCH, b"7"))
    box.remove_broker(2)
    assert (len(box.events("controller.fenced")), box.controller.epoch) == (1, 1)


@pytest.mark.parametrize("change", ["successor", CONTROLLER, CONTROLLER_EPOCH])
def test_stepping_down_deletes_only_the_own_fenced_znode(box: ControllerBox, change: str) -> None:
    box.start()
    store = box.controller.term.store
    box.hold(CONTROLLER_EVENTS)
    if change == "successor":
        box.depose()
    else:
        box.write(Delete(change))
    box.forget()
    box.act(step_down(store))
    assert box.txns() == []


def test_every_write_checks_controller_epoch(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2], [2, 3]])
    box.start()
    box.create_topic("u", [[1, 2]], topic_id=None)
    box.alter_partition("t-0", [1])
    box.shut_down(2)
    box.remove_broker(2)
    written = [txn for txn in box.txns() if any(op.path and op.path.startswith("/brokers") for op in txn.ops)]
    assert len(written) > 5
    assert {(txn.ops[0].type, txn.ops[0].path) for txn in written if not txn.rejected} == {("check", CONTROLLER_EPOCH)}


class Bug(Exception):
    """An unexpected exception."""


class BrokenChannels(RecordingChannels):
    """Fails to open any channel."""

    def add(self, broker: Broker) -> None:
        raise Bug("no more sockets")


class BrokenBox(ControllerBox):
    def make_channels(self, answered: ResponseCallback) -> RecordingChannels:
        self.terms.append(BrokenChannels(answered, []))
        return self.terms[-1]


def test_failed_failover_deletes_controller_znode() -> None:
    with BrokenBox(brokers=(1, 2)) as box:
        box.start()
        assert box.events("controller.resigned")[0]["reason"].startswith("its failover failed: Bug")
        assert box.data(CONTROLLER) is None
        assert not box.controller.active
        assert [event["exception"] for event in box.events("controller.event-failed")] == ["Bug"]
        assert box.controller.phase == "follower"


def test_failed_failover_does_not_count_against_a_later_term(
    box: ControllerBox, monkeypatch: pytest.MonkeyPatch
) -> None:
    box.create_topic("t", [[1, 2]])
    with monkeypatch.context() as patch:
        patch.setattr(RecordingChannels, "add", BrokenChannels.add)
        box.start()
    box.hold(BEFORE_STATE_WRITE)
    box.expire_session()
    box.write(Delete(CONTROLLER))  # before the watch is renewed
    box.release(BEFORE_STATE_WRITE)
    assert (box.controller.phase, box.controller.epoch) == ("active", 3)


def test_failed_failover_keeps_successors_controller_znode() -> None:
    with BrokenBox(brokers=(1, 2)) as box:
        box.create_topic("t", [[1, 2]], topic_id=None)
        box.hold(BEFORE_TOPIC_WRITE)
        box.start()
        box.depose(by=2)
        box.release(BEFORE_TOPIC_WRITE)
        assert decode_controller(box.data(CONTROLLER) or b"") == 2
        assert box.topic_id("t") is None
        assert not box.controller.active
