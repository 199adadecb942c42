"""On the `kafka` backend, `kcluster` runs Apache Kafka brokers with the same faults, waits and invariants."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller import KafkaReleases
from pytest_kcontroller.infra.kafka import RELEASE_VARIABLE
from pytest_kcontroller.infra.timing import scaled
from tests.integration.cluster.topology_scenario import FAILOVER
from tests.tools.backend_runs import PROGRAM, run_on_kafka

TESTS = """
import json

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.catalogue import load_catalogue
from tests.tools.connections import established
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.errors import NotOnThisBackend
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.noop_faults import observed_without_injection
from tests.tools.waiting import wait_until

LACKS = {*backends.backend("kafka").lacks}
BUILTIN = [one for kind in load_catalogue(installed=False).kinds.values() for one in kind.classes]
HERE = [one for one in BUILTIN if not LACKS & {*one.needs} and not one.on_zookeeper]


def wait_until_hosted(log, partition):
    # Kafka does not notice the failure of a disk that holds no partition yet.
    wait_until(lambda: f"Leader {partition} with topic id" in log.read_text())


def wait_until_connected(kcluster, node, prefix):
    pid = kcluster.backend.run.cluster.process(node).pid
    wait_until(lambda: any(prefix in remote.host for _, remote in established(pid)))


RACKS = {0: "a", 1001: "a", 2_000_000_000: "zürich 1"}


@pytest.mark.kcontroller(nodes=list(RACKS), racks=RACKS, config={"replica.lag.time.max.ms": 2000})
def test_a_failover(kcluster, kafka_release, chaos):
    assert {node: json.loads(kcluster.zk.get(f"/brokers/ids/{node}")[0])["rack"] for node in kcluster.nodes} == RACKS
    kcluster.create_topic("orders", partitions=3, replication_factor=3)
    kcluster.wait_until_converged()
    first = kcluster.controller
    other = next(node for node in kcluster.nodes if node != first)
    said = kafka_release("3.9.1").tool("kafka-topics", "--bootstrap-server", kcluster.bootstrap_servers, "--describe")
    assert "Topic: orders" in said
    for node in kcluster.nodes:  # every broker follows a partition, so it connects to a proxy of the data plane
        wait_until_connected(kcluster, node, "127.3.")
    wait_until_connected(kcluster, first, "127.2.")
    with chaos.fault("partition", mode="data", target=f"node:{other}") as fault:
        assert fault.observed()["silent_links"] == 4
        kcluster.create_topic("apart", assignment={0: (other, first)})
        kcluster.produce("apart", ["one"])  # the leader and the controller still reach each other, and shrink the ISR
        assert json.loads(kcluster.zk.get("/brokers/topics/apart/partitions/0/state")[0])["isr"] == [other]
    kcluster.wait_until_converged()
    kcluster.net.cut(first, "zookeeper")
    second = kcluster.wait_for_controller(other_than=first)
    kcluster.net.heal()
    kcluster.wait_until_converged()
    with chaos.fault("graceful_stop", target=f"node:{second}") as stopped:
        assert stopped.observed()["status"] == 143  # a JVM's exit status after SIGTERM
        kcluster.wait_for_controller(other_than=second)
        kcluster.wait_until_online("orders")
    new = kcluster.add_node()
    kcluster.create_topic("more", assignment={0: (new, 0)})
    kcluster.wait_until_converged()
    wait_until_hosted(kcluster.directory / "logs" / f"node-{new}.log", "more-0")
    with chaos.fault("log_dir_failure", target=f"node:{new}") as fault:  # its only log directory, so it halts
        assert fault.observed()["status"] == 1
    kcluster.wait_until_converged()
    kcluster.stop(new)
    kcluster.check()


@pytest.mark.kcontroller(nodes=2, log_dirs=2, session_timeout_ms=6000)
def test_a_leader_moves_although_its_broker_lives(kcluster, chaos):
    kcluster.create_topic("orders", assignment={0: (1, 0), 1: (1, 0)})
    kcluster.wait_until_converged()
    cluster, call = kcluster.backend.run.cluster, kcluster.backend.driver.call

    def wait_led(*leaders):
        async def check():
            found = tuple([await cluster.leader(TopicPartition("orders", number)) for number in (0, 1)])
            return None if found == leaders else f"leaders {found}"

        call(cluster.wait_until(f"orders is led by {leaders}", check, timeout_s=scaled(30)))

    assert len(HERE) > 10 and observed_without_injection(kcluster.backend, HERE) == []
    for number in (0, 1):
        wait_until_hosted(kcluster.directory / "logs" / "node-1.log", f"orders-{number}")
    with chaos.fault("log_dir_failure", target="leader-of:orders-1") as fault:
        assert "zxid" in fault.observed()
        wait_led(1, 0)
        assert cluster.running == (0, 1)
    kcluster.wait_until_converged()
    kcluster.check()


@pytest.mark.kcontroller(nodes=1, selectors={"offline": "noop"})
def test_selectors(kcluster):
    pass


@pytest.mark.kcontroller(nodes=1)
def test_fails(kcluster):
    raise AssertionError
"""


CAMPAIGN = """
[campaign]
name = "one"
duration_s = 1

[cluster]
nodes = 1
session_timeout_ms = 10000

[[workload]]
kind = "admin"
action = "create_topic"
topic = "orders"
at_s = 0.2
"""


@pytest.mark.exhaustive
def test_replay_uses_the_release_of_the_original_run(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    """2.8.2 is neither the default release nor the one that the other test uses."""
    kafka_release("2.8.2")
    (tmp_path / "one.toml").write_text(CAMPAIGN)
    outside = {name: value for name, value in os.environ.items() if name != RELEASE_VARIABLE}

    def run_cli(*arguments: str, **variables: str) -> Path:
        command = [sys.executable, "-c", PROGRAM, *arguments, "--json"]
        done = subprocess.run(
            command, cwd=tmp_path, env={**outside, **variables}, capture_output=True, text=True, timeout=scaled(120)
        )
        assert done.returncode == 0, done.stderr
        return tmp_path / json.loads(done.stdout)["runs"][0]["directory"]

    run = run_cli("campaign", "run", "one.toml", "--kafka-release", "2.8.2", **{RELEASE_VARIABLE: "3.9.1"})
    again = run_cli("replay", str(run), **{RELEASE_VARIABLE: "3.9.1"})
    assert again != run
    assert [json.loads((one / "run.json").read_text())["versions"]["kafka"] for one in (run, again)] == ["2.8.2"] * 2


@pytest.mark.exhaustive
def test_ids_and_racks(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    ran = run_on_kafka(FAILOVER, tmp_path)
    assert ran.returncode == 0 and "1 passed" in ran.stdout, ran.stdout + ran.stderr


@pytest.mark.exhaustive
def test_fixtures_work_with_kafka_brokers(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release("3.9.1")
    ran = run_on_kafka(TESTS, tmp_path)
    assert "1 failed, 2 passed" in ran.stdout, ran.stdout + ran.stderr
    assert f"\n{RELEASE_VARIABLE}=3.9.1 pytest test_it.py::test_fails --kc-backend=kafka\n" in ran.stdout
    assert "Apache Kafka brokers do not support leader selectors" in ran.stdout
    assert "1 error" in ran.stdout, ran.stdout
