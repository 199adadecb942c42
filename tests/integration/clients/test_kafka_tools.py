"""Kafka's own tools against a running cluster: those of 3.9.1 send requests, and those of 2.8.2 write znodes."""

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller import KCluster

pytestmark = pytest.mark.kcontroller(nodes=3, backends=["process"])


def reassignment(directory: Path, topic: str, *replicas: int) -> str:
    """Writes an input file for kafka-reassign-partitions and returns its path."""
    path = directory / f"{topic}.json"
    partition = {"topic": topic, "partition": 0, "replicas": list(replicas)}
    path.write_text(json.dumps({"version": 1, "partitions": [partition]}), encoding="utf-8")
    return str(path)


def replicas_of(kcluster: KCluster, topic: str) -> dict[str, list[int]]:
    znode = json.loads(kcluster.zk.get(f"/brokers/topics/{topic}")[0])
    assert znode["adding_replicas"] == {}
    found: dict[str, list[int]] = znode["partitions"]
    return found


def config_of(kcluster: KCluster, entity: str) -> dict[str, str]:
    found: dict[str, str] = json.loads(kcluster.zk.get(f"/config/{entity}")[0])["config"]
    return found


@pytest.mark.exhaustive
def test_tools_of_3_9_1_send_requests(kcluster_module: KCluster, kafka_release: Any, tmp_path: Path) -> None:
    kafka, servers = kafka_release("3.9.1"), ("--bootstrap-server", kcluster_module.bootstrap_servers)
    kcluster_module.wait_until_converged()
    topic = ("--topic", "new", "--replica-assignment", "0:1,1:2", "--config", "retention.ms=60000")
    output = kafka.tool("kafka-topics", *servers, "--create", *topic)
    assert "Created topic new." in output
    output = kafka.tool("kafka-topics", *servers, "--describe", "--topic", "new")
    assert "Configs: retention.ms=60000\n" in output
    assert "Partition: 1\tLeader: 1\tReplicas: 1,2\tIsr: 1,2" in output
    moved, execute = reassignment(tmp_path, "new", 2, 1), ("--execute", "--throttle", "80000")
    output = kafka.tool("kafka-reassign-partitions", *servers, *execute, "--reassignment-json-file", moved)
    assert "Successfully started partition reassignment for new-0" in output
    assert config_of(kcluster_module, "brokers/2")["follower.replication.throttled.rate"] == "80000"
    assert config_of(kcluster_module, "topics/new")["follower.replication.throttled.replicas"] == "0:2"
    kcluster_module.wait_until_converged()
    output = kafka.tool("kafka-reassign-partitions", *servers, "--verify", "--reassignment-json-file", moved)
    assert "Reassignment of partition new-0 is completed." in output
    assert config_of(kcluster_module, "brokers/2") == {}
    assert config_of(kcluster_module, "topics/new") == {"retention.ms": "60000"}
    assert replicas_of(kcluster_module, "new") == {"0": [2, 1], "1": [1, 2]}
    preferred = ("--election-type", "preferred", "--topic", "new", "--partition", "0")
    assert "Valid replica already elected" in kafka.tool("kafka-leader-election", *servers, *preferred)
    throttle = ("--entity-type", "brokers", "--entity-name", "1", "--add-config", "leader.replication.throttled.rate=9")
    assert "Completed updating config for broker 1." in kafka.tool("kafka-configs", *servers, "--alter", *throttle)
    assert config_of(kcluster_module, "brokers/1") == {"leader.replication.throttled.rate": "9"}


@pytest.mark.exhaustive
def test_tools_of_2_8_2_write_znodes(kcluster_module: KCluster, kafka_release: Any, tmp_path: Path) -> None:
    kafka, zookeeper = kafka_release("2.8.2"), ("--zookeeper", kcluster_module.zookeeper)
    output = kafka.tool("kafka-topics", *zookeeper, "--create", "--topic", "old", "--replica-assignment", "0:1")
    assert "Created topic old." in output
    kcluster_module.wait_until_converged()
    moved = reassignment(tmp_path, "old", 1, 2)
    kafka.tool("kafka-reassign-partitions", *zookeeper, "--execute", "--reassignment-json-file", moved)
    kcluster_module.wait_until_converged()
    assert replicas_of(kcluster_module, "old") == {"0": [1, 2]}
    assert "Topic old is marked for deletion." in kafka.tool("kafka-topics", *zookeeper, "--delete", "--topic", "old")
    kcluster_module.wait_until_converged()
    assert kcluster_module.zk.exists("/brokers/topics/old") is None
