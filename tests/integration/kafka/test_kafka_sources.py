"""Faults really affect nodes that come from a command or an image, and a node that they cannot affect is rejected."""

import asyncio
import json
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.search import RunSpec, run
from pytest_kcontroller import KCluster, KController
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.nodes.kafka.nodes import KafkaNodes
from pytest_kcontroller.cluster.real.zookeeper_cluster import ZooKeeperCluster
from pytest_kcontroller.errors import EnvironmentFailure, NotOnThisBackend, UsageError
from pytest_kcontroller.infra.kafka.inspection import check_available
from pytest_kcontroller.infra.kafka.sources import parse_source
from pytest_kcontroller.infra.supervision.processes import state_of
from tests.tools.kafka_sources import BUILTIN_COMMAND
from tests.tools.waiting import wait_until, wait_until_async

pytestmark = pytest.mark.slow

NODE = BUILTIN_COMMAND.removeprefix("command:")
SETTINGS: dict[str, Any] = {
    "backend": "kafka",
    "nodes": 2,
    "session_timeout_ms": 10_000,
    "config": {"replica.lag.time.max.ms": 2000},
}
DATA_FAULT = """
[campaign]
name = "data"
duration_s = 1

[cluster]
nodes = 2
session_timeout_ms = 10000

[[faults]]
kind = "partition"
mode = "data"
at_s = 0
duration_s = 0.5
"""


def suffer_faults(cluster: KCluster, plane: Any) -> None:
    """The ISR shows whether the nodes' own traffic is cut. The harness's probes show only that the proxy is."""

    def isr() -> list[int]:
        return sorted(json.loads(cluster.zk.get("/brokers/topics/orders/partitions/0/state")[0])["isr"])

    leader = cluster.controller
    follower = 1 - leader
    cluster.create_topic("orders", assignment={0: (leader, follower)})
    cluster.wait_until_online("orders")
    cluster.produce("orders", ["before"])
    cluster.net.cut(follower, leader, plane=plane)
    cluster.produce("orders", ["during"])
    assert isr() == [leader]
    cluster.net.heal()
    wait_until(lambda: isr() == [0, 1], timeout_s=60)
    pids = cluster.backend.run.cluster.process(follower).machine.pids()  # type: ignore[attr-defined]
    cluster.pause(follower)
    assert len(pids) > 1 and {state_of(pid) for pid in pids} == {"T"}
    cluster.resume(follower)
    cluster.stop(follower)
    assert cluster.zk.get_children("/brokers/ids") == [str(leader)], "the broker has closed its session"
    assert {state_of(pid) for pid in pids} == {None}


def test_a_wrapped_command_that_is_no_jvm(kcontroller: KController) -> None:
    wrapper = shlex.join(["sh", "-c", f'{NODE} "$0"; exit $?', "{properties}"])
    with kcontroller(kafka_release=f"command:{wrapper}", **SETTINGS) as cluster:
        with pytest.raises(NotOnThisBackend, match="this cluster has no"):
            cluster.net.cut(0, 1, plane="data")
        suffer_faults(cluster, "control")


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_an_image(kcontroller: KController, kafka_image: str) -> None:
    with kcontroller(kafka_release=kafka_image, **SETTINGS) as cluster:
        suffer_faults(cluster, "data")


@pytest.mark.exhaustive
def test_an_image_without_the_start_script_needs_a_command(zookeeper_image: str) -> None:
    with pytest.raises(UsageError, match=r"has no kafka-server-start\.sh"):
        check_available(parse_source(f"image:{zookeeper_image}"))
    check_available(parse_source(f"image:{zookeeper_image} /bin/broker"))


@pytest.mark.exhaustive
def test_a_campaign_stops_before_its_faults_if_the_nodes_have_no_data_links(tmp_path: Path) -> None:
    (result,) = run(RunSpec(campaign=DATA_FAULT, backend="kafka", kafka_release=BUILTIN_COMMAND, out=tmp_path))
    assert result.verdict == "environment" and "have no data links" in result.error and result.directory
    assert json.loads((result.directory / "run.json").read_text())["versions"]["kafka"] == BUILTIN_COMMAND


async def start(command: str, directory: Path) -> None:
    settings = ClusterSettings(nodes=1, session_timeout_ms=10_000, kafka_release=f"command:{command}")
    await (await ZooKeeperCluster.start(settings, directory, kind=KafkaNodes)).stop()


def test_rejects_a_node_that_registers_its_own_address(tmp_path: Path) -> None:
    with pytest.raises(EnvironmentFailure, match="would bypass the link faults"):
        asyncio.run(start(f"{NODE} --set advertise=null", tmp_path))


@pytest.mark.exhaustive
def test_rejects_a_broker_that_another_process_starts(tmp_path: Path) -> None:
    link = tmp_path / "server.properties"

    async def scenario() -> None:
        command = shlex.join(["sh", "-c", 'ln -s "$1" "$0"; exec sleep 600', str(link)])
        starting = asyncio.create_task(start(command, tmp_path))
        await wait_until_async(lambda: link.exists() or starting.done(), timeout_s=60)
        broker = await asyncio.create_subprocess_exec(*shlex.split(NODE), link, stderr=subprocess.DEVNULL)
        try:
            await starting
        finally:
            broker.kill()
            await broker.wait()

    with pytest.raises(EnvironmentFailure, match="cannot be killed or paused"):
        asyncio.run(scenario())
