"""The sim backend, the plugin tools and the report need no Linux-only calls. Everything else reports that it needs
Linux.

Each test runs real commands in processes from which those calls are removed (tests/tools/other_systems).
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime import platforms

ROOT = Path(__file__).parents[2]
SMOKE, ZOMBIE = (ROOT / f"chaos/campaigns/{name}.toml" for name in ("smoke", "zombie"))
KCONTROLLER = ("-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())")
PYTEST = ("-m", "pytest", "-p", "no:cacheprovider", "-p", "kcontroller")
ON_WINDOWS = ("needs Linux, and this is Windows", "--kc-backend=sim", "WSL 2", "container")
PLUGIN = """
from pytest_kcontroller import hookspecs

@hookspecs.hookimpl
def kcontroller_leader_selectors():
    return []
"""


@pytest.fixture
def run(tmp_path):
    def run(*arguments, status=0, platform="darwin"):
        env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        path = os.pathsep.join((str(ROOT / "tests/tools/other_systems"), str(tmp_path)))
        env |= {"PYTHONPATH": path, "PRETEND_PLATFORM": platform, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        command = [sys.executable, *map(str, arguments)]
        result = subprocess.run(
            command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False, timeout=scaled(200)
        )
        output = result.stdout + result.stderr
        assert result.returncode == status, output
        assert "AttributeError" not in output
        return output

    return run


def test_the_calls_are_really_removed(run):
    check = (
        "import ctypes, os, select, sys, pytest\n"
        "assert sys.platform == 'darwin'\n"
        "assert not hasattr(os, 'sched_getaffinity') and not hasattr(os, 'pidfd_open') and not hasattr(select, 'epoll')\n"
        "assert not hasattr(ctypes.CDLL(None), 'prctl')\n"
        "pytest.raises(FileNotFoundError, open, '/proc/self/stat')\n"
    )
    assert run("-c", check) == ""


@pytest.mark.exhaustive
def test_a_simulated_campaign_runs(run):
    assert "held" in run(*KCONTROLLER, "campaign", "run", SMOKE, "--backend", "sim", "--seeds", "1")


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_a_bug_is_hunted_replayed_shrunk_and_reported(run, tmp_path):
    pytest.importorskip("pyspark", reason="the report needs the extra [reports]")
    run(*KCONTROLLER, "hunt", ZOMBIE, "--mutant", "KAFKA-6082", "--jobs", "2", status=1)
    found = next(tmp_path.glob("runs/**/run.json")).parent
    run(*KCONTROLLER, "replay", found, status=1)
    run(*KCONTROLLER, "shrink", found, "-o", "small.toml", "--max-runs", "3")
    assert "[[faults]]" in (tmp_path / "small.toml").read_text()
    run(*KCONTROLLER, "report", found)
    assert json.loads((tmp_path / "report/summary.json").read_text())["runs"]["violated"] == 1


@pytest.mark.exhaustive
def test_simulated_fixtures_and_campaign_items_run(run, tmp_path):
    (tmp_path / "test_it.py").write_text(
        "def test_failover(kcluster, zk):\n"
        "    old = kcluster.controller\n"
        "    kcluster.kill(old)\n"
        "    assert kcluster.wait_for_controller(other_than=old) != old\n"
        "    assert zk.create('/mine') == '/mine'\n"
    )
    (tmp_path / "smoke.toml").write_bytes(SMOKE.read_bytes())
    assert "2 passed" in run(*PYTEST, "test_it.py", "smoke.toml", "--kc-backend=sim", "--kc-seed=1")


@pytest.mark.exhaustive
def test_the_plugin_tools_run(run, tmp_path):
    (tmp_path / "mine.py").write_text(PLUGIN)
    (tmp_path / "view.json").write_text('{"assignment": {"replicas": [7]}, "isr": [7], "brokers": [{"id": 7}]}')
    assert "mine" in run(*KCONTROLLER, "plugins", "list", "--plugin", "mine")
    assert "7" in run(*KCONTROLLER, "run-selector", "offline", "view.json", "--plugin", "mine")
    assert "offline" in run(*KCONTROLLER, "selectors", "--plugin", "mine")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "backend"),
    [
        (("campaign", "run", SMOKE), "process"),
        pytest.param(("campaign", "run", SMOKE, "--backend", "kafka"), "kafka", marks=pytest.mark.slow),
        pytest.param(("campaign", "run", SMOKE, "--backend", "docker"), "docker", marks=pytest.mark.slow),
        pytest.param(("up",), "process", marks=pytest.mark.slow),
    ],
)
def test_real_backend_reports_that_it_needs_linux(run, arguments, backend):
    assert run(*KCONTROLLER, *arguments, status=2).endswith(
        f"kcontroller: the {backend} backend needs Linux, and this is macOS\n"
        "  -> use --kc-backend=sim with pytest or --backend sim with kcontroller, "
        "or run in a Linux container or virtual machine\n"
    )


@pytest.mark.slow
def test_real_cluster_fixture_reports_that_it_needs_linux(run, tmp_path):
    (tmp_path / "test_it.py").write_text("def test_it(kcluster): pass\n")
    assert "the process backend needs Linux, and this is macOS" in run(*PYTEST, status=1)


@pytest.mark.slow
def test_on_windows_commands_with_real_servers_give_one_error(run):
    commands = [["up"], ["gc"], ["report", "."], ["doctor", "--kafka", "3.9.1"], ["campaign", "run", str(SMOKE)]]
    program = f"from pytest_kcontroller.cli import main; assert [main(words) for words in {commands}] == [2] * 5"
    errors = run("-c", program, platform="win32").split("kcontroller: ")[1:]
    assert len(errors) == len(commands)
    assert all(part in error for error in errors for part in ON_WINDOWS)


@pytest.mark.slow
def test_on_windows_doctor_requires_only_simulation(run):
    report = json.loads(run(*KCONTROLLER, "doctor", "--json", platform="win32"))
    ready = {feature["name"]: feature["ready"] for feature in report["features"]}
    assert (report["ready"], ready["backend sim"], ready["backend process"]) == (True, True, False)


@pytest.mark.slow
def test_on_windows_real_fixtures_and_campaigns_give_that_error_and_other_tests_pass(run, tmp_path):
    fixtures = ("kcluster", "kcontroller", "kc_system", "zk", "zookeeper", "zk_proxy", "toxiproxy", "kafka_release")
    tests = "".join(f"def test_{name}({name}): pass\n" for name in (*fixtures, "shared_zookeeper", "tmp_path_factory"))
    marked = "import pytest\n@pytest.mark.chaos('smoke.toml')\ndef test_marked(khistory): pass\n"
    simulated = "@pytest.mark.kcontroller(backend='sim')\ndef test_simulated(kcluster): pass\n"
    contract = "import pytest_kcontroller.testing, kcontroller_chaos.conformance.checking\n"
    (tmp_path / "test_it.py").write_text(contract + tests + marked + simulated)
    (tmp_path / "smoke.toml").write_bytes(SMOKE.read_bytes())
    arguments = ("test_it.py", "smoke.toml", "--kc-seed=1", "--junitxml=out.xml")
    assert "2 passed, 11 errors" in run(*PYTEST, *arguments, status=1, platform="win32")
    errors = (tmp_path / "out.xml").read_text().split("<error ")[1:]
    assert [all(part in error for part in ON_WINDOWS) for error in errors] == [True] * 11


def test_windows_rejects_a_real_campaign_item_with_the_error_alone(pytester, monkeypatch):
    monkeypatch.setattr(platforms, "WINDOWS", True)
    monkeypatch.setattr(platforms, "LINUX", False)
    campaign = pytester.makefile(".toml", smoke=SMOKE.read_text())
    result = pytester.runpytest_inprocess(campaign, "--kc-backend=process", "--kc-seed=1")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["the process backend needs Linux*", "  -> use --kc-backend=sim*"], consecutive=True)
    result.stdout.no_fnmatch_line("to reproduce*")
