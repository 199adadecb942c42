"""With `controllers`, a team's selector leads Apache Kafka's brokers."""

import json
import re
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

from pytest_kcontroller.errors import UsageError
from tests.docs.pages import ROOT, blocks

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

STARTER = {block.title: block.text for block in blocks(ROOT / "docs/1-manual/4-getting-started.md")}
ON_SIM = """
import pytest
from selector_inputs import run_scenario
from test_scenario import SETTINGS

@pytest.mark.kcontroller(backend="sim", seed=1, **SETTINGS)
def test_record_the_inputs_on_sim(kcluster):
    assert kcluster.controller == 0
    run_scenario(kcluster, "sim")
"""


@pytest.fixture
def project(pytester, kafka_release):
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    pytester.makepyfile(demote=STARTER["demote.py"])
    return pytester


@pytest.mark.exhaustive
def test_the_selector_of_getting_started(project):
    test = STARTER["test_demote.py"].replace("kcontroller(", 'kcontroller(backend="kafka", controllers=2, ')
    project.makepyfile(test_demote=test)
    ran = project.runpytest_subprocess("--kc-plugin=demote")
    ran.assert_outcomes(passed=1, warnings=0)
    assert "selector demote (offline, preferred): 2 calls, 2 differed from the built-in rule" in ran.stdout.str()


def recorded_calls(project, backend):
    lines = (project.path / f"{backend}.jsonl").read_text().splitlines()
    return [json.loads(line) for line in dict.fromkeys(lines)]


def assert_equal_inputs(project):
    calls = recorded_calls(project, "kafka")
    for on_kafka, on_sim in zip(calls, recorded_calls(project, "sim"), strict=True):
        assert on_kafka == on_sim
    assert len({call["reason"] for call in calls if call["log_ends"]}) == 4
    clean, unclean = calls[-2:]
    assert unclean["log_ends"] == {"0": [-1, 0], "2": [clean["leader_epoch"], 5]}


@pytest.mark.exhaustive
def test_clients_faults_and_all_election_reasons(project):
    project.makepyfile(test_scenario=Path(ROOT, "tests/tools/controlled_brokers.py").read_text())
    project.makepyfile(selector_inputs=Path(ROOT, "tests/tools/selector_inputs.py").read_text(), test_on_sim=ON_SIM)
    ran = project.runpytest_subprocess("-v", "-rfE")
    output = ran.stdout.str()
    assert re.findall(r"^(?:FAILED|ERROR) \S+::(\w+)", output, re.MULTILINE) == ["test_a_selector_fails"], output
    assert "RuntimeError: no rule for this topic" in output
    assert "If the test provokes this on purpose" in output
    for reason in ("offline", "reassigned", "preferred", "controlled_shutdown"):
        assert re.search(rf"selector fragile \({reason}\): \d+ calls?, [1-9]\d* differed", output), output
    assert "liveness was not checked, because none of the `controllers` is running" in output
    assert_equal_inputs(project)


@pytest.mark.exhaustive
@pytest.mark.kcontroller(
    backend="kafka", nodes=2, controllers=1, zookeeper=3, log_dirs=2, assignment="striped", session_timeout_ms=6000
)
def test_other_settings_and_faults(kcluster, kc_stub_brokers):
    for stubs in (1, [7]):  # the first default id is the controller's
        with pytest.raises(UsageError, match="stub brokers cannot join a cluster with `controllers`"):
            kc_stub_brokers(stubs)
    assert kcluster.add_node() == 2
    kcluster.create_topic("orders", partitions=3, replication_factor=3)
    kcluster.produce("orders", list("abcdef"))
    kcluster.set_config("num.io.threads", 6)
    assert b'"6"' in kcluster.zk.get("/config/brokers/<default>")[0]
    kcluster.reassign("orders", 0, [2, 1], by_request=True)

    kcluster.pause(0)
    kcluster.create_topic("without-0", assignment={0: [1, 2]})  # does not wait for the paused broker
    kcluster.resume(0)
    kcluster.wait_until_converged()
    kcluster.expire_session(kcluster.leader("orders", 1))
    kcluster.wait_until_converged()
    kcluster.kill(101)
    kcluster.restart(101)
    kcluster.wait_until_converged()
    kcluster.chaos.inject("log_dir_failure", target=2).heal()
    kcluster.wait_until_converged()
    kcluster.check(nothing_lost=True, no_duplicates=True)


@pytest.mark.exhaustive
@pytest.mark.kcontroller(
    backend="kafka", controllers=1, selectors={"offline": "longest-log"}, session_timeout_ms=10_000
)
def test_log_ends_of_restarted_brokers_without_a_leader(kcluster):
    """Broker 1 has the more recent log, even where all its records are deleted."""
    topics = ("kept", "deleted")
    for topic in topics:
        kcluster.create_topic(topic, assignment={0: [2, 0, 1]})
    kcluster.stop(0)
    for topic in topics:
        kcluster.produce(topic, ["a", "b"])
    admin = AdminClient({"bootstrap.servers": kcluster.bootstrap_servers, "log_level": 0})
    (deletion,) = admin.delete_records([TopicPartition("deleted", 0, 2)]).values()
    assert deletion.result().low_watermark == 2
    kcluster.stop(1)
    kcluster.stop(2)
    kcluster.restart(0)
    kcluster.restart(1)
    kcluster.elect_unclean()
    assert [kcluster.leader(topic) for topic in topics] == [1, 1]
