"""BrokerModifications: a registered broker changes its address."""

import pytest

from pytest_kcontroller.zookeeper.session import SetData
from tests.tools.controller_box import ControllerBox


def test_new_address_is_sent_to_all_and_only_that_broker_is_read(box: ControllerBox) -> None:
    box.create_topic("t", [[1, 2]])
    box.start()
    box.forget()
    box.move_broker(2, 9999)
    assert box.reads() == ["/brokers/ids/2"]
    assert box.recipients("UpdateMetadata") == {1: [], 2: [], 3: []}
    live = {broker.id: broker.endpoints[0].port for broker in box.sent("UpdateMetadata")[0].request.live_brokers}
    assert live == {1: 9001, 2: 9999, 3: 9003}
    assert box.terms[-1].brokers[2].address.port == 9999
    assert box.terms[-1].added == [1, 2, 3], "its queued requests are kept"
    assert box.written() == []


@pytest.mark.parametrize("rack", [None, "r2"])
def test_unchanged_address_is_ignored(box: ControllerBox, rack: str | None) -> None:
    """As in Kafka, which compares endpoints but not racks."""
    box.start()
    box.forget()
    box.move_broker(2, 9002, rack=rack)
    assert box.sent() == []
    assert box.terms[-1].added == [1, 2, 3]


def test_watch_is_renewed(box: ControllerBox) -> None:
    box.start()
    box.move_broker(2, 9998)
    box.forget()
    box.move_broker(2, 9999)
    assert box.terms[-1].brokers[2].address.port == 9999


def test_repaired_registration_counts_as_new_broker(box: ControllerBox) -> None:
    box.create_topic("t", [[3]])
    good = box.data("/brokers/ids/3")
    assert good is not None
    box.write(SetData("/brokers/ids/3", b"{"))
    box.start()
    assert 3 not in box.terms[-1].brokers
    box.write(SetData("/brokers/ids/3", good))
    assert box.terms[-1].brokers[3].epoch == box.broker_epoch(3)
    assert box.state("t-0").leader == 3


def test_corrupt_registration_keeps_the_known_address(box: ControllerBox) -> None:
    box.start()
    box.forget()
    box.write(SetData("/brokers/ids/2", b"{"))
    assert box.sent() == []


def test_new_address_with_a_new_broker_epoch_is_a_bounce(box: ControllerBox) -> None:
    box.create_topic("t", [[2, 1]])
    box.start()
    with box.paused():
        box.move_broker(2, 9998)
        box.bounce_broker(2)
        box.move_broker(2, 9999)
    assert box.state("t-0").leader == 1
