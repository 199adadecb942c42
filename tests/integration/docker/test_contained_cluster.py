"""Fixtures and campaigns work with nodes in containers, and leave nothing in the engine however they end."""

import io
import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.invariants import check_all
from pytest_kcontroller.cluster.hosts.docker import BASE_VARIABLE
from pytest_kcontroller.infra.docker.containers import engine
from pytest_kcontroller.infra.docker.leftovers import leftover_containers, leftover_networks, leftover_volumes
from pytest_kcontroller.infra.timing import scaled
from tests.tools.waiting import wait_until

CAMPAIGN = """
[campaign]
name = "contained"
duration_s = 12
seeds = "1"

[cluster]
nodes = 3
session_timeout_ms = 4000

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[faults]]
id = "pause"
kind = "pause"
target = "controller"
at_s = 0
duration_s = 7

[[faults]]
kind = "kill"
target = "controller"
when = "healed:pause"
after_ms = 1000
duration_s = 0.5
"""


PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
PLUGIN = """
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl


class Mine(OfflineSelector):
    name = "mine"


@hookimpl
def kcontroller_leader_selectors():
    return [Mine]
"""
TEST = """
import os
import signal
import socket
import threading

import psutil
import pytest


@pytest.mark.kcontroller(nodes=3, seed=7, selectors={"offline": "mine"})
def test_a_failover(kcluster, chaos):
    proxies = kcluster.backend.run.cluster.links._process
    assert psutil.Process(proxies.pid).cmdline()[-2:] == ["--seed", "7"]
    kcluster.create_topic("orders", partitions=3, replication_factor=3)
    kcluster.wait_until_converged()
    host, port = kcluster.bootstrap_servers.split(",")[0].split(":")
    assert host == "127.0.0.1"
    socket.create_connection((host, int(port))).close()
    first = kcluster.controller
    kcluster.net.cut(first, "zookeeper")
    second = kcluster.wait_for_controller(other_than=first)
    kcluster.net.heal()
    kcluster.wait_until_converged()
    kcluster.stop(second)
    kcluster.wait_until_online("orders")
    kcluster.restart(second)
    new = kcluster.add_node()
    kcluster.create_topic("more", assignment={0: (new, 0)})
    kcluster.wait_until_converged()
    limit = chaos.inject("memory_limit", mb=64, target="node:0")
    alone = chaos.inject("disconnect", target="controller")
    assert limit.observed()["limit_bytes"] == 64 << 20
    assert alone.observed()["session"]
    kcluster.wait_for_controller(other_than=alone.nodes[0])
    with pytest.raises(Exception, match="cannot be checked"):
        kcluster.check()
    limit.heal()
    alone.heal()
    kcluster.wait_until_converged()
    limit = chaos.inject("memory_limit", mb=64, target="node:0")
    limit.observed()
    node = kcluster.backend.run.cluster.process(0)
    guards = [p for p in psutil.Process().children() if node.machine.name in p.environ().get("KCONTROLLER_CONTAINER", "")]
    killed, (guard,) = node.pid, guards
    guard.suspend()  # hides the node's exit until healing has begun
    os.kill(killed, signal.SIGKILL)
    threading.Timer(1, guard.resume).start()
    limit.heal()
    assert node.pid not in (None, killed)
    kcluster.wait_until_converged()
    kcluster.check()
"""


def owned_by(owner: int) -> list[str]:
    """Returns the containers, networks and volumes that belong to the process."""
    found = (*leftover_containers(), *leftover_networks(), *leftover_volumes())
    return [left.name for left in found if left.session.startswith(f"{owner}-")]


@pytest.fixture
def campaign(tmp_path: Path, in_containers: str) -> list[str]:
    file = tmp_path / "contained.toml"
    file.write_text(CAMPAIGN, encoding="utf-8")
    given = ["--backend", "docker", "--zookeeper-image", in_containers, "--out", str(tmp_path / "runs")]
    return [*PROGRAM, "campaign", "run", str(file), *given]


@pytest.mark.exhaustive
def test_campaign_passes_and_writes_the_usual_files(campaign: list[str], tmp_path: Path) -> None:
    with subprocess.Popen(campaign, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as running:
        output, _ = running.communicate(timeout=scaled(180))
    assert running.returncode == 0, output
    assert owned_by(running.pid) == []
    (record,) = (tmp_path / "runs").glob("**/run.json")
    run = record.parent
    faults = json.loads((run / "verdicts.json").read_text())["faults"]
    assert all(fault["status"] == "healed" and fault["observed_us"] for fault in faults)
    assert {entry["verdict"] for entry in check_all(read_history(run / "history"))} <= {"held", "never exercised"}
    assert (run / "zookeeper" / "log.1").exists()
    logs = {path.name for path in (run / "logs").iterdir()}
    assert {"node-0.log", "zookeeper.log", "session-relay.log", "toxiproxy.log"} <= logs


def test_kill_9_leaves_nothing_in_the_engine(campaign: list[str]) -> None:
    running = subprocess.Popen(campaign, stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: any("kcontroller-node-" in name for name in owned_by(running.pid)), process=running)
        assert any(name.endswith("-disk-0") for name in owned_by(running.pid))
    finally:
        running.send_signal(signal.SIGKILL)
        running.wait()
    wait_until(lambda: not owned_by(running.pid), lambda: owned_by(running.pid))


@pytest.fixture
def base_without_python(zookeeper_image: str) -> Iterator[str]:
    """A base image without Python. Its label identifies derived images, since other tests use ZooKeeper's image too."""
    name = f"kcontroller-without-python:{os.getpid()}"
    recipe = f"FROM {zookeeper_image}\nLABEL base={name}"
    with engine() as client:
        client.images.build(fileobj=io.BytesIO(recipe.encode()), tag=name, rm=True)
        yield name
        client.images.remove(name, noprune=True)


@pytest.mark.exhaustive
def test_failed_image_build_reports_the_reason_and_leaves_nothing(
    campaign: list[str], base_without_python: str
) -> None:
    outside, before = {**os.environ, BASE_VARIABLE: base_without_python}, dangling(base_without_python)
    with subprocess.Popen(
        campaign, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=outside
    ) as running:
        output, _ = running.communicate(timeout=scaled(120))
    assert running.returncode == 6, output
    assert "cannot build the node image" in output
    assert f"${BASE_VARIABLE}" in output
    assert owned_by(running.pid) == []
    assert dangling(base_without_python) == before


def dangling(base: str) -> set[str]:
    """Returns the dangling images that were built from `base`."""
    with engine() as client:
        return set(client.api.images(quiet=True, filters={"dangling": True, "label": f"base={base}"}))


@pytest.mark.exhaustive
def test_fixtures_work_in_containers(
    pytester: pytest.Pytester, in_containers: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node image includes the test's own plugin."""
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    for name in [name for name in os.environ if name.startswith("PYTEST_XDIST")]:
        monkeypatch.delenv(name)
    pytester.makepyfile(TEST, my_rule=PLUGIN)
    monkeypatch.setenv("PYTHONPATH", str(pytester.path))
    options = ["--kc-backend=docker", f"--kc-zookeeper-image={in_containers}", "--kc-require=docker"]
    pytester.runpytest_subprocess(*options, "--kc-plugin=my_rule").assert_outcomes(passed=1)
