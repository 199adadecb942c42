"""The setting `controllers`: ids, rejections before the start, and the comparison with a Kafka broker's Metadata."""

import asyncio
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.controllers import check_controllers
from pytest_kcontroller.cluster.nodes.kafka.nodes import KafkaNodes
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.cluster.tree import PartitionInfo, Tree, report_mismatch, unknown_leader
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.fixtures.cluster import marker
from pytest_kcontroller.fixtures.options import KcSettings
from pytest_kcontroller.model.cluster import Address, Assignment, Broker, LeaderAndIsr, TopicPartition
from tests.tools.required import needs_linux


def options(backend, release=""):
    return KcSettings(backend, "never", "yes", "off", 1, 5, (), "fail", "embedded", None, release, "", (), (), Path())


@pytest.mark.parametrize(
    ("ids", "expected"),
    [((0, 1, 2), (101, 102)), ((1001, 1002), (101, 102)), ((95,), (201, 202)), ((102, 201), (301, 302))],
)
def test_no_broker_can_get_a_controllers_id(ids, expected):
    assert ClusterSettings(nodes=len(ids), ids=ids, controllers=2).controller_ids == expected


def test_a_controller_has_a_rack_if_brokers_do():
    assert ClusterSettings(controllers=1, racks={0: "b", 1: "a", 2: "b"}).rack_of(101) == "a"
    assert ClusterSettings(controllers=1).rack_of(101) is None


def test_a_controller_gets_only_the_kafka_settings_that_it_knows():
    settings = ClusterSettings(controllers=1, config={"num.io.threads": 2, "delete.topic.enable": False})
    node = settings.for_node(101, zookeeper="127.0.0.1:1", listen="127.0.0.1:0")
    assert node.config == {"delete.topic.enable": False}


@pytest.mark.parametrize(
    ("backend", "values", "message"),
    [
        ("sim", {}, "controllers=2 needs Apache Kafka's brokers"),
        ("process", {}, "use the kafka backend"),
        ("kafka", {"controllers": 10}, "must be an integer from 0 to 9"),
        ("kafka", {"controllers": True}, "must be an integer from 0 to 9"),
        ("kafka", {"mutant": "KAFKA-1096"}, "does not work with the mutant KAFKA-1096"),
        ("kafka", {"timed_invariants": True}, "does not work with `timed_invariants`"),
        ("kafka", {"config": {"inter.broker.protocol.version": "2.6"}}, "sends the request versions of Kafka 3.9"),
        ("kafka", {"config": {"authorizer.class.name": "Own"}}, "calls no authorizer"),
    ],
)
def test_the_marker_rejects_what_does_not_work(backend, values, message):
    with pytest.raises(UsageError, match=message):
        marker.settings_of({"controllers": 2, **values}, options(backend), None)


@pytest.mark.parametrize("topics", ["default", "offsets.topic", "transaction.state.log"])
@pytest.mark.parametrize("spelling", [int, str])
def test_a_replication_factor_must_fit_on_the_brokers(topics, spelling):
    name = f"{topics}.replication.factor"
    check_controllers(ClusterSettings(nodes=3, controllers=2, config={name: spelling(3)}), on_kafka=True)
    with pytest.raises(NotOnThisBackend, match=f"{name}=4: Kafka counts the controllers as brokers"):
        check_controllers(ClusterSettings(nodes=3, controllers=2, config={name: spelling(4)}), on_kafka=True)


@pytest.mark.parametrize(
    "release", ["3.8.1", "2.8.2", "3.9.1-acme1", "jars:/opt/kafka", "image:kafka", "command:kafka"]
)
def test_other_releases_are_rejected(release):
    with pytest.raises(NotOnThisBackend, match="sends the request versions"):
        check_controllers(ClusterSettings(controllers=1, kafka_release=release), on_kafka=True)
    check_controllers(ClusterSettings(controllers=1, kafka_release="3.9.2"), on_kafka=True)
    check_controllers(ClusterSettings(kafka_release=release), on_kafka=True)


@pytest.mark.parametrize(
    ("settings", "kind", "message"),
    [
        (ClusterSettings(controllers=1), None, "needs Apache Kafka's brokers"),
        (ClusterSettings(selectors={"offline": "least-loaded"}), KafkaNodes, "set `controllers = 2`"),
    ],
)
@needs_linux("the kafka backend")
def test_nothing_starts(settings, kind, message, tmp_path):
    with pytest.raises(NotOnThisBackend, match=message):
        asyncio.run(ZooKeeperCluster.start(settings, tmp_path, kind=kind))
    assert not list(tmp_path.iterdir())


STATE = LeaderAndIsr(leader=1, leader_epoch=4, isr=(1, 0), partition_epoch=7, controller_epoch=1)
TREE = Tree(
    controller=101,
    controller_owner=1,
    epoch=1,
    brokers={node: Broker(id=node, address=Address("127.0.0.1", 1)) for node in (0, 1, 101)},
    partitions={TopicPartition("a", 0): PartitionInfo(Assignment((0, 1)), STATE)},
)


def metadata(**changes):
    partition = {"leader": 1, "leader_epoch": 4, "isr": [1, 0], "replicas": [0, 1], **changes}
    return {"controller": 101, "brokers": {"0": "", "1": "", "101": ""}, "partitions": {"a-0": partition}}


@pytest.mark.parametrize("changes", [{"leader": -1}, {"leader_epoch": 3}, {"isr": [1]}, {"replicas": [1, 0]}])
def test_a_brokers_metadata_must_agree_with_zookeeper(changes):
    assert report_mismatch(TREE, {101: True}, {0: metadata(), 1: metadata()}) is None
    assert "the metadata of node 0 for a-0" in report_mismatch(TREE, {101: True}, {0: metadata(**changes)})


def test_a_broker_must_know_the_leader_or_a_later_one():
    assert unknown_leader(TREE, "a", 0, metadata()) is None
    assert unknown_leader(TREE, "a", 0, metadata(leader=0, leader_epoch=5)) is None
    assert unknown_leader(TREE, "other", 0, metadata(leader_epoch=3)) is None
    for stale in (metadata(leader_epoch=3), metadata() | {"partitions": {}}):
        assert unknown_leader(TREE, None, 0, stale) == "node 0 does not know yet that node 1 leads a-0"
