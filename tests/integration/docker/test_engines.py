"""The ZooKeeper fixtures and the check of the `docker` backend, on real engines of each shape."""

import json
import shutil
import sys
from pathlib import Path

import pytest

from tests.tools.engines import on_engine
from tests.tools.tiers import exhaustive, exhaustive_except

pytestmark = pytest.mark.timeout(900)

ROOT = Path(__file__).parents[3]
SHAPES = ("native", "desktop", "dind", "socket", "rootless", "podman")
OWN_PROCESSES = ["unshare", "--pid", "--fork", "--mount-proc"]


@pytest.fixture
def run_checks(zookeeper_image, tmp_path):
    shutil.copy(ROOT / "tests/data/engines/check_fixtures.py", tmp_path)

    def run(shape, *options, prefix=()):
        command = [*prefix, sys.executable, "-m", "pytest", "check_fixtures.py", "--kc-require=docker,toxiproxy"]
        command += ["--kc-zookeeper=container", f"--kc-zookeeper-image={zookeeper_image}", *options]
        client = "kcontroller-debian:bookworm"
        shared = {
            "/usr/lib",
            "/usr/bin",
            str(ROOT),
            sys.prefix,
            sys.base_prefix,
        }  # so that this Python runs in the client's container
        env = {"ENGINE_CLIENT": client, "ENGINE_SHARED": " ".join(shared)}
        images = [zookeeper_image, client] if shape == "socket" else [zookeeper_image]
        done = on_engine(shape, command, images=images, cwd=tmp_path, env=env)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "skipped" not in done.stdout
        return json.loads((tmp_path / "exposure.json").read_text())

    return run


@pytest.mark.exhaustive
@pytest.mark.parametrize("shape", exhaustive_except(SHAPES, "dind"))
def test_the_fixtures_work_and_doctor_knows_whether_the_backend_does(shape, run_checks, tmp_path):
    on_loopback = shape not in ("dind", "socket")
    assert run_checks(shape) == {
        "on_loopback": on_loopback,
        "has_default_password": on_loopback,
        "has_files": shape in ("native", "rootless", "podman"),
    }
    ready = json.loads((tmp_path / "ready.json").read_text())
    assert ready["backend docker"] == (shape in ("native", "podman"))


@pytest.mark.exhaustive
def test_podman_may_run_elsewhere(run_checks):
    seen = run_checks("podman", "-k", "restart or exposure", prefix=OWN_PROCESSES)
    assert seen == {"on_loopback": True, "has_default_password": True, "has_files": False}


@pytest.mark.exhaustive
def test_workers_get_the_random_password_of_a_server_that_they_share(run_checks):
    seen = run_checks("dind", "-k", "exposure", "-n", "2", "--kc-zk-share=run")
    assert not seen["has_default_password"]


@pytest.mark.parametrize("shape", [exhaustive("vm"), exhaustive("rootless")])
def test_the_backend_names_the_runner_before_it_needs_an_image(shape, tmp_path):
    (tmp_path / "test_it.py").write_text("def test_it(kcluster):\n    kcluster.check()\n")
    done = on_engine(shape, [sys.executable, "-m", "pytest", "--kc-backend=docker"], images=[], cwd=tmp_path)
    assert done.returncode == 1, done.stdout + done.stderr
    assert "kcontroller runner" in done.stdout
