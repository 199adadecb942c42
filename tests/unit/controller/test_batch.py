"""Request batches, in cases that Kafka's own tests (tests/fidelity) do not cover."""

from dataclasses import replace

import pytest

from pytest_kcontroller.controller.batch import Batch
from pytest_kcontroller.controller.context import Context
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition
from pytest_kcontroller.wire.codec import encode
from tests.tools.recording_channels import Sent

TP = TopicPartition("t", 0)
STATE = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 2), controller_epoch=8)


@pytest.fixture
def batch() -> Batch:
    context = Context(9, 9)
    for number in (0, 1, 2):
        context.register(Broker(id=number, address=Address("127.0.0.1", 9000 + number), epoch=100 + number))
    context.add_topic("t", None)
    context.assign("t", {0: Assignment((1, 2))})
    context.set_leadership({TP: STATE})
    return Batch(0, context)


def test_requests_carry_broker_epoch_and_controller_epoch(batch: Batch) -> None:
    batch.leader_and_isr([1, 2], TP, STATE, is_new=False)
    for number, request in batch.build():
        assert (request.broker_epoch, request.controller_epoch) == (100 + number, 9)
        assert encode(request, {4: 7, 6: 8}[request.API_KEY])


def test_each_broker_gets_its_own_state_and_is_new_flag(batch: Batch) -> None:
    batch.leader_and_isr([0], TP, STATE, is_new=False)
    batch.leader_and_isr([1], TP, STATE, is_new=True)
    batch.leader_and_isr([2], TP, replace(STATE, leader_epoch=6), is_new=True)
    entries = [Sent(*built).entries["t-0"] for built in batch.build()][:3]
    assert [(entry.leader_epoch, entry.is_new) for entry in entries] == [(5, False), (5, True), (6, True)]


@pytest.mark.parametrize(("broker", "recipients"), [(0, [0]), (-1, [])])
@pytest.mark.parametrize("kind", ["UpdateMetadata", "StopReplica"])
def test_only_negative_broker_ids_are_dropped(batch: Batch, kind: str, broker: int, recipients: list[int]) -> None:
    if kind == "UpdateMetadata":
        batch.update_metadata([broker])
    else:
        batch.stop_replicas(broker, [TP], delete=False)
    assert [number for number, _ in batch.build()] == recipients
    assert batch.is_empty == (not recipients)


def test_delete_flag_is_sticky(batch: Batch) -> None:
    batch.stop_replicas(1, [TP], delete=True)
    batch.stop_replicas(1, [TP], delete=False)
    assert [Sent(*built).entries["t-0"].delete_partition for built in batch.build()] == [True]


def test_broker_without_listeners_gets_a_plaintext_endpoint(batch: Batch) -> None:
    batch.update_metadata([1])
    ((_, request),) = batch.build()
    assert [(endpoint.listener, endpoint.port) for endpoint in request.live_brokers[1].endpoints] == [
        ("PLAINTEXT", 9001)
    ]
