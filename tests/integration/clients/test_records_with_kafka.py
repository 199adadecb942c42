"""Records between this project and Apache Kafka: Kafka's followers, and reading its codecs and transactions."""

import json
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import confluent_kafka
import pytest

from kcontroller_chaos import backends
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.records import Client, read_log
from pytest_kcontroller.fixtures.cluster.kcluster import KCluster
from pytest_kcontroller.fixtures.cluster.lifecycle import open_cluster
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.waiting import wait_until


@pytest.mark.exhaustive
@pytest.mark.kcontroller(nodes=1, session_timeout_ms=30_000, backends=["process"])
def test_kafka_follower_replicates_or_its_version_is_named(kcluster: KCluster, kafka_release: Any) -> None:
    release = kafka_release("3.9.1")
    release.start_broker(kcluster, id=3, config={"inter.broker.protocol.version": "3.0"})
    release.start_broker(kcluster, id=4)
    for name, follower in (("old", 3), ("new", 4)):
        content = {"version": 1, "partitions": {"0": [0, follower]}}
        kcluster.zk.create(f"/config/topics/{name}", b'{"version":1,"config":{"min.insync.replicas":"2"}}')
        kcluster.zk.create(f"/brokers/topics/{name}", json.dumps(content).encode())
    wait_until(lambda: any("'broker-4-fetcher-0' sent Fetch version 17" in e.get("why", "") for e in kcluster.history))
    assert [record.offset for record in kcluster.produce("old", ["a", "b"], timeout_s=60)] == [0, 1]


@pytest.fixture
def on_kafka(tmp_path: Path, kafka_release: Any) -> Iterator[KCluster]:
    kafka_release("3.9.1")  # skips the test if the release is not available
    settings = ClusterSettings(nodes=1, session_timeout_ms=30_000)
    with open_cluster(KCluster, backends.backend("kafka"), settings, tmp_path / "run") as kcluster:
        yield kcluster


@pytest.mark.exhaustive
def test_reads_codecs_and_transactions(on_kafka: KCluster) -> None:
    kcluster = on_kafka
    limit_s = scaled(60)
    kcluster.create_topic("t")
    producer = confluent_kafka.Producer({"bootstrap.servers": kcluster.bootstrap_servers, "transactional.id": "id"})
    producer.init_transactions(limit_s)
    for value, end in (
        ("first", producer.commit_transaction),
        ("aborted", producer.abort_transaction),
        ("last", producer.commit_transaction),
        ("open", None),
    ):
        producer.begin_transaction()
        producer.produce("t", value)
        assert producer.flush(limit_s) == 0
        if end is not None:
            end(limit_s)
    assert [each.value for each in kcluster.consume("t")] == [b"first", b"aborted", b"last", b"open"]

    async def read_committed() -> list[bytes | None]:
        with closing(Client(kcluster.backend.run.cluster, request_timeout_s=limit_s)) as client:
            chunks = read_log(client, TopicPartition("t", 0), read_committed=True)
            return [each.value async for chunk in chunks for each in chunk.records]

    assert kcluster.backend.driver.call(read_committed()) == [b"first", b"last"]
    producer.abort_transaction(limit_s)
    for codec in ("snappy", "lz4", "zstd"):
        kcluster.create_topic(codec, config={"compression.type": codec})
        kcluster.produce(codec, ["x" * 100_000])
        assert [each.value for each in kcluster.consume(codec)] == [b"x" * 100_000]
