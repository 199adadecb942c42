"""A cancelled `kcontroller runner` returns its command's results, and a killed one leaves nothing in the engine."""

import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.docker.leftovers import leftover_containers, leftover_networks, leftover_volumes
from pytest_kcontroller.infra.supervision.processes import session_of
from tests.tools.engines import on_engine
from tests.tools.runner_base import runner_base
from tests.tools.waiting import wait_until

pytestmark = [pytest.mark.usefixtures("in_containers"), pytest.mark.simulated]

EXTRAS = "docker,toxiproxy"
OUTLIVES_ITS_SHELL = """
import pathlib, signal, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
print("waiting", flush=True)
signal.sigwait([signal.SIGINT])
time.sleep(0.5)
pathlib.Path("result.txt").write_text("kept")
"""
CANCELS = """
import subprocess, sys
runner = subprocess.Popen(sys.argv[1:], stdout=subprocess.PIPE)
assert runner.stdout.readline() == b"waiting\\n"
runner.terminate()
assert runner.wait() == 130
"""
USES_A_CLUSTER = """
import signal
from pytest_kcontroller.infra.supervision.processes import session_id

def test_waits(kcluster):
    print("\\nsession", session_id())
    signal.pause()
"""


def runner_command(*words):
    program = Path(sys.executable).with_name("kcontroller")
    return [program, "runner", "--base", runner_base(EXTRAS), "--extras", EXTRAS, *words]


def cancelled_script(project, *options):
    (project / "work.py").write_text(OUTLIVES_ITS_SHELL)
    (project / "job.sh").write_text("python3 work.py\ntouch next.txt\n")
    return [sys.executable, "-c", CANCELS, *runner_command(*options, "--", "sh", "job.sh")]


def objects_of(*sessions):
    found = leftover_containers() + leftover_networks() + leftover_volumes()
    return [leftover for leftover in found if leftover.session in sessions]


@pytest.mark.exhaustive
@pytest.mark.parametrize("options", ["--docker", pytest.param("", marks=pytest.mark.exhaustive)])
def test_a_cancel_reaches_the_command_of_a_script(tmp_path, options):
    subprocess.run(cancelled_script(tmp_path, *options.split()), cwd=tmp_path, check=True)
    assert [path.name for path in tmp_path.glob("*.txt")] == ["result.txt"]


@pytest.mark.exhaustive
def test_a_cancel_reaches_the_command_of_a_script_on_podman(tmp_path):
    done = on_engine("podman", cancelled_script(tmp_path), images=[runner_base(EXTRAS)], cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert [path.name for path in tmp_path.glob("*.txt")] == ["result.txt"]


@pytest.mark.parametrize(("options", "count"), [("--docker", 2), pytest.param("", 1, marks=pytest.mark.exhaustive)])
def test_a_killed_runner_leaves_no_container_or_volume(tmp_path, options, count):
    command = runner_command(*options.split(), "--", "sh", "-c", "echo waiting; exec sleep 600")
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as runner:
        assert "waiting\n" in runner.stdout
        session = session_of(runner.pid)
        before = objects_of(session)
        runner.kill()
    assert len(before) == count
    wait_until(lambda: not objects_of(session))


@pytest.mark.exhaustive
def test_a_killed_runner_leaves_nothing_of_the_docker_backend(tmp_path, zookeeper_image):
    (tmp_path / "test_waits.py").write_text(USES_A_CLUSTER)
    options = ["--kc-backend=docker", f"--kc-zookeeper-image={zookeeper_image}"]
    command = runner_command("--docker", "--", "pytest", "-s", *options)
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as runner:
        outer = session_of(runner.pid)
        inner = next(line.split()[1] for line in runner.stdout if line.startswith("session "))
        before = objects_of(inner)
        runner.kill()
    assert before
    wait_until(lambda: not objects_of(outer, inner))
