"""AllocateProducerIds: producer id blocks for Kafka brokers. Source: kafka.coordinator.transaction.ZkProducerIdManager."""

import json
from typing import Any

import pytest

from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import AllocateProducerIdsRequest
from pytest_kcontroller.zookeeper.session import SetData
from tests.tools.controller_box import ControllerBox

PATH = "/latest_producer_id_block"


@pytest.fixture
def box(box: ControllerBox) -> ControllerBox:
    box.start()
    box.forget()
    return box


def allocate(box: ControllerBox, broker: int, *, epoch: int | None = None) -> tuple[ErrorCode, int, int]:
    broker_epoch = box.broker_epoch(broker) if epoch is None else epoch
    response: Any = box.ask(AllocateProducerIdsRequest(broker_id=broker, broker_epoch=broker_epoch)).result()
    return ErrorCode(response.error_code), response.producer_id_start, response.producer_id_len


def test_blocks_are_consecutive(box: ControllerBox) -> None:
    assert allocate(box, 1) == (ErrorCode.NONE, 0, 1000)
    assert allocate(box, 2) == (ErrorCode.NONE, 1000, 1000)
    assert json.loads(box.data(PATH) or b"") == {
        "version": 1,
        "broker": 2,
        "block_start": "1000",
        "block_end": "1999",
    }


def test_skips_block_allocated_by_another_writer(box: ControllerBox) -> None:
    box.write(SetData(PATH, b'{"version":1,"broker":7,"block_start":"5000","block_end":"5999"}'))
    assert allocate(box, 1) == (ErrorCode.NONE, 6000, 1000)


def test_retries_after_a_concurrent_allocation(box: ControllerBox) -> None:
    box.pause_after_reading(PATH)
    task = box.ask(AllocateProducerIdsRequest(broker_id=1, broker_epoch=box.broker_epoch(1)))
    box.write(SetData(PATH, b'{"version":1,"broker":7,"block_start":"0","block_end":"999"}'))
    box.resume()
    assert task.result().producer_id_start == 1000


def test_rejects_unregistered_broker_and_wrong_epoch(box: ControllerBox) -> None:
    assert allocate(box, 9, epoch=1)[0] == ErrorCode.BROKER_ID_NOT_REGISTERED
    assert allocate(box, 1, epoch=box.broker_epoch(1) + 1)[0] == ErrorCode.STALE_BROKER_EPOCH
    assert box.data(PATH) == b""


@pytest.mark.parametrize(
    "data", [b"{", b"[]", b'{"block_end":"x"}', b'{"block_end":"-7"}', b'{"block_end":"%d"}' % 2**63]
)
def test_corrupt_block_is_not_overwritten(box: ControllerBox, data: bytes) -> None:
    box.write(SetData(PATH, data))
    assert allocate(box, 1)[0] == ErrorCode.UNKNOWN_SERVER_ERROR
    assert box.data(PATH) == data
    assert box.events("controller.event-failed")


def test_fenced_controller_allocates_nothing(box: ControllerBox) -> None:
    box.write(SetData("/controller_epoch", b"7"))
    assert allocate(box, 1)[0] == ErrorCode.NOT_CONTROLLER
    assert box.data(PATH) == b""
