"""Containers in users' environments: without root, on a shared network, and with an engine in another pid namespace."""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.infra.docker.containers import engine, engine_url
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change user or create namespaces")

UID = 43210
AS_USER = Path(__file__).parents[2] / "tools" / "as_user.py"
KCONTROLLER = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
OWN_PIDS = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]

CAMPAIGN = """
[campaign]
name = "failover"
duration_s = 2
seeds = "1..1"

[cluster]
nodes = 3

[[topics]]
name = "orders"
partitions = 3
replication_factor = 3

[[faults]]
kind = "kill"
target = "controller"
at_s = 0
duration_s = 1
"""

PAUSE_AND_KILL = """
import asyncio, sys
from pathlib import Path
from pytest_kcontroller.infra.zookeeper.ensemble import Ensemble

async def main(image, directory):
    ensemble = await Ensemble.start(1, image, directory / "data", logs=directory)
    server = ensemble.server(1)
    try:
        first = server.name
        await ensemble.pause(1)
        print(server.process_state())
        await ensemble.heal()
        print(server.process_state(), server.name == first)
        await ensemble.kill(1)
        print(server.process_state())
    finally:
        await ensemble.stop()

asyncio.run(main(sys.argv[1], Path(sys.argv[2])))
"""


def run(command, directory, **environment):
    environment = {**os.environ, **environment}
    return subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, timeout=scaled(180))


def campaign(directory, image):
    (directory / "failover.toml").write_text(CAMPAIGN)
    options = ["--backend", "docker", "--zookeeper", "container", "--zookeeper-image", image, "--out", "runs"]
    return [*KCONTROLLER, "campaign", "run", "failover.toml", *options]


@pytest.fixture
def home():
    """The ordinary user's home and temporary directory. Only root can enter `tmp_path`."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        shutil.chown(name, UID, UID)
        yield Path(name)


def run_as_user(command, home):
    """The user is in the group of the engine's socket, as a member of the group `docker` is."""
    url = engine_url()
    group = Path(url.removeprefix("unix://")).stat().st_gid
    command = [sys.executable, AS_USER, str(UID), str(group), *command]
    return run(command, home, HOME=str(home), TMPDIR=str(home), DOCKER_HOST=url, KCONTROLLER_CACHE="")


@pytest.mark.exhaustive
@needs_root
def test_an_ordinary_user_runs_a_campaign_in_containers(in_containers, home):
    done = run_as_user(campaign(home, in_containers), home)
    assert done.returncode == 0, done.stdout + done.stderr
    (verdicts,) = home.rglob("verdicts.json")
    assert json.loads(verdicts.read_text())["overall"] == "held"
    assert (verdicts.parent / "zookeeper" / "log.1").exists()
    assert {path.lstat().st_uid for path in (home / "runs").rglob("*")} == {UID}
    assert sorted(path.name for path in home.iterdir()) == ["failover.toml", "runs"]


@pytest.mark.exhaustive
@needs_root
def test_an_ordinary_user_can_remove_the_files_of_a_killed_server(zookeeper_image, home):
    done = run_as_user([sys.executable, "-c", PAUSE_AND_KILL, zookeeper_image, str(home)], home)
    assert done.returncode == 0, done.stderr
    assert {path.stat().st_uid for path in home.rglob("snapshot.*")} == {1000}
    removed = run_as_user(["rm", "-r", "data"], home)
    assert removed.returncode == 0, removed.stderr


def test_an_ensemble_listens_on_loopback_only(zookeeper_image, tmp_path):
    if os.geteuid() not in (0, 1000):
        pytest.skip("only root and the image's user can list the servers' sockets")

    async def listening():
        ensemble = await Ensemble.start(3, zookeeper_image, tmp_path / "data", logs=tmp_path)
        try:
            with engine() as client:
                pids = [client.containers.get(one.name).attrs["State"]["Pid"] for one in ensemble.servers.values()]
            sockets = [found for pid in pids for found in psutil.Process(pid).net_connections()]
            return ensemble.addresses, [found.laddr for found in sockets if found.status == psutil.CONN_LISTEN]
        finally:
            await ensemble.stop()

    clients, addresses = asyncio.run(listening())
    assert {address.port for address in addresses} > {client.port for client in clients}
    assert {address.ip.removeprefix("::ffff:") for address in addresses} == {"127.0.0.1"}


@pytest.mark.exhaustive
@needs_root
def test_zookeeper_faults_work_from_another_pid_namespace(zookeeper_image, tmp_path):
    done = run([*OWN_PIDS, sys.executable, "-c", PAUSE_AND_KILL, zookeeper_image, str(tmp_path)], tmp_path)
    assert done.stdout.splitlines() == ["T", "S True", "None"], done.stderr


@pytest.mark.exhaustive
@needs_root
def test_docker_backend_rejects_another_pid_namespace(in_containers, tmp_path):
    done = run([*OWN_PIDS, *campaign(tmp_path, in_containers)], tmp_path)
    assert done.returncode == 6, done.stdout + done.stderr
    assert "cannot see the processes of its containers" in done.stdout + done.stderr
    assert not list(tmp_path.rglob("node-*.log"))


@pytest.mark.exhaustive
@needs_root
@pytest.mark.parametrize(
    ("namespace", "prepare", "cause"),
    [
        exhaustive("--net", "ip link set lo up", "the Docker engine has its own network"),
        ("--mount", 'mount -t tmpfs tmpfs "$PWD"', "the Docker engine cannot see"),
    ],
    ids=["network", "files"],
)
def test_the_error_names_what_the_engine_does_not_share(zookeeper_image, tmp_path, namespace, prepare, cause):
    if shutil.which("ip") is None:
        pytest.skip("iproute2 is not installed")
    isolated = [*OWN_PIDS, namespace, "sh", "-c", f'{prepare} && exec "$@"', "sh"]
    done = run([*isolated, sys.executable, "-c", PAUSE_AND_KILL, zookeeper_image, str(tmp_path)], tmp_path)
    assert cause in done.stderr
    assert "-> use the process backend" in done.stderr
