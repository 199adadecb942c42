"""ZooKeeper in a container: failures are explained, and nothing outlives its owner."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.errors import EnvironmentFailure, StartError
from pytest_kcontroller.infra.docker.container_supervisor import created
from pytest_kcontroller.infra.docker.containers import (
    HOST_LABEL,
    SESSION_LABEL,
    Container,
    ContainerSpec,
    engine,
    host,
)
from pytest_kcontroller.infra.docker.leftovers import leftover_containers, remove_container
from pytest_kcontroller.infra.docker.network import Network
from pytest_kcontroller.infra.docker.supervised_container import SupervisedContainer
from pytest_kcontroller.infra.supervision.processes import VARIABLE, session_id
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.infra.zookeeper.container import ContainerZooKeeper
from pytest_kcontroller.runtime.timeouts import within
from tests.tools.images import NO_IMAGE
from tests.tools.waiting import wait_until, wait_until_async

OWNER = """
import asyncio, sys
from pathlib import Path
from pytest_kcontroller.infra.zookeeper.container import ContainerZooKeeper

async def main():
    directory = Path(sys.argv[2])
    kept = directory / "kept"
    server = await ContainerZooKeeper.start(sys.argv[1], directory / "work", log=directory / "log", txn_log=kept)
    print(server.name, flush=True)
    await asyncio.sleep(600)

asyncio.run(main())
"""


def names(**filters: Any) -> list[str]:
    with engine() as client:
        return [container["Names"][0].lstrip("/") for container in client.api.containers(all=True, **filters)]


def own_containers() -> list[str]:
    return names(filters={"label": f"{SESSION_LABEL}={session_id()}"})


def test_container_is_labelled_and_removed_on_stop(zookeeper_image: str, tmp_path: Path) -> None:
    async def run() -> None:
        server = await ContainerZooKeeper.start(zookeeper_image, tmp_path / "zk", log=tmp_path / "log")
        try:
            (name,) = own_containers()
            with engine() as client:
                labels = client.containers.get(name).labels
            assert labels[SESSION_LABEL] == session_id()
            assert labels[HOST_LABEL] == host()
            (leftover,) = [found for found in leftover_containers() if found.name == name]
            assert leftover.owner_alive
        finally:
            await server.stop()

    asyncio.run(run())
    assert own_containers() == []
    assert "PrepRequestProcessor" in (tmp_path / "log").read_text()


@pytest.mark.exhaustive
def test_immediate_exit_is_a_start_error_with_the_log(zookeeper_image: str, tmp_path: Path) -> None:
    (tmp_path / "zk" / "data" / "version-2").mkdir(parents=True)
    (tmp_path / "zk" / "data" / "version-2" / "log.1").write_text("not a transaction log")

    async def run() -> None:
        await ContainerZooKeeper.start(zookeeper_image, tmp_path / "zk", log=tmp_path / "log")

    with pytest.raises(StartError, match=r"the container exited with status [1-9]") as caught:
        asyncio.run(run())
    assert "docker run --rm" in caught.value.command
    assert "No snapshot found" in str(caught.value)
    assert own_containers() == []


@pytest.mark.usefixtures("zookeeper_image")
def test_unavailable_image_is_a_start_error(tmp_path: Path) -> None:
    async def run() -> None:
        await ContainerZooKeeper.start(NO_IMAGE, tmp_path / "zk", log=tmp_path / "log")

    with pytest.raises(
        StartError, match=f"the image {NO_IMAGE} is not available locally and cannot be pulled"
    ) as caught:
        asyncio.run(run())
    assert "--kc-zookeeper-image" in str(caught.value)
    assert own_containers() == []


@pytest.mark.slow
def test_missing_engine_is_a_clear_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("docker")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")
    with pytest.raises(EnvironmentFailure, match="cannot connect to the Docker engine"), engine():
        pass

    log = tmp_path / "log"
    starts: list[Callable[[], Awaitable[object]]] = [
        lambda: ContainerZooKeeper.start("any", tmp_path / "zk", log=log),
        lambda: SupervisedContainer.start("it", ContainerSpec(name="n", image="any"), log=log),
        lambda: Network.start(log=log),
    ]
    for start in starts:

        async def run(start: Callable[[], Awaitable[object]] = start) -> None:
            await start()

        with pytest.raises(StartError, match="cannot connect to the Docker engine") as caught:
            asyncio.run(run())
        assert caught.value.seconds > 0


@pytest.mark.exhaustive
def test_a_start_that_is_cancelled_leaves_nothing(zookeeper_image: str, tmp_path: Path) -> None:
    async def run() -> None:
        starting = asyncio.ensure_future(
            ContainerZooKeeper.start(zookeeper_image, tmp_path / "zk", log=tmp_path / "log")
        )
        await wait_until_async(lambda: own_containers() or starting.done())
        starting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await starting

    asyncio.run(run())
    assert own_containers() == []


@pytest.mark.exhaustive
@pytest.mark.usefixtures("many_open_files")
def test_container_that_exits_is_noticed_and_removed(zookeeper_image: str, tmp_path: Path) -> None:
    async def run() -> None:
        server = await ContainerZooKeeper.start(zookeeper_image, tmp_path / "zk", log=tmp_path / "log")
        try:
            with engine() as client:
                client.containers.get(server.name).kill()
            async with within(scaled(30)):
                assert "137" in await server.wait_ended()
        finally:
            await server.stop()

    asyncio.run(run())
    assert own_containers() == []


@pytest.fixture
def owner(zookeeper_image: str, tmp_path: Path) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """A process that has a container, and the container's name."""
    command = [sys.executable, "-c", OWNER, zookeeper_image, str(tmp_path)]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None
    name = process.stdout.readline().strip()
    try:
        yield process, name
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


def test_sigkill_of_the_owner_leaves_only_the_transaction_log(
    owner: tuple[subprocess.Popen[str], str], tmp_path: Path
) -> None:
    process, name = owner
    assert name in names()
    process.kill()
    process.wait()
    wait_until(lambda: name not in names(), "the container is gone")
    wait_until(lambda: not (tmp_path / "work").exists(), "its directory is gone")
    assert (tmp_path / "kept" / "version-2").is_dir()


@pytest.mark.exhaustive
def test_container_of_a_killed_supervisor_is_found_and_removed(owner: tuple[subprocess.Popen[str], str]) -> None:
    process, name = owner
    (guard,) = subprocess.run(
        ["pgrep", "-P", str(process.pid), "-f", "container_supervisor"], capture_output=True, text=True, check=True
    ).stdout.split()
    os.kill(int(guard), signal.SIGKILL)
    process.kill()
    process.wait()
    (leftover,) = [found for found in leftover_containers() if found.name == name]
    assert not leftover.owner_alive
    remove_container(name)
    assert name not in names()
    remove_container(name)


def test_a_container_of_another_host_is_left_alone(zookeeper_image: str) -> None:
    """Its session id is meaningless on this host, so its owner may be alive."""
    labels = {SESSION_LABEL: "1-1", HOST_LABEL: "another"}
    with engine() as client:
        container = client.containers.create(zookeeper_image, labels=labels)
        try:
            (found,) = [leftover for leftover in leftover_containers() if leftover.name == container.name]
            assert found.owner_alive
        finally:
            container.remove(v=True)


def test_shell_command() -> None:
    spec = ContainerSpec(name="n", image="zookeeper:3.9", port=2181, environment={"A": "b c"})
    assert spec.shell_command == "docker run --rm --publish 127.0.0.1::2181 --env 'A=b c' zookeeper:3.9"


@pytest.mark.usefixtures("zookeeper_image")
def test_a_process_that_cannot_run_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "executable", str(tmp_path / "none"))

    async def run() -> None:
        await Container.start(ContainerSpec(name="n", image="i", port=1), log=tmp_path / "log")

    with pytest.raises(EnvironmentFailure, match="could not be started"):
        asyncio.run(run())


@pytest.mark.exhaustive
def test_engine_does_not_recreate_a_removed_bind_mount(
    zookeeper_image: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This happens if the owner is killed between creating a container and starting it."""
    from docker.errors import APIError

    monkeypatch.setenv(VARIABLE, session_id())  # as in a container's supervisor
    (shared := tmp_path / "shared").mkdir()
    name, volumes = f"kcontroller-shares-{session_id()}", {str(shared): "/data"}
    with (
        engine() as client,
        created(client, ContainerSpec(name=name, image=zookeeper_image, volumes=volumes)) as container,
    ):
        shared.rmdir()
        with pytest.raises(APIError):
            container.start()
    assert not shared.exists()


@pytest.mark.parametrize(("reported", "status"), [(3, 3), (128, 128), (137, -9), (143, -15), (147, 147), (255, 255)])
def test_only_a_fatal_signal_gives_a_negative_status(reported: int, status: int) -> None:
    container = object.__new__(Container)
    container.returncode = reported
    assert SupervisedContainer(container).returncode == status
