"""`kcontroller doctor` reports each dependency that is removed as missing, with a way to fix it."""

import json
import os
import re
import resource
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pluggy
import psutil
import pytest

import kcontroller_chaos
import kcontroller_plugins
import pytest_kcontroller
from pytest_kcontroller.cli.environment.probes import MISSING, PROBES, _safely
from pytest_kcontroller.errors import install_hint
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
CLUSTER = {"backend process", "fixtures kcluster, zookeeper, zk", "campaigns"}


def doctor(
    *arguments: str, limit: Callable[[], None] | None = None, **environment: str
) -> subprocess.CompletedProcess[str]:
    if limit is None:
        return run_kcontroller("doctor", *arguments, timeout=scaled(60), env={**os.environ, **environment})
    return subprocess.run(
        [*PROGRAM, "doctor", *arguments],
        capture_output=True,
        text=True,
        timeout=scaled(60),
        check=False,
        env={**os.environ, **environment},
        preexec_fn=limit,
    )


def findings(done: subprocess.CompletedProcess[str]) -> dict[str, dict[str, Any]]:
    assert done.stderr == ""
    return {finding["name"]: finding for finding in json.loads(done.stdout)["findings"]}


def test_this_machine_is_ready() -> None:
    done = doctor("--json")
    document = json.loads(done.stdout)
    assert done.returncode == 0, done.stdout + done.stderr
    assert document["ready"]
    assert list(findings(done)) == list(PROBES)
    assert {feature["name"] for feature in document["features"] if feature["ready"]} >= CLUSTER
    text = doctor()
    assert text.returncode == 0
    assert text.stdout.endswith("Fixtures and campaigns can run here.\n")
    for name in PROBES:
        assert f" {name} " in text.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    ("variable", "value", "finding", "message", "how"),
    [
        ("KCONTROLLER_JAVA", "/nonexistent", "java", "KCONTROLLER_JAVA=/nonexistent does not exist", "unset it"),
        ("KCONTROLLER_ZOOKEEPER_HOME", "/nonexistent", "zookeeper", "contains no zookeeper-*.jar", "unset it"),
        (
            "KC_TIMEOUT_SCALE",
            "fast",
            "settings",
            "$KC_TIMEOUT_SCALE: 'fast' is not a number above 0",
            "unset KC_TIMEOUT_SCALE",
        ),
        (
            "KCONTROLLER_TOXIPROXY_URL",
            "http://127.0.0.1:1",
            "proxies",
            "no response",
            "unset KCONTROLLER_TOXIPROXY_URL",
        ),
        (
            "KCONTROLLER_TOXIPROXY",
            "path",
            "proxies",
            "toxiproxy-server is not on PATH",
            "set $KCONTROLLER_TOXIPROXY to",
        ),
    ],
)
def test_missing_cluster_dependency_exits_6(variable: str, value: str, finding: str, message: str, how: str) -> None:
    done = doctor("--json", **{variable: value})
    assert done.returncode == 6
    found = findings(done)[finding]
    assert found["status"] == "missing"
    assert message in found["found"]
    assert how in found["how"]
    lacking = {f["name"] for f in json.loads(done.stdout)["features"] if finding in f["lacks"]}
    assert lacking >= CLUSTER
    text = doctor(**{variable: value})
    assert text.returncode == 6
    assert re.search(rf"^  not yet  campaigns +missing: {finding}$", text.stdout, re.MULTILINE)
    assert "cannot run here yet.\n" in text.stdout
    assert ("To simulate them, use --kc-backend sim" in text.stdout) == (finding != "settings")


@pytest.mark.slow
def test_low_descriptor_limit_suggests_ulimit() -> None:
    def limit() -> None:
        resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))

    done = doctor("--json", limit=limit)
    assert done.returncode == 6
    found = findings(done)["descriptors"]
    assert found["found"].startswith("100 per process")
    assert found["how"] == "ulimit -n 4096"


def test_docker_engine_is_optional() -> None:
    done = doctor("--json", DOCKER_HOST="unix:///nonexistent.sock")
    found = findings(done)["docker engine"]
    assert found["status"] == "missing"
    assert "dockerd" in found["how"]
    assert done.returncode == 0
    (container,) = [f for f in json.loads(done.stdout)["features"] if f["name"] == "ZooKeeper in a container"]
    assert container["lacks"] == ["docker engine"]
    assert findings(done)["local engine"]["how"] == ""
    assert [f["name"] for f in json.loads(done.stdout)["features"] if "local engine" in f["lacks"]] == [
        "backend docker"
    ]


def test_reports_a_broken_plugin(tmp_path: Path) -> None:
    metadata = tmp_path / "team_selectors-1.0.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Metadata-Version: 2.1\nName: team-selectors\nVersion: 1.0\n")
    (metadata / "entry_points.txt").write_text("[kcontroller]\nlost = kct_is_not_there\n")
    done = doctor("--json", PYTHONPATH=str(tmp_path))
    assert done.returncode == 6
    found = findings(done)["plugins"]
    assert "kct_is_not_there" in found["found"]
    assert found["how"] == "kcontroller plugins list"


def test_names_each_missing_extra(tmp_path: Path) -> None:
    """Runs a Python without site-packages that sees only the packages of a bare installation."""
    for package in (pluggy, psutil, pytest_kcontroller, kcontroller_plugins, kcontroller_chaos):
        folder = Path(str(package.__file__)).parent
        (tmp_path / folder.name).symlink_to(folder)
    bare = [sys.executable, "-S", *PROGRAM[1:], "doctor", "--json"]
    done = subprocess.run(
        bare, capture_output=True, text=True, check=False, env={**os.environ, "PYTHONPATH": str(tmp_path)}
    )
    assert done.returncode == 6
    found = findings(done)
    extras = {"proxies": "toxiproxy", "toxiproxy client": "toxiproxy", "docker client": "docker", "spark": "reports"}
    for name, extra in extras.items():
        assert found[name]["status"] == "missing"
        assert found[name]["how"] == install_hint(extra)


def test_probe_that_raises_becomes_a_finding() -> None:
    def fails(name: str) -> Any:
        raise ZeroDivisionError("oops")

    found = _safely(("odd", fails))
    assert (found.name, found.status) == ("odd", MISSING)
    assert "oops" in found.found
