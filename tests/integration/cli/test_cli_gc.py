"""`kcontroller gc` removes the resources of dead sessions and keeps those of running ones."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.environment import leftovers as _leftovers
from pytest_kcontroller.cli.environment.leftovers import Item
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.containers import HOST_LABEL, SESSION_LABEL, engine, host
from pytest_kcontroller.infra.docker.leftovers import (
    leftover_containers,
    leftover_volumes,
    remove_container,
    remove_network,
    remove_volume,
)
from pytest_kcontroller.infra.proxy.shared import prefix
from pytest_kcontroller.infra.supervision.directories import temporary_name
from pytest_kcontroller.infra.supervision.processes import VARIABLE, leftovers, session_id, session_of
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller
from tests.tools.toxiproxy_servers import embedded

PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
SLEEP = [sys.executable, "-c", "import time; print('up', flush=True); time.sleep(600)"]


@pytest.fixture(autouse=True)
def unset_unreachable_engine(monkeypatch: pytest.MonkeyPatch) -> None:
    """gc exits with status 6 if the environment names a Docker engine that is unreachable."""
    try:
        with engine():
            pass
    except EnvironmentFailure:
        monkeypatch.delenv("DOCKER_HOST", raising=False)
        monkeypatch.delenv("DOCKER_CONTEXT", raising=False)


def test_skips_directory_removed_during_the_scan(tmp_path: Path) -> None:
    (tmp_path / "here").mkdir()
    (tmp_path / "gone").mkdir()
    entries = list(os.scandir(tmp_path))
    (tmp_path / "gone").rmdir()
    assert [entry.name for entry in entries if _leftovers._is_own_directory(entry)] == ["here"]


def gc(temporary: Path, *arguments: str, session: str) -> subprocess.CompletedProcess[str]:
    """Runs gc for one session only, because other tests run on this machine too."""
    env = {**os.environ, "TMPDIR": str(temporary)}
    done = run_kcontroller("gc", "--session", session, *arguments, timeout=scaled(60), env=env)
    done.stdout = without_engine(done.stdout)
    return done


def without_engine(output: str) -> str:
    """Removes the lines that gc prints on a machine without a Docker engine."""
    return re.sub(r"^not checked: (containers|networks|volumes): .*\n", "", output, flags=re.MULTILINE)


@pytest.fixture
def dead() -> str:
    """The id of a session whose owner has exited."""
    command = [
        sys.executable,
        "-c",
        "from pytest_kcontroller.infra.supervision.processes import session_id; print(session_id())",
    ]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def start(session: str) -> subprocess.Popen[str]:
    process = subprocess.Popen(SLEEP, env={**os.environ, VARIABLE: session}, stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None
    assert process.stdout.readline() == "up\n", "its environment and command line are now visible"
    return process


@pytest.fixture
def left(dead: str, tmp_path: Path) -> Iterator[tuple[subprocess.Popen[str], Path]]:
    directory = tmp_path / f"kcontroller-{dead}-0123abcd"
    (directory / "zookeeper").mkdir(parents=True)
    (directory / "zookeeper" / "log.1").write_bytes(b"x")
    with start(dead) as process:
        yield process, directory
        process.kill()


def test_lists_and_removes_leftovers_of_a_dead_session(
    left: tuple[subprocess.Popen[str], Path], dead: str, tmp_path: Path
) -> None:
    process, directory = left
    listed = gc(tmp_path, "--dry-run", session=dead)
    assert listed.returncode == 0, listed.stderr
    assert f"found    process {process.pid} " in listed.stdout
    assert f"found    directory {directory} " in listed.stdout
    assert listed.stdout.endswith("2 leftovers; kcontroller gc removes them\n")
    assert process.poll() is None
    assert directory.exists()

    done = gc(tmp_path, session=dead)
    assert done.returncode == 0, done.stderr
    assert f"removed  process {process.pid} " in done.stdout
    assert done.stdout.endswith("2 leftovers, 2 removed\n")
    assert process.wait(timeout=scaled(10)) == -signal.SIGKILL
    assert not directory.exists()

    again = gc(tmp_path, session=dead)
    assert (again.returncode, again.stdout) == (0, "0 leftovers\n")


@pytest.mark.slow
def test_removes_the_directory_of_a_killed_node(tmp_path: Path) -> None:
    """The process that would have removed the directory is killed too."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        place = f"127.0.0.1:{silent.getsockname()[1]}"
        command = [*PROGRAM, "node", "--id", "0", "--port", "0", "--zookeeper", place]
        with subprocess.Popen(command, env={**os.environ, "TMPDIR": str(tmp_path)}) as node:
            silent.settimeout(scaled(60))
            silent.accept()[0].close()  # the node is running and has created its directory
            session = session_of(node.pid)
            guards = [left.pid for left in leftovers() if left.session == session]
            (directory,) = tmp_path.iterdir()
            for pid in guards:
                os.kill(pid, signal.SIGKILL)
            node.kill()
    assert guards
    assert directory.is_dir()
    assert f"removed  directory {directory} " in gc(tmp_path, session=session).stdout
    assert not directory.exists()


def test_json_lists_each_leftover(left: tuple[subprocess.Popen[str], Path], dead: str, tmp_path: Path) -> None:
    process, directory = left
    output = json.loads(gc(tmp_path, "--json", session=dead).stdout)
    assert output["not_looked_at"].keys() <= {"containers", "networks", "volumes"}
    removed = {(item["kind"], item["name"]): item["removed"] for item in output["leftovers"]}
    assert removed == {("process", str(process.pid)): True, ("directory", str(directory)): True}


@pytest.mark.slow
def test_keeps_resources_of_a_running_session(tmp_path: Path) -> None:
    directory = tmp_path / temporary_name()
    directory.mkdir()
    with start(session_id()) as process:
        done = gc(tmp_path, session=session_id())
        assert done.returncode == 0
        assert f"kept     process {process.pid} " in done.stdout
        assert f"kept     directory {directory} (its owner is running: pid {os.getpid()})" in done.stdout
        assert done.stdout.endswith("\n0 leftovers\n")
        assert process.poll() is None
        process.kill()
    assert directory.exists()


@pytest.mark.parametrize("name", ["kcontroller-notes", "kcontroller-1-2-0123abcd.txt", "other-1-2-0123abcd"])
def test_ignores_similar_directory_names(name: str, tmp_path: Path) -> None:
    (tmp_path / name).mkdir()
    assert gc(tmp_path, session="1-2").stdout == "0 leftovers\n"
    assert (tmp_path / name).exists()


def test_ignores_malformed_session_variable() -> None:
    with start("not-ours") as process:
        assert process.pid not in [left.pid for left in leftovers()]
        process.kill()


def test_does_not_follow_symlinks(dead: str, tmp_path: Path) -> None:
    (tmp_path / "precious").mkdir()
    (tmp_path / f"kcontroller-{dead}-0123abcd").symlink_to(tmp_path / "precious")
    assert gc(tmp_path, session=dead).stdout == "0 leftovers\n"
    assert (tmp_path / "precious").exists()


def test_does_not_kill_its_parent_shell(dead: str, tmp_path: Path) -> None:
    """The shell belongs to the dead session, and so does gc itself."""
    script = " ".join(map(_quoted, [*PROGRAM, "gc", "--session", dead])) + "; echo still here"
    done = subprocess.run(
        ["sh", "-c", script],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, VARIABLE: dead, "TMPDIR": str(tmp_path)},
    )
    assert without_engine(done.stdout) == "0 leftovers\nstill here\n"


def test_keeps_process_in_another_pid_namespace(dead: str, tmp_path: Path) -> None:
    """The pid in its session id means nothing in this namespace."""
    mark = uuid.uuid4().hex
    command = ["unshare", "--pid", "--fork", "--kill-child", *SLEEP, mark]
    with subprocess.Popen(
        command, env={**os.environ, VARIABLE: dead}, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert process.stdout is not None
        if process.stdout.readline() != "up\n":
            pytest.skip(f"no pid namespace can be made here: {process.communicate()[1].strip()}")
        output = json.loads(gc(tmp_path, "--dry-run", "--json", session=dead).stdout)["leftovers"]
        inside = [item for item in output if mark in item["detail"] and "unshare" not in item["detail"]]
        process.kill()
    assert [item["why_not"] for item in inside] == ["it runs in another pid namespace"]


def test_removes_docker_objects_of_dead_sessions_only(zookeeper_image: str, dead: str, tmp_path: Path) -> None:
    with engine() as client:
        containers, networks, volumes = [], [], []
        for session in (dead, session_id()):
            labels = {SESSION_LABEL: session, HOST_LABEL: host()}
            containers.append(client.containers.create(zookeeper_image, labels=labels))
            networks.append(client.networks.create(f"kcontroller-{session}-test", labels=labels))
            volumes.append(client.volumes.create(f"kcontroller-{session}-test", labels=labels))
        try:
            done = gc(tmp_path, session=dead)
            assert done.returncode == 0, done.stderr
            assert f"removed  container {containers[0].name} " in done.stdout
            assert f"removed  network {networks[0].name} " in done.stdout
            assert f"removed  volume {volumes[0].name} " in done.stdout
            kept = gc(tmp_path, session=session_id()).stdout
            assert f"kept     container {containers[1].name} " in kept
            assert f"kept     network {networks[1].name} " in kept
            assert f"kept     volume {volumes[1].name} " in kept
            assert [left.id for left in leftover_containers() if left.session in (dead, session_id())] == [
                containers[1].id
            ]
            assert [left.id for left in leftover_volumes() if left.session in (dead, session_id())] == [volumes[1].id]
        finally:
            for container in containers:
                remove_container(container.id)
            for network in networks:
                remove_network(network.id)
            for volume in volumes:
                remove_volume(volume.id)


LINKS = """
import asyncio, pathlib, sys
from pytest_kcontroller.cluster.network.links import Links
from pytest_kcontroller.infra.supervision.processes import session_id
from pytest_kcontroller.model.cluster import Address

async def main():
    links = await Links.start(dict.fromkeys((0, 1), (Address("127.0.0.1", 1),)), log=pathlib.Path(sys.argv[1]), seed=0)
    await links.cut("0", "1", "control")
    print(session_id(), flush=True)
    await asyncio.Event().wait()

asyncio.run(main())
"""


@pytest.mark.slow
def test_removes_only_dead_proxies_from_a_configured_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with embedded() as server:
        url = f"http://{server.host}:{server.port}"
        monkeypatch.setenv("KCONTROLLER_TOXIPROXY_URL", url)
        command = [sys.executable, "-c", LINKS, str(tmp_path / "log")]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as run:
            assert run.stdout is not None
            dead = run.stdout.readline().strip()
            run.kill()
        dead_proxies = set(server.call("GET", "/proxies").json())
        assert len(dead_proxies) == 8, "two links to ZooKeeper, four between nodes, two of clients"
        foreign = {
            prefix(0) + "0-1-control",  # this process, which is running
            f"kcontroller-{dead}-00000000-0-0-1-control",  # another machine
            f"kcontroller-{dead}-notes",
            f"my-kcontroller-{dead}",
        }
        for name in foreign:
            proxy = {"name": name, "listen": "127.0.0.1:0", "upstream": "127.0.0.1:1"}
            assert server.call("POST", "/proxies", proxy).status_code == 201

        listed = gc(tmp_path, "--dry-run", session=dead)
        assert listed.stdout.endswith("8 leftovers; kcontroller gc removes them\n"), listed.stdout
        assert f"found    proxy {min(dead_proxies)}  on {url}, " in listed.stdout
        assert "00000000-0-0-1-control  " in listed.stdout
        assert set(server.call("GET", "/proxies").json()) == dead_proxies | foreign

        done = gc(tmp_path, session=dead)
        assert (done.returncode, done.stdout.splitlines()[-1]) == (0, "8 leftovers, 8 removed")
        assert set(server.call("GET", "/proxies").json()) == foreign
        assert "(its owner is running, on this machine or another)" in gc(tmp_path, session=session_id()).stdout


def test_reports_unreachable_toxiproxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.socket() as unused_port:
        unused_port.bind(("127.0.0.1", 0))
        monkeypatch.setenv("KCONTROLLER_TOXIPROXY_URL", f"http://127.0.0.1:{unused_port.getsockname()[1]}")
        done = gc(tmp_path, session="1-2")
    assert done.returncode == 6
    assert "not checked: proxies: no response from toxiproxy: " in done.stdout


def test_reports_failed_removal_and_failed_search(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "file").touch()
    item = Item(
        kind="directory",
        name="it",
        session="1-2",
        detail="",
        kept="",
        remove=lambda: _leftovers._remove(tmp_path / "file"),
    )

    def unreachable() -> Any:
        raise EnvironmentFailure("there is no engine")

    monkeypatch.setattr(_leftovers, "KINDS", {"directories": lambda: [item], "containers": unreachable})
    assert main(["gc"]) == 6
    output = capsys.readouterr().out
    assert "FAILED   directory it: could not be removed: " in output
    assert "not checked: containers: there is no engine" in output
    assert output.endswith("1 leftover, 0 removed\n")


def _quoted(word: str) -> str:
    return "'" + word.replace("'", "'\\''") + "'"
