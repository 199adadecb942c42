"""What makes a cluster of Kafka's brokers start faster changes nothing that a test can see."""

from contextlib import closing
from functools import partial
from pathlib import Path

import psutil
import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.kafka.jars import KafkaJarPaths

pytestmark = pytest.mark.jvm

GROUPS = [f"group-{number}" for number in range(6)]


def consumer_of(kcluster, group):
    return closing(Consumer(kcluster.client_config() | {"group.id": group}))


def committed(consumer):
    """Returns None while the group's new coordinator has not yet taken over."""
    try:
        return consumer.committed([TopicPartition("orders", 0)], timeout=60)
    except KafkaException as error:
        if error.args[0].code() not in (KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_LOAD_IN_PROGRESS):
            raise
        return None


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "release",
    [
        pytest.param(release, marks=pytest.mark.kcontroller(backend="kafka", kafka_release=release, nodes=2))
        for release in ("3.9.1", "4.4.0")
    ],
)
def test_commits_in_an_offsets_topic_of_kafkas_own_size_survive_a_restart(kcluster, release):
    kcluster.create_topic("orders", assignment={0: [1, 0]})
    kcluster.create_topic("__consumer_offsets", 50, 2, config={"cleanup.policy": "compact"})
    assert kcluster.leader("orders") == 1
    for group in GROUPS:
        with consumer_of(kcluster, group) as consumer:
            consumer.commit(offsets=[TopicPartition("orders", 0, 7)], asynchronous=False)

    kcluster.restart(0)
    kcluster.wait_until_converged()
    kcluster.elect_preferred()
    for group in GROUPS:
        with consumer_of(kcluster, group) as consumer:
            (partition,) = kcluster.wait_until(partial(committed, consumer), description=f"a coordinator for {group}")
            assert partition.offset == 7
    kcluster.check()


@pytest.mark.exhaustive
@pytest.mark.kcontroller(backend="kafka", kafka_release="4.4.0", nodes=1)
def test_the_third_cluster_maps_its_classes_and_is_not_formatted(kcluster, monkeypatch, tmp_path):
    monkeypatch.setenv("KCONTROLLER_KAFKA_CACHE", str(KafkaJarPaths.of().cache))
    monkeypatch.setenv("KCONTROLLER_CACHE", str(tmp_path))
    for _ in range(2):
        with kcluster.fresh():
            pass

    monkeypatch.setattr("pytest_kcontroller.infra.kafka.storage.Tool", None)
    with kcluster.fresh() as third:
        (archive,) = cache_directory().glob("classes/kafka-server-*.jsa")
        jvms = [child for child in psutil.Process().children(recursive=True) if child.name() == "java"]
        assert sum(str(archive) in Path(f"/proc/{jvm.pid}/maps").read_text() for jvm in jvms) == 2
        third.create_topic("orders")
        third.produce("orders", ["first"])
        third.check(nothing_lost=True)
