"""The target `coordinator-of:GROUP` needs Kafka's brokers. test_kafka_features.py has its test in CI on those."""

import asyncio
import json
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, TopicPartition

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.history import read_history
from kcontroller_chaos.runner.run import Options, run_once
from pytest_kcontroller import KafkaReleases, KCluster
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, UsageError
from tests.tools import group_consumers

HEAD = """
campaign = { name = "coordinator", duration_s = 4 }
topics = [{ name = "orders", replication_factor = 3 }]
"""
LISTED = 'faults = [{ kind = "kill", target = "coordinator-of:billing", at_s = 0 }]\n'
GENERATED = 'generator = { faults = ["kill"], targets = ["coordinator-of:billing"], heal_before_end_s = 0 }\n'
OF_SERVER = "cluster.zookeeper = 3\n" + LISTED.replace("kill", "zookeeper_pause").replace("coord", "server-of:coord")
CONSUMER = """
import json, sys
from confluent_kafka import Consumer

def report(error, partitions):
    if error is None:
        print(json.dumps({"type": "ok", "f": "commit"}), flush=True)

settings = {"group.id": "billing", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 100, "on_commit": report}
consumer = Consumer({"bootstrap.servers": sys.argv[1], **settings})
consumer.subscribe(["orders"])
while True:
    consumer.poll(1)
"""


def write_campaign(directory: Path, text: str) -> Path:
    file = directory / "coordinator.toml"
    file.write_text(HEAD + text)
    return file


@pytest.mark.simulated
@pytest.mark.parametrize(
    ("text", "hint"),
    [
        (LISTED, "use backend kafka\n"),
        (GENERATED, "use backend kafka\n"),
        (OF_SERVER, "use backend kafka\n"),
        (LISTED.replace("kill", "produce_error"), "no backend has all that the campaign needs"),
    ],
    ids=["listed", "generated", "server-of", "with hold points"],
)
def test_built_in_nodes_reject_the_campaign(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], text: str, hint: str
) -> None:
    file = write_campaign(tmp_path, text)
    assert main(["campaign", "run", str(file), "--backend", "process", "--out", str(tmp_path / "runs")]) == 2
    error = capsys.readouterr().err
    assert "does not support consumer groups" in error
    assert hint in error
    assert not list(tmp_path.glob("runs/*/*"))


@pytest.mark.simulated
@pytest.mark.parametrize("text", [LISTED, GENERATED], ids=["listed", "generated"])
def test_the_target_needs_the_name_of_a_group(tmp_path: Path, text: str) -> None:
    with pytest.raises(UsageError, match="names no consumer group"):
        load_campaign(write_campaign(tmp_path, text.replace("billing", "")))


@pytest.mark.simulated
@pytest.mark.kcontroller(backend="sim", nodes=1)
def test_built_in_nodes_reject_the_target_in_a_test(chaos: Any) -> None:
    with pytest.raises(NotOnThisBackend, match=r"needs consumer groups.*\n.*use the kafka backend"):
        chaos.inject("kill", target="coordinator-of:billing", when="znode.created:/later")


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.kcontroller(backend="kafka", session_timeout_ms=10_000, config={"offsets.topic.num.partitions": 3})
def test_the_target_follows_the_coordinator(kcluster: KCluster, chaos: Any) -> None:
    group = "eu:billing"
    target = f"coordinator-of:{group}"
    kcluster.create_topic("orders", replication_factor=3)
    with pytest.raises(EnvironmentFailure, match="has no committed offsets"):
        chaos.inject("kill", target=target)
    consumer = Consumer({"bootstrap.servers": kcluster.bootstrap_servers, "group.id": group})
    consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    consumer.close()
    kcluster.wait_until_converged()

    first = group_consumers.coordinator_of(kcluster, group)
    for other in sorted({0, 1, 2} - {first}):
        cut = chaos.inject("partition", mode="client", target=other)
        with chaos.fault("latency", mode="client", target=target) as delay:
            assert delay.nodes == (first,)
        cut.heal()
    with chaos.fault("kill", target=target) as kill:
        assert kill.nodes == (first,)
        kcluster.wait_until_converged()
        with chaos.fault("latency", mode="client", target=target) as delay:
            assert delay.nodes == (group_consumers.coordinator_of(kcluster, group),) != (first,)


@pytest.mark.exhaustive
def test_a_campaign_kills_the_coordinator(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")
    program = tmp_path / "billing.py"
    program.write_text(CONSUMER)
    command = json.dumps(f"{{python}} {program} {{bootstrap}}")
    text = f"""
cluster = {{ session_timeout_ms = 6000, kafka_release = "3.9.1", config = {{ "offsets.topic.num.partitions" = 1 }} }}
workload = [{{ kind = "produce" }}, {{ kind = "command", command = {command}, ready = "log:commit" }}]
thresholds = {{ may_be_unused = ["producers-recover"] }}
faults = [
    {{ id = "kill", kind = "kill", target = "coordinator-of:billing", at_s = 0 }},
    {{ id = "misspelt", kind = "kill", target = "coordinator-of:biling", when = "converged:kill", if_possible = true }},
]
"""
    campaign = load_campaign(write_campaign(tmp_path, text))
    result = asyncio.run(run_once(campaign, 1, Options(out=tmp_path, backend="kafka")))
    assert result.verdict == "held", result
    history = read_history(result.path / "history")
    assert [event["fault"] for event in history.of("fault.applied")] == ["kill"]
    (skipped,) = history.of("fault.skipped")
    assert "the group 'biling' has no committed offsets" in skipped["why"]
