"""The controller fetches the log ends and topic configs that a selector declares. In each test, broker 1 dies."""

from dataclasses import replace

import pytest

from pytest_kcontroller.broker.log.epochs import UNDEFINED, LeaderEpochCache
from pytest_kcontroller.model.cluster import LeaderAndIsr
from pytest_kcontroller.model.config_input import UnavailableInputError
from pytest_kcontroller.model.election import ElectionReason, LogEnd
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    ApiKey,
    DivergingEpoch,
    FetchableTopicResponse,
    FetchedPartition,
    FetchResponse,
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pytest_kcontroller.zookeeper.config_znodes import encode_config
from pytest_kcontroller.zookeeper.session import Create
from tests.tools.controller_box import ControllerBox

DEFAULTS = load_plugins(installed=False).selectors_for({})
STATE = LeaderAndIsr(leader=1, leader_epoch=5, isr=(1, 2, 3), controller_epoch=0)
KAFKA = (101,)
"""With a controller-only node, the brokers are Kafka's."""


class Spy:
    name = "spy"
    needs_log_ends = True
    needs_config = True

    def __init__(self):
        self.views = {}

    def select(self, partition, reason):
        self.views[str(partition)] = partition
        return DEFAULTS[reason].select(partition, reason)


class Replica:
    """Responds for a log of t-0 whose records all have one epoch. Each API first returns its `errors`, one by one."""

    def __init__(self, end, *, offset_errors=(), fetch_errors=()):
        self.end = end
        self.epochs = LeaderEpochCache()
        if end.last_epoch >= 0:
            self.epochs.assign(end.last_epoch, 0)
        self.offset_errors = iter(offset_errors)
        self.fetch_errors = iter(fetch_errors)
        self.handlers = {ApiKey.LIST_OFFSETS: self.list_offsets, ApiKey.FETCH: self.fetch}

    async def list_offsets(self, request):
        result = ListOffsetsPartitionResponse(
            partition_index=request.topics[0].partitions[0].partition_index,
            error_code=next(self.offset_errors, ErrorCode.NONE),
            offset=self.end.end_offset,
            leader_epoch=self.end.last_epoch,
        )
        return ListOffsetsResponse(topics=[ListOffsetsTopicResponse(name="t", partitions=[result])])

    async def fetch(self, request):
        epoch, offset = self.epochs.end_offset_for(
            request.topics[0].partitions[0].last_fetched_epoch, self.end.end_offset
        )
        error = next(self.fetch_errors, ErrorCode.OFFSET_OUT_OF_RANGE if offset == UNDEFINED else ErrorCode.NONE)
        if error == ErrorCode.FETCH_SESSION_ID_NOT_FOUND:
            return FetchResponse(error_code=error, responses=[])
        diverging = DivergingEpoch(epoch=epoch, end_offset=offset)
        result = FetchedPartition(
            partition_index=0, error_code=error, high_watermark=0, records=b"", diverging_epoch=diverging
        )
        return FetchResponse(responses=[FetchableTopicResponse(topic="t", partitions=[result])])


def box_with(spy, controllers=()):
    return ControllerBox(
        selectors={**DEFAULTS, ElectionReason.OFFLINE: spy}, controllers=controllers, plugin_limit_s=60
    )


def read_log_end(replica, controllers):
    """Returns what the selector learns about `replica`, on broker 3. Broker 2 has 4 records of epoch 1."""
    spy = Spy()
    with box_with(spy, controllers) as box:
        box.serve(2, Replica(LogEnd(1, 4)).handlers)
        if replica is not None:
            box.serve(3, replica.handlers)
        box.create_topic("t", [[1, 2, 3]], states={0: STATE})
        box.start()
        box.remove_broker(1)
        box.pass_time(6)
        assert box.events("selector.waiting") == [{"epoch": 1, "brokers": [2, 3]}]
        assert box.events("selector.waited") == [{"epoch": 1}]
        assert box.connections == 0
    ends = spy.views["t-0"].log_ends
    assert ends[2] == (1, 4)
    return ends.get(3)


@pytest.mark.parametrize("controllers", [(), KAFKA])
def test_log_ends_omit_only_failed_and_unreachable_replicas(controllers):
    assert read_log_end(Replica(LogEnd(3, 7)), controllers) == (3, 7)
    assert read_log_end(Replica(LogEnd(3, 7), offset_errors=[ErrorCode.KAFKA_STORAGE_ERROR]), controllers) is None
    assert read_log_end(None, controllers) is None


@pytest.mark.parametrize(("attempts", "end"), [(2, (3, 7)), (200, None)])
def test_a_restarted_kafka_broker_is_retried_with_a_backoff_until_the_timeout(attempts, end):
    replica = Replica(LogEnd(3, 7), offset_errors=[ErrorCode.NOT_LEADER_OR_FOLLOWER] * attempts)
    assert read_log_end(replica, KAFKA) == end


@pytest.mark.parametrize("error", [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.FETCH_SESSION_ID_NOT_FOUND])
def test_a_failed_fetch_omits_the_kafka_replica(error):
    assert read_log_end(Replica(LogEnd(3, 7), fetch_errors=[error]), KAFKA) is None


def test_a_kafka_log_without_epochs_gets_the_epoch_of_a_shorter_log():
    assert read_log_end(Replica(LogEnd(-1, 7)), KAFKA) == (1, 7)


def test_log_ends_are_not_requested_for_a_single_candidate():
    with box_with(Spy()) as box:
        box.create_topic("t", [[1, 2]])
        box.start()
        box.remove_broker(1)
        assert (box.state("t-0").leader, box.events("selector.waiting")) == (2, [])


def test_log_ends_are_requested_for_an_unclean_election():
    with box_with(Spy()) as box:
        box.create_topic("t", [[1, 2, 3]], states={0: replace(STATE, isr=(1,))})
        box.write(Create("/config/topics/t", encode_config({"unclean.leader.election.enable": "true"})))
        box.start()
        box.remove_broker(1)
        assert box.events("selector.waiting") == [{"epoch": 1, "brokers": [2, 3]}]


def test_each_partition_gets_the_config_and_replicas_of_its_topic():
    spy = Spy()
    with box_with(spy) as box:
        box.create_topic("plain", [[1, 2]])
        box.create_topic("tuned", [[1, 3], [2]])
        box.write(Create("/config/topics/tuned", encode_config({"retention.ms": "5"})))
        box.start()
        box.remove_broker(1)
        assert (dict(spy.views["plain-0"].config), dict(spy.views["tuned-0"].config)) == ({}, {"retention.ms": "5"})
        existing = spy.views["tuned-0"].existing
        assert (dict(existing), existing.get(2)) == ({0: (1, 3), 1: (2,)}, None)
        with pytest.raises(UnavailableInputError, match="after its election had ended"):
            spy.views["plain-0"].cluster.out_of_sync(1)


def test_a_corrupt_config_is_reported_and_unavailable():
    spy = Spy()
    with box_with(spy) as box:
        box.create_topic("t", [[1, 2]])
        box.write(Create("/config/topics/t", b"{"))
        box.start()
        box.remove_broker(1)
        assert "/config/topics/t" in box.events("controller.event-failed")[0]["error"]
    with pytest.raises(UnavailableInputError, match="unreadable"):
        dict(spy.views["t-0"].config)
