"""The Maven artifacts of each Kafka release, and the main classes of its tools."""

import asyncio
import xml.etree.ElementTree as ElementTree
import zipfile
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.nodes.kafka.nodes import KafkaNodes
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from pytest_kcontroller.infra.jvm.fetchers import pom
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.kafka.releases import TABLE, artifacts, check_log_dirs, check_release
from pytest_kcontroller.infra.kafka.tools import main_class
from tests.tools.required import needs_linux


def test_each_release_has_its_extra_jars() -> None:
    assert artifacts("3.9.1") == (
        "org.apache.kafka:kafka_2.13:3.9.1",
        "org.slf4j:slf4j-reload4j:1.7.36",
        "org.apache.kafka:kafka-tools:3.9.1",
        "ch.qos.reload4j:reload4j:1.2.25",
        "org.slf4j:slf4j-api:1.7.36",
    )
    assert "javax.xml.bind:jaxb-api:2.3.1" in artifacts("0.10.2.2")
    assert artifacts("2.1.1")[0] == "org.apache.kafka:kafka_2.12:2.1.1"
    assert artifacts("2.1.1")[-1] == "org.apache.zookeeper:zookeeper:3.4.10"
    assert artifacts("1.1.1")[1:] == ("org.slf4j:slf4j-log4j12:1.7.25",)
    for row in TABLE:
        assert row.first <= row.last
        for version in row.tested:
            assert check_release(version) is row


@pytest.mark.parametrize("version", ["0.10.2.2", "0.11.0.3"])
@needs_linux("the kafka backend")
def test_rejects_several_log_dirs_before_kafka_1_0(
    version: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(RELEASE_VARIABLE, version)
    with pytest.raises(NotOnThisBackend, match=rf"Kafka {version} halt .*\n  -> use Kafka 1\.0 or newer"):
        asyncio.run(ZooKeeperCluster.start(ClusterSettings(nodes=1, log_dirs=2), tmp_path, kind=KafkaNodes))
    assert not any(tmp_path.iterdir())
    check_log_dirs(version, 1)
    check_log_dirs("1.0.2", 2)


def test_pom_lists_all_artifacts() -> None:
    space = {"": ""}
    root = ElementTree.fromstring(pom(artifacts("2.8.2")))
    named = [
        ":".join(str(dependency.findtext(tag, namespaces=space)) for tag in ("groupId", "artifactId", "version"))
        for dependency in root.iter("dependency")
    ]
    assert named == list(artifacts("2.8.2"))


@pytest.mark.parametrize(
    ("version", "expected"),
    [
        ("5.0.0", "is too new"),
        ("0.9.0.1", "is too old"),
        ("3.9", "is not a Kafka version"),
        ("latest", "is not a Kafka version"),
        ("../3.9.1", "is not a Kafka version"),
        ("", "is not a Kafka version"),
    ],
)
def test_rejects_unsupported_versions(version: str, expected: str) -> None:
    with pytest.raises(UsageError, match=expected):
        check_release(version)


def test_a_tool_is_the_newest_class_that_the_release_has(tmp_path: Path) -> None:
    def jar(folder: str, *classes: str) -> Path:
        (tmp_path / folder).mkdir()
        with zipfile.ZipFile(tmp_path / folder / "kafka-tools.jar", "w") as archive:
            for name in classes:
                archive.writestr(f"{name.replace('.', '/')}.class", b"")
        return tmp_path / folder

    old = jar("old", "kafka.admin.TopicCommand")
    new = jar("new", "kafka.admin.TopicCommand", "org.apache.kafka.tools.TopicCommand")
    assert main_class("kafka-topics", old) == "kafka.admin.TopicCommand"
    assert main_class("kafka-topics", new) == "org.apache.kafka.tools.TopicCommand"
    assert main_class("kafka.admin.Anything", old) == "kafka.admin.Anything"
    with pytest.raises(UsageError, match="has no kafka-leader-election"):
        main_class("kafka-leader-election", old)
    with pytest.raises(UsageError, match="unknown Kafka tool 'kafka-topic'"):
        main_class("kafka-topic", old)
