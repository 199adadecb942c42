"""Kafka's own tools feed `kcontroller rebalance` and execute its plan."""

from pathlib import Path

import pytest

from pytest_kcontroller import KafkaReleases
from tests.tools.backend_runs import run_on_kafka
from tests.tools.tiers import exhaustive

DRAIN = """
import json
from pathlib import Path

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.infra.timing import scaled
from tests.tools.waiting import wait_until


@pytest.mark.kcontroller(nodes=[1, 2, 3], racks={1: "a", 2: "b", 3: "a"}, session_timeout_ms=18000)
def test_drain(kcluster, kafka_release, capsys):
    def tool(name, *arguments):
        return kafka_release("3.9.1").tool(name, "--bootstrap-server", kcluster.bootstrap_servers, *arguments)

    def placement():
        return {(one["topic"], one["partition"]): one["replicas"] for one in kcluster.describe()["partitions"]}

    kcluster.create_topic("my-orders", partitions=6, replication_factor=2)
    kcluster.create_topic("logs", assignment={0: (3,), 1: (1,)})
    kcluster.wait_until_converged()
    kcluster.produce("logs", ["x" * 1000] * 4, partition=0)
    before = placement()
    assert all(2 in replicas for (topic, _), replicas in before.items() if topic == "my-orders")
    Path("topics.txt").write_text(tool("kafka-topics", "--describe"))
    Path("dirs.txt").write_text(tool("kafka-log-dirs", "--describe"))
    Path("racks.txt").write_text(tool("kafka-broker-api-versions"))
    capsys.readouterr()
    options = "--assignment fewest-moves --brokers 1,2 --racks racks.txt --log-dirs dirs.txt -o plan.json --json"
    assert main(["rebalance", "topics.txt", *options.split()]) == 0
    summary = json.loads(capsys.readouterr().out)
    assert summary["replicas_moved"] == sum(3 in replicas for replicas in before.values()) > 1
    assert summary["bytes_moved"] > 4000 and summary["notes"] == []

    plan = Path("plan.json").absolute()
    assert "Successfully started" in tool("kafka-reassign-partitions", "--execute", "--reassignment-json-file", str(plan))
    planned = {(one["topic"], one["partition"]): one["replicas"] for one in json.loads(plan.read_text())["partitions"]}
    wait_until(lambda: all(3 not in replicas for replicas in placement().values()), timeout_s=scaled(60))
    kcluster.wait_until_converged()
    assert placement() == before | planned
"""
SELECTOR = """
from itertools import permutations

import pytest

from tests.tools.selector_plan_on_kafka import check_plan

RACKS = {racks}


@pytest.mark.kcontroller(nodes=list(RACKS), racks=RACKS, session_timeout_ms=18000)
def test_selector(kcluster, kafka_release):
    assignment = dict(enumerate(permutations(RACKS, 3)))
    check_plan(kcluster, kafka_release("3.9.1"), {selector!r}, RACKS, assignment, rolls_back={rolls_back})
"""
THREE_BROKERS = {1001: "a", 1002: "b", 1003: "a"}
FOUR_BROKERS = {**THREE_BROKERS, 1004: "b"}


@pytest.mark.exhaustive
def test_kafka_executes_a_plan_that_drains_a_broker(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    ran = run_on_kafka(DRAIN, tmp_path)
    assert ran.returncode == 0 and "1 passed" in ran.stdout, ran.stdout + ran.stderr


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("selector", "racks", "rolls_back"),
    [
        ("demote", THREE_BROKERS, False),
        exhaustive("demote", FOUR_BROKERS, True),
        exhaustive("same-rack", FOUR_BROKERS, True),
    ],
    ids=["small", "demote", "same-rack"],
)
def test_kafka_elects_the_selectors_choices_after_its_plan(kafka_release, tmp_path, selector, racks, rolls_back):
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    ran = run_on_kafka(SELECTOR.format(selector=selector, racks=racks, rolls_back=rolls_back), tmp_path)
    assert ran.returncode == 0 and "1 passed" in ran.stdout, ran.stdout + ran.stderr
