"""How an exception affects an event, the term and the node (controller.failures)."""

import logging

import pytest

from pytest_kcontroller.controller.batch import UnsentRequestsError
from pytest_kcontroller.controller.failures import consequence
from pytest_kcontroller.hookspecs import LeaderSelector
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.seams import Mutant, counts, installed, original
from pytest_kcontroller.zookeeper.session import ConnectionLossError, Create, SessionExpiredError
from pytest_kcontroller.zookeeper.store import FencedError
from pytest_kcontroller.zookeeper.znodes import (
    CONTROLLER_EPOCH,
    REASSIGN_PARTITIONS,
    CorruptZnodeError,
    encode_reassignments,
)
from tests.tools.controller_box import ControllerBox, partition


def test_first_matching_row_applies() -> None:
    assert not consequence(SessionExpiredError("gone")).recorded
    assert consequence(FencedError("past")).recheck and not consequence(FencedError("past")).recorded
    assert consequence(ConnectionLossError("lost")).recorded and not consequence(ConnectionLossError("lost")).traceback
    assert not consequence(CorruptZnodeError("/x", b"", "bad")).traceback
    assert consequence(KeyError("x")).traceback and consequence(KeyError("x")).ends_failover


def test_unexpected_exception_fails_only_its_event(caplog: pytest.LogCaptureFixture) -> None:
    """The traceback is logged, the failure is recorded, and the next event runs."""
    no_selectors: dict[ElectionReason, LeaderSelector] = {}
    with ControllerBox(brokers=(1, 2, 3), selectors=no_selectors) as box:
        box.start()
        box.create_topic("t", [[2, 1]])
        box.forget()
        with caplog.at_level(logging.ERROR):
            box.remove_broker(2)
        (failed,) = box.events("controller.event-failed")
        assert failed["event"] == "BrokerChange" and "KeyError" in failed["error"]
        (bug,) = box.take_bugs()
        assert bug.startswith("the controller event BrokerChange: KeyError")
        assert "Traceback" in caplog.text and "KeyError" in caplog.text
        assert box.controller.active
        box.create_topic("u", [[1, 3]])
        assert box.state("u-0").leader == 1


def test_unexpected_exception_in_a_reassignment_is_recorded_as_a_bug() -> None:
    with ControllerBox(selectors={}) as box:
        box.create_topic("t", [[1, 2]])
        box.start()
        box.write(Create(REASSIGN_PARTITIONS, encode_reassignments({partition("t-0"): (2,)})))
        (bug,) = box.take_bugs()
        assert bug.startswith("a reassignment: KeyError")


def test_a_corrupt_znode_is_recorded_and_logged_without_a_traceback(caplog: pytest.LogCaptureFixture) -> None:
    with ControllerBox() as box:
        box.write(Create(CONTROLLER_EPOCH, b"many"))
        with caplog.at_level(logging.ERROR):
            box.start()
        (failed,) = box.events("controller.event-failed")
        assert failed["event"] == "RegisterBrokerAndReelect" and CONTROLLER_EPOCH in failed["error"]
        assert CONTROLLER_EPOCH in caplog.text and "Traceback" not in caplog.text
        assert not box.controller.active


def test_fenced_write_ends_term_once_controller_znode_has_moved() -> None:
    with ControllerBox() as box:
        box.start()
        box.create_topic("t", [[2, 1]])
        box.forget()
        with box.paused():
            box.remove_broker(2)
            box.depose()
        assert box.events("controller.fenced")
        assert [event["epoch"] for event in box.events("controller.resigned")] == [1]
        assert not box.events("controller.event-failed")
        assert not box.controller.active


def fails_the_second_time(replicas: tuple[int, ...], broker: int, state: object) -> list[int]:
    """Replaces `controller.told-of-removal` and raises after one partition's requests are in the batch."""
    if counts()["controller.told-of-removal"] == 2:
        raise KeyError("a bug")
    recipients: list[int] = original("controller.told-of-removal")(replicas, broker, state)
    return recipients


BUG = Mutant("BUG", "...", "our own", (("controller.told-of-removal", fails_the_second_time),))


def test_term_ends_when_written_state_cannot_be_sent(caplog: pytest.LogCaptureFixture) -> None:
    """KAFKA-2300: the smaller ISR is in ZooKeeper, and only a new term sends it to the brokers."""
    with installed(BUG), ControllerBox(brokers=(1, 2, 3)) as box:
        box.create_topic("t", [[1, 2, 3]] * 3)
        box.start()
        box.forget()
        with caplog.at_level(logging.ERROR):
            box.remove_broker(2)
        (resigned,) = box.events("controller.resigned")
        assert resigned["reason"] == "requests to brokers were prepared and could not be sent"
        assert box.controller.active and box.controller.epoch == 2
        assert box.entry("UpdateMetadata", "t-0", to=3).isr == box.state("t-0").isr == (1, 3)
        assert len(box.take_bugs()) == 1


def test_unsent_batch_blocks_the_next_one() -> None:
    with ControllerBox() as box:
        box.create_topic("t", [[1, 2]])
        box.start()
        term = box.controller.term
        assert term is not None
        term.requests.batch()  # an empty batch does not block
        batch = term.requests.batch()
        batch.stop_replicas(1, [partition("t-0")], delete=False)
        with pytest.raises(UnsentRequestsError):
            box.act(term.requests.update_metadata([1]))
        box.act(term.requests.send(batch))
        box.act(term.requests.update_metadata([1]))
