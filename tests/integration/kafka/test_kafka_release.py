"""Error handling and cleanup of the `kafka_release` fixture."""

import asyncio
import os
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest
from confluent_kafka import Producer

from pytest_kcontroller import KafkaReleases, TestZooKeeper
from pytest_kcontroller.errors import EnvironmentFailure, StartError
from pytest_kcontroller.infra.kafka import broker
from pytest_kcontroller.infra.timing import VARIABLE, scaled

pytestmark = pytest.mark.kcontroller(backends=["process"])

RELEASE = "3.9.1"


@pytest.mark.exhaustive
def test_errors_quote_kafkas_output(kafka_release: KafkaReleases, zookeeper: TestZooKeeper) -> None:
    release = kafka_release(RELEASE)
    with pytest.raises(EnvironmentFailure, match=r"(?s)kafka-topics of Kafka 3.9.1 exited with status 1; .*nonsense"):
        release.tool("kafka-topics", "--nonsense")
    with pytest.raises(
        StartError, match=r"(?s)Kafka 3.9.1, broker 2 did not start: it exited.*last lines.*Not a number"
    ):
        release.start_broker(zookeeper, id=2, config={"log.retention.ms": "never"})


@pytest.mark.exhaustive
def test_restarted_broker_keeps_its_address(kafka_release: KafkaReleases, zookeeper: TestZooKeeper) -> None:
    single = kafka_release(RELEASE).start_broker(zookeeper, config={"zookeeper.session.timeout.ms": 3000})
    address = single.bootstrap_server
    single.kill()
    with socket.socket() as other, pytest.raises(OSError, match="in use"):
        other.bind(("127.0.0.1", int(address.rpartition(":")[2])))
    single.start()
    assert single.bootstrap_server == address
    Producer({"bootstrap.servers": address, "transactional.id": "alone", "log_level": 0}).init_transactions(scaled(60))


@pytest.mark.exhaustive
def test_broker_start_fails_without_zookeeper(kafka_release: KafkaReleases, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(broker, "START_S", 0.5)
    with pytest.raises(EnvironmentFailure, match=r"127\.0\.0\.1:1: Kafka 3.9.1, broker 0 cannot start: .* no session"):
        kafka_release(RELEASE).start_broker("127.0.0.1:1")


def test_zookeeper_query_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(broker, "REQUEST_TIMEOUT_S", 0.01)

    async def query() -> object:
        return await broker._response_or_none(asyncio.get_running_loop().create_future())

    assert asyncio.run(query()) is None


@pytest.mark.exhaustive
def test_the_second_broker_maps_the_classes_of_the_first(
    kafka_release: KafkaReleases, zookeeper: TestZooKeeper, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    release = kafka_release(RELEASE)
    monkeypatch.setenv("KCONTROLLER_CACHE", str(tmp_path / "cache"))
    release.start_broker(zookeeper, id=1).stop()
    pid = release.start_broker(zookeeper, id=2).pid
    (kept,) = (tmp_path / "cache" / "classes").glob("kafka-server-*.jsa")
    assert pid is not None
    assert str(kept) in [mapped.path for mapped in psutil.Process(pid).memory_maps()]


KILLED = """
import os
import signal

def test_it(kafka_release, zookeeper):
    kafka_release("3.9.1").start_broker(zookeeper, id=1)
    os.kill(os.getpid(), signal.SIGKILL)
"""
NEEDS_RELEASE = """
def test_it(kafka_release):
    assert kafka_release("3.9.1").classpath
"""


def run(directory: Path, test: str, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    (directory / "test_it.py").write_text(test)
    excluded = [name for name in os.environ if name.startswith(("PYTEST_", "KC_")) and name != VARIABLE]
    outside = {name: value for name, value in os.environ.items() if name not in excluded}
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-c",
        os.devnull,
        "-p",
        "no:cacheprovider",
        "-ra",
        "test_it.py",
        *arguments,
    ]
    return subprocess.run(
        command, cwd=directory, env=outside | environment, capture_output=True, text=True, timeout=scaled(120)
    )


WORKS = """
def test_it(kafka_release, zookeeper):
    release = kafka_release("3.9.1")
    broker = release.start_broker(zookeeper, id=1)
    release.tool("kafka-topics", "--bootstrap-server", broker.bootstrap_server, "--create", "--topic", "t")
    assert list(broker.log.with_suffix("").glob("**/t-0"))
"""


@pytest.mark.exhaustive
def test_works_in_a_directory_with_special_characters(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release(RELEASE)
    directory = tmp_path / "größe \\u0041 50%20"
    directory.mkdir()
    ran = run(directory, WORKS, f"--basetemp={directory / 'base'}", LC_ALL="C")
    assert ran.returncode == 0, ran.stdout


@pytest.mark.slow
def test_a_killed_pytest_leaves_no_broker(kafka_release: KafkaReleases, tmp_path: Path) -> None:
    kafka_release(RELEASE)  # skips the test if the release is unavailable
    ran = run(tmp_path, KILLED)
    assert ran.returncode == -9
    own = str(tmp_path)
    remaining = [process for process in psutil.process_iter() if own in _command(process)]
    psutil.wait_procs(remaining, timeout=scaled(20))
    assert not [process for process in remaining if process.is_running()]


def _command(process: psutil.Process) -> str:
    try:
        return " ".join([*process.cmdline(), process.cwd()])
    except psutil.Error:
        return ""


@pytest.mark.slow
def test_unavailable_release_skips_or_fails_the_test(tmp_path: Path) -> None:
    nowhere = {"KCONTROLLER_KAFKA_JARS": str(tmp_path / "nothing")}
    ran = run(tmp_path, NEEDS_RELEASE, "--kc-backend=process", "--kc-require=none", **nowhere)
    assert (ran.returncode, "1 skipped" in ran.stdout) == (0, True), ran.stdout
    assert "Kafka 3.9.1 is not in this directory; available releases: none" in ran.stdout
    ran = run(tmp_path, NEEDS_RELEASE, **nowhere)
    assert (ran.returncode, "1 failed" in ran.stdout) == (1, True), ran.stdout
    assert "--kc-require=java,toxiproxy,docker" in ran.stdout
