"""`kcontroller runner` runs the project of Getting started on real engines."""

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.docker.containers import engine
from pytest_kcontroller.infra.docker.leftovers import leftover_containers, leftover_volumes
from tests.docs.pages import ROOT, blocks
from tests.tools.engines import on_engine, require_shape
from tests.tools.runner_base import runner_base

pytestmark = [pytest.mark.usefixtures("in_containers"), pytest.mark.simulated]

KCONTROLLER = str(Path(sys.executable).with_name("kcontroller"))
LIGHT = "docker,toxiproxy"
WAITING = """
import pathlib, signal
try:
    print("waiting", flush=True)
    signal.pause()
finally:
    pathlib.Path("partial.txt").write_text("kept")
"""


@pytest.fixture
def project(tmp_path):
    root = tmp_path / "my $project"
    root.mkdir()
    for block in blocks(ROOT / "docs/1-manual/4-getting-started.md"):
        if block.title:
            (root / block.title).write_text(block.text)
    return root


def run_script(shape, project, script, extras=LIGHT):
    require_shape(shape)
    base = runner_base(extras)
    start = f'runner() {{ "$0" runner --base {base} --extras {extras} "$@"; }}\n'
    command = ["bash", "-ec", start + script, KCONTROLLER]
    done = on_engine(shape, command, images=[base], cwd=project, env={"KC_COMMIT": "abc123"})
    assert done.returncode == 0, done.stdout + done.stderr
    assert {path.stat().st_uid for path in project.rglob("*")} == {project.stat().st_uid}
    return done


def start_runner(project, *words, base=None):
    command = [KCONTROLLER, "runner", "--base", base or runner_base(LIGHT), "--extras", LIGHT, *words]
    return subprocess.Popen(command, cwd=project, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def finish(runner, status):
    output = runner.stdout.read()
    assert runner.wait() == status, output
    sessions = [leftover.session for leftover in leftover_containers() + leftover_volumes()]
    assert not any(session.startswith(f"{runner.pid}-") for session in sessions)
    return output


@pytest.mark.exhaustive
def test_a_changed_plugin_runs_in_the_same_image_and_its_failure_comes_back(project):
    script = """
        git init -q; touch .env; echo .env > .gitignore
        runner -- sh -c 'cat /proc/self/status; kcontroller campaign run demote.toml --backend sim --seeds 1'
        sed -i 's/return broker in/return broker not in/' demote.py
        echo second call >&2
        runner -- pytest --kc-backend=sim --junitxml=junit.xml || echo "status $?"
    """
    done = run_script("dind", project, script)
    for expected in ("Uid:\t10000", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "1 failed, 1 passed", "status 1"):
        assert expected in done.stdout
    first, second = done.stderr.split("second call")
    assert "building" in first
    assert "files that git ignores: .env" in first
    assert "building" not in second
    (run,) = project.glob("runs/demote/*/run.json")
    assert json.loads(run.read_text())["commit"] == "abc123"
    assert 'failures="1"' in (project / "junit.xml").read_text()
    printed = re.findall(rf"{re.escape(str(project))}/\.kcontroller-runner[\w./-]+\w", done.stdout)
    assert printed
    assert all(map(os.path.exists, printed))


@pytest.mark.exhaustive
@pytest.mark.jvm
@pytest.mark.timeout(900)
@pytest.mark.parametrize("shape", ["vm", "dind", "rootless", "podman"])
def test_getting_started(project, shape):
    script = """
        runner -- pytest test_demote.py
        runner -- kcontroller campaign run demote.toml --seeds 1
        runner -- kcontroller report runs -o report
    """
    done = run_script(shape, project, script, extras="toxiproxy,reports")
    assert "1 passed" in done.stdout
    assert "demote" in (project / "report/report.html").read_text()


@pytest.mark.exhaustive
@pytest.mark.sessions
def test_the_docker_backend_runs_inside(project, zookeeper_image):
    options = ["--kc-backend=docker", f"--kc-zookeeper-image={zookeeper_image}", f"--junitxml={project}/junit.xml"]
    with start_runner(project, "--docker", "--", "pytest", "test_demote.py", *options) as runner:
        output = finish(runner, 0)
    assert "1 passed" in output
    assert f"rootdir: {project}" in output
    assert (project / "junit.xml").exists()


@pytest.mark.exhaustive
def test_a_rootless_engine_cannot_be_shared(project):
    done = on_engine("rootless", [KCONTROLLER, "runner", "--docker", "--", "pytest"], images=[], cwd=project)
    assert done.returncode == 6
    assert "leave out --docker" in done.stderr


@pytest.mark.exhaustive
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_command_returns_its_files(tmp_path, number):
    with start_runner(tmp_path, "--", "python3", "-c", WAITING) as runner:
        assert "waiting\n" in runner.stdout
        runner.send_signal(number)
        finish(runner, 130)
    assert (tmp_path / "partial.txt").read_text() == "kept"


@pytest.mark.exhaustive
def test_an_interrupted_build_leaves_nothing(tmp_path):
    (tmp_path / "pip.py").write_text(WAITING)
    (tmp_path / "Dockerfile").write_text(f"FROM {runner_base(LIGHT)}\nCOPY pip.py /\n")
    with engine() as client:
        base, _ = client.images.build(path=str(tmp_path), rm=True)
        with start_runner(tmp_path, "--", "true", base=base.id) as runner:
            assert "waiting\n" in runner.stdout
            runner.terminate()
            finish(runner, 130)
        base.remove()  # fails if an image was built on it


@pytest.mark.exhaustive
def test_a_missing_command_fails(tmp_path):
    with start_runner(tmp_path, "--", "pytset") as runner:
        assert "cannot run 'pytset'" in finish(runner, 127)


@pytest.mark.exhaustive
def test_a_forgotten_docker_option_is_no_skip(project):
    with start_runner(project, "--", "pytest", "--kc-backend=docker", "test_leaders.py") as runner:
        assert "kcontroller runner --docker" in finish(runner, 1)
